/** What `dispatch` resolves with. */

import type { PeerState } from "../../../../protocol/core/model/record.ts";
import { HearsayError } from "../../errors.ts";
import { type MessageHeaders, type Note, noHeaders } from "../../messages/message-note.ts";
import { type Bytes, WithPayload } from "../../messages/payload.ts";
import { Answer } from "../../outbound/unicast.ts";

/** The answer that a worker's reply stands for. */
export function jobAnswerOf(worker: PeerState, payload: Bytes, note: Note | undefined): Answer {
  return note?.isDropped ? new DroppedAnswer(worker) : new Answer(worker, payload, note);
}

/**
 * The answer of a worker that has returned something other than a payload. Arrow functions often do so by accident, and
 * the job has succeeded, so `dispatch` resolves. But a dispatcher that reads the result must not take it for empty.
 */
class DroppedAnswer extends WithPayload implements Answer {
  readonly peer: PeerState;
  readonly headers: MessageHeaders = noHeaders;
  readonly expiresAt = undefined;

  constructor(peer: PeerState) {
    super();
    this.peer = peer;
  }

  get payload(): Bytes {
    throw new HearsayError(
      "bad-payload",
      "the job is done, but its result can't be sent: let the worker return a Uint8Array, a string, json(value) or nothing",
    );
  }
}
