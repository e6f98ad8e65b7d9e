/** Estimates the round trip to a peer that is not probed, from the acks of its session. */

import { backoffMs } from "./backoff.ts";
import { longAgo } from "./timers.ts";

/**
 * A single sample may be inflated by a stall, so the estimate expires soon. Each further sample doubles its lifetime.
 */
const validMinMs = 2_000;
const validMaxMs = 600_000;
/** How far the estimate moves towards each longer sample: the path may have become longer for good. */
const riseGain = 1 / 32;

/** The shortest recent round trip. */
export class MinRttEstimator {
  #rttMs = Number.POSITIVE_INFINITY;
  #samples = 0;
  #measuredAt = longAgo;

  measured(now: number, rttMs: number): void {
    this.#rttMs = rttMs < this.#rttMs ? rttMs : this.#rttMs + riseGain * (rttMs - this.#rttMs);
    this.#samples++;
    this.#measuredAt = now;
  }

  /** The estimate, or undefined if there is none or it has expired. */
  rttMs(now: number): number | undefined {
    return now - this.#measuredAt < backoffMs(this.#samples - 1, validMinMs, validMaxMs) ? this.#rttMs : undefined;
  }
}
