/**
 * The part of a round trip that the path to the receiver has not caused.
 *
 * To a sender, a late ack looks the same whether its data queued on a slow link or lay unread while the receiver
 * computed. The first calls for a smaller window and the second for a larger one, so the receiver says how long it has
 * held the ack up, like the ack delay of QUIC (RFC 9002).
 *
 * An ack can also wait after it is written: in the TLS layer until the receiver's event loop turns, behind data in the
 * other direction, or unread at the sender. Its timestamp shows that wait, without synchronized clocks.
 */

import { AckSpacing } from "../../compat/core/timing/ack-spacing.js";

/** What a receiver says about the time of an ack. */
export interface AckTiming {
  /** When the ack was written, by the receiver's clock. */
  readonly sentAt: number;
  /** How long before that the acknowledged data may have arrived. */
  readonly delayMs: number;
}

/** The shortest stall that a driver must report. Shorter ones are within the uplink window's target delay anyway. */
export const stallResolutionMs = 50;

/** The minimum return time rises at this rate, because clocks drift and paths change. */
const agingMsPerMs = 0.01;

/**
 * Estimates the delay of the acks of one receiver.
 *
 * Specification: docs/internals/protocol/connections.md, "Ack delay".
 */
export class AckDelay {
  /** The shortest way back of a recent ack, including the difference between the two clocks. */
  #quickestMs = Number.POSITIVE_INFINITY;
  #ackedAt = 0;
  readonly #spacing = new AckSpacing();

  /**
   * Records an ack for data that was written at `sentAt`.
   *
   * @param timing - `prompt` if the receiver had no delay to tell, and undefined if it can't tell any
   * @param stalledMs - how long the ack may have waited unread in this process
   * @returns an upper bound for the time that the data and its ack have waited anywhere but on the way there
   */
  measure(now: number, sentAt: number, timing: AckTiming | "prompt" | undefined, stalledMs: number): number {
    if (timing === "prompt") return stalledMs;
    if (timing === undefined) return Math.max(stalledMs, this.#spacing.measure(now, sentAt));
    const returnMs = now - timing.sentAt;
    const quickestMs = Math.min(returnMs, this.#quickestMs + agingMsPerMs * (now - this.#ackedAt));
    // An ack cannot have waited longer than the whole round trip. If it seems so, a clock has jumped: reset the
    // minimum.
    this.#quickestMs = returnMs - quickestMs > now - sentAt ? returnMs : quickestMs;
    this.#ackedAt = now;
    return timing.delayMs + Math.max(stalledMs, returnMs - this.#quickestMs);
  }
}
