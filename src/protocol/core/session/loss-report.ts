/**
 * Loss reports tell a subscriber about unretained messages that it has missed.
 *
 * They use the reliable lane, so a neighbor can relay them. They are encoded as failure replies to a request that does
 * not exist, because the lane keeps failures for an absent receiver.
 */

import type { Content } from "../model/batch.ts";
import type { Direct } from "../model/message.ts";
import type { ReliableMessages } from "./reliable-sender.ts";
import { encodeSubject } from "./subject.ts";

/** One entry of a report. */
export interface Loss {
  /**
   * - `dropped`: the `number`, `count` and `seq` (`last`) of a `dropped` frame that has no link to travel on.
   * - `skipped`: messages on `topic` from before the publisher knew of the reader's subscription.
   * - `forgotten`: the same, on topics that the publisher no longer remembers.
   */
  readonly kind: (typeof kinds)[number];
  readonly topic: string;
  /** Detects duplicates of `skipped` and `forgotten` entries, because the lane may deliver a failure twice. */
  readonly number: number;
  readonly count: number;
  /** The sequence numbers of the first and the last message, and their ages. */
  readonly first: number;
  readonly last: number;
  readonly firstAgeMs: number;
  readonly lastAgeMs: number;
}

const kinds = ["dropped", "skipped", "forgotten"] as const;
/** A payload has one byte for the kind, and then these as big-endian doubles. */
const fields = ["number", "count", "first", "last", "firstAgeMs", "lastAgeMs"] as const;
const payloadBytes = 1 + 8 * fields.length;

/** Defaults for the fields that an entry's kind does not use. */
export const blankLoss = { topic: "loss", first: 0, firstAgeMs: 0, lastAgeMs: 0 } as const;

/** Encodes a loss report as one frame of the reliable lane. */
export function encodeLosses(losses: readonly Loss[]): ReliableMessages {
  const contents = losses.map((loss): Content => {
    const view = new DataView(new ArrayBuffer(payloadBytes));
    view.setUint8(0, kinds.indexOf(loss.kind));
    for (const [index, field] of fields.entries()) view.setFloat64(1 + 8 * index, loss[field]);
    return { topic: loss.topic, payload: new Uint8Array(view.buffer) };
  });
  return {
    kind: "failure",
    orderingKey: "message",
    about: encodeSubject({ type: "loss-report" }),
    contents,
    publishedAt: 0,
  };
}

/** The entries of a frame, without malformed ones and those of unknown kinds. */
export function decodeLosses({ batch }: Direct): Loss[] {
  return batch.messages.flatMap(({ topic, payload }): Loss[] => {
    const kind = payload.length < payloadBytes ? undefined : kinds[payload[0]!];
    if (kind === undefined) return [];
    const view = new DataView(payload.buffer, payload.byteOffset);
    const values = fields.map((field, index) => [field, view.getFloat64(1 + 8 * index)] as const);
    if (!values.every(([, value]) => Number.isSafeInteger(value) && value >= 0)) return [];
    return [{ kind, topic, ...(Object.fromEntries(values) as Record<(typeof fields)[number], number>) }];
  });
}
