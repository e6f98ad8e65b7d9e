/** The round-trip estimator of RFC 6298, section 2. */
import type { Writable } from "../writable.ts";

const alpha = 1 / 8;
const beta = 1 / 4;
/**
 * We sample only every few seconds, not every round trip as TCP does, so one stall would inflate timeouts for minutes.
 * To recover faster, a sample below the average is applied once per period of this length since the last sample.
 */
const samplePeriodMs = 250;
const repeatsMax = 32;
/** How far the base moves towards each longer sample: the path may have become longer for good. */
const baseGain = 1 / 32;

/** The round trips to one peer. */
export class RoundTrip {
  readonly #writable: Writable<RoundTrip> = this;
  readonly srttMs: number;
  readonly rttvarMs: number;
  /** The round trip without queueing. */
  readonly baseMs: number;
  readonly lastMs: number;
  /** The sample before the last. */
  readonly previousMs: number;
  readonly measuredAt: number;
  /** When the oldest unanswered probe was sent. */
  readonly probedAt: number | undefined = undefined;

  constructor(now: number, firstMs: number) {
    this.srttMs = this.baseMs = this.lastMs = this.previousMs = firstMs;
    this.rttvarMs = firstMs / 2;
    this.measuredAt = now;
  }

  onProbeSent(now: number): void {
    this.#writable.probedAt ??= now;
  }

  measured(now: number, rttMs: number): void {
    const periods = rttMs < this.srttMs ? Math.floor((now - this.measuredAt) / Math.max(samplePeriodMs, rttMs)) : 1;
    for (let left = Math.min(repeatsMax, Math.max(1, periods)); left > 0; left--) {
      this.#writable.rttvarMs += beta * (Math.abs(this.srttMs - rttMs) - this.rttvarMs);
      this.#writable.srttMs += alpha * (rttMs - this.srttMs);
    }
    this.#writable.baseMs = Math.min(rttMs, this.baseMs + baseGain * (rttMs - this.baseMs));
    this.#writable.previousMs = this.lastMs;
    this.#writable.lastMs = rttMs;
    this.#writable.probedAt = undefined;
    this.#writable.measuredAt = now;
  }
}
