/**
 * Estimates how much of a round trip was spent anywhere other than on the network path to the receiver.
 *
 * To a sender, a late ack looks the same whether its data queued on a slow link or lay unread while the receiver
 * computed. The first calls for a smaller window and the second for a larger one, so the receiver says how long it has
 * held the ack up, like the ack delay of QUIC (RFC 9002).
 *
 * An ack can also wait after it is written: in the TLS layer until the receiver's event loop turns, behind data in the
 * other direction, or unread at the sender. Its timestamp shows that wait, without synchronized clocks.
 *
 * A sender that can't tell what has delayed an ack assumes a slow link, so that probes don't wait behind bulk data.
 * Large messages then arrive late, and a publisher may stop waiting for a subscriber by mistake. A blocked event loop
 * can hide the cause in two places: at a relay, and at all of a publisher's other receivers while one is on a slow
 * link.
 */

import { AckSpacing } from "./ack-spacing.ts";

/** The timing that a receiver reports with an ack. */
export interface AckTiming {
  /** When the ack was written, by the receiver's clock. */
  readonly sentAt: number;
  /** An upper bound for the time between the data's arrival and `sentAt`. */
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
  /** The minimum one-way delay of recent acks, including the offset between the two clocks. */
  #quickestMs = Number.POSITIVE_INFINITY;
  #ackedAt = 0;
  readonly #spacing = new AckSpacing();

  /**
   * Records an ack for data that was written at `sentAt`.
   *
   * @param timing - `prompt` if the receiver had no delay to report, or undefined if the ack was relayed
   * @param stalledMs - how long the ack may have waited unread in this process
   * @returns an upper bound for the time that the data and its ack waited outside the path to the receiver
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
