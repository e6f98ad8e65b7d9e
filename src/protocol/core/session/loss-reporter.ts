/** The loss reports of one session: see `loss-report.ts`. */

import type { Direct, Dropped } from "../model/message.ts";
import { blankLoss, decodeLosses, encodeLosses, type Loss } from "./loss-report.ts";
import type { ReliableSender } from "./reliable-sender.ts";

/** A summary of published unretained messages: their count, and the sequence number and time of the first and last. */
export interface Tally {
  count: number;
  first: number;
  last: number;
  firstAt: number;
  lastAt: number;
}

/** A relay that must dial first queues only small frames (see `transitLimits`), so larger reports are split. */
const entriesPerFrame = 64;

/**
 * Queues, sends and deduplicates the loss reports of one session. Report numbers only increase.
 *
 * Specification: docs/internals/protocol/broadcast.md#loss-reports
 */
export class LossReporter {
  /** Skipped messages that wait to be reported, by topic. The key `undefined` stands for forgotten topics. */
  readonly #pending = new Map<string | undefined, Tally>();
  readonly pending: ReadonlyMap<string | undefined, Tally> = this.#pending;
  readonly #lane: ReliableSender;
  #sentNumber = 0;
  #receivedNumber = 0;

  constructor(lane: ReliableSender) {
    this.#lane = lane;
  }

  /** Queues a report of skipped messages, replacing any earlier one for the topic. */
  add(topic: string | undefined, tally: Tally): void {
    this.#pending.set(topic, tally);
  }

  /** Discards the queued report for a topic that the process does not subscribe to. */
  cancel(topic: string): void {
    this.#pending.delete(topic);
  }

  /** Reports all that is {@link pending}. */
  flush(now: number): void {
    // The receiver ignores old numbers. Start from the clock, so that they still rise after a session is recreated.
    this.#sentNumber = Math.max(this.#sentNumber, now);
    const losses = Array.from(this.#pending, ([topic, { count, first, last, firstAt, lastAt }]): Loss => {
      const what =
        topic === undefined ? ({ ...blankLoss, kind: "forgotten" } as const) : ({ topic, kind: "skipped" } as const);
      const ages = { firstAgeMs: now - firstAt, lastAgeMs: now - lastAt };
      return { ...what, ...ages, number: ++this.#sentNumber, count, first, last };
    });
    this.#pending.clear();
    while (losses.length > 0) this.#send(now, losses.splice(0, entriesPerFrame));
  }

  /** Sends the content of a `dropped` frame to a reader that no link reaches. */
  relay(now: number, { number, count, seq }: Dropped): void {
    this.#send(now, [{ ...blankLoss, kind: "dropped", number, count, last: seq }]);
  }

  /** @returns the entries that are new. Those of the kind `dropped` are idempotent, and always count as new */
  receive(frame: Direct): Loss[] {
    const losses = decodeLosses(frame).filter(
      ({ kind, number }) => kind === "dropped" || number > this.#receivedNumber,
    );
    for (const { kind, number } of losses) if (kind !== "dropped") this.#receivedNumber = number;
    return losses;
  }

  #send(now: number, losses: readonly Loss[]): void {
    // No retry is needed: reports travel as failure replies, which the lane keeps while the receiver may be alive.
    this.#lane.send(now, encodeLosses(losses), () => {});
  }
}
