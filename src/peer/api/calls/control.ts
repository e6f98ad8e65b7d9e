/** Control requests, with which peers coordinate calls and jobs. They use a reserved topic and a JSON payload. */
import type { Content } from "../../../protocol/core/model/batch.ts";
import { json } from "../messages/payload.ts";
import { type Abilities, controlTopic } from "../topics/topic.ts";

/** The topic of a request that carries an answer which the short path could not. */
export const divertedTopic = "\u0001hearsay/short-path/answer";

/** The failure that answers a credit for a stream that the responder no longer has. All releases send this text. */
export const streamEnded = "its stream has ended";

/** The payload of a request on {@link controlTopic}. */
export type Control =
  /** A dispatcher reports how many jobs are waiting. Answered only if the worker drops that demand. */
  | { readonly type: "demand"; readonly topic: string; readonly jobs: number; readonly isIsolated: boolean }
  /** A worker grants slots. The dispatcher sends the jobs, and then answers with the number still waiting. */
  | ({ readonly type: "credit" } & Credit)
  /** Asks for the result of an earlier attempt. Answered as the job itself would be. */
  | { readonly type: "result"; readonly call: number }
  /**
   * Grants credit for a stream. The responder sends at least one chunk, and continues until a chunk reaches the offset
   * `upTo`.
   */
  | { readonly type: "next"; readonly call: number; readonly upTo?: number }
  /** Cancels one request or job of the sender. Without `call`, cancels all but those in `except`. */
  | { readonly type: "cancel"; readonly call?: number; readonly except?: readonly number[] }
  /** Answered with whether the peer subscribes to, answers or works on all of the given topics. */
  | ({ readonly type: "find" } & Abilities)
  /** Answered with a list of `TopicState`. */
  | { readonly type: "topics"; readonly limit?: number | undefined };

/** Slots that a worker holds for one dispatcher. */
export interface Credit {
  readonly topic: string;
  readonly count: number;
  readonly isIsolated: boolean;
}

/** Encodes a control request. */
export function contentOf(control: Control): Content {
  return { topic: controlTopic, payload: json(control) };
}

/** Parses a control request or its reply; undefined if it is not JSON. The caller must validate the fields. */
export function readControl(payload: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(payload));
  } catch {
    return undefined;
  }
}
