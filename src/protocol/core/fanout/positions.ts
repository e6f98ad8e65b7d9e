/**
 * A batch that takes a tree is acknowledged only by the publisher's neighbors. To learn how far a subscriber has got, the
 * publisher asks for its *position*: the number up to which it has all of the publisher's messages.
 *
 * Question and answer use the reliable lane, so a neighbor can relay them. They are encoded as failure replies to a
 * request that does not exist, which a peer that doesn't know them ignores.
 *
 * Specification: docs/internals/protocol/broadcast.md#positions
 */

import type { Direct } from "../model/message.ts";
import type { ReliableMessages } from "../session/reliable-sender.ts";
import { encodeSubject } from "../session/subject.ts";

/** A subscriber's answer. */
export interface Position {
  readonly seq: number;
  /** Whether its event loop was blocked when the question arrived. That explains slow progress, even on a fast link. */
  readonly isBusy: boolean;
}

/** An answer has one byte for `isBusy`, and then `seq` as a big-endian double. A question has no payload. */
const answerBytes = 9;

/** Encodes an answer, or the question. */
export function encodePosition(position: Position | "question"): ReliableMessages {
  const payload = new Uint8Array(position === "question" ? 0 : answerBytes);
  if (position !== "question") {
    payload[0] = Number(position.isBusy);
    new DataView(payload.buffer).setFloat64(1, position.seq);
  }
  const about = encodeSubject({ type: "position" });
  return { kind: "failure", orderingKey: "none", about, contents: [{ topic: "position", payload }], publishedAt: 0 };
}

/** @returns undefined for a malformed frame */
export function decodePosition({ batch }: Direct): Position | "question" | undefined {
  const { payload } = batch.messages[0]!;
  if (payload.length === 0) return "question";
  if (payload.length < answerBytes) return undefined;
  const seq = new DataView(payload.buffer, payload.byteOffset).getFloat64(1);
  return Number.isSafeInteger(seq) ? { seq, isBusy: payload[0] === 1 } : undefined;
}
