/** Rate limits. They take the time as an argument, and need no timer. */
import { longAgo } from "./timers.ts";

/** A token bucket: limits the average rate per second, and the size of a burst. */
export class TokenBucket {
  readonly #perSecond: number;
  readonly #burst: number;
  #left: number;
  #filledAt = longAgo;

  constructor(perSecond: number, burst: number) {
    this.#perSecond = perSecond;
    this.#burst = burst;
    this.#left = burst;
  }

  /**
   * Takes `cost` tokens unless the bucket is empty. The balance may go negative, which blocks calls until it refills.
   */
  take(now: number, cost: number): boolean {
    this.#fill(now);
    if (this.#left <= 0) return false;
    this.#left -= cost;
    return true;
  }

  /** Whether at least half of the burst is left. */
  isHalfFull(now: number): boolean {
    this.#fill(now);
    return 2 * this.#left >= this.#burst;
  }

  /** Counts work that could not be refused. The debt is limited to ten bursts. */
  spend(now: number, cost: number): void {
    this.#fill(now);
    this.#left = Math.max(-10 * this.#burst, this.#left - cost);
  }

  #fill(now: number): void {
    const earned = (Math.max(0, now - this.#filledAt) * this.#perSecond) / 1_000;
    this.#left = Math.min(this.#burst, this.#left + earned);
    this.#filledAt = now;
  }
}

/** A leaky bucket with a variable rate. It allows a burst of operations at once, and then one operation per pause. */
export class Throttle {
  readonly #burst: number;
  /** When the bucket will have drained. */
  #emptyAt = longAgo;
  #pauseMs = 0;

  constructor(burst: number) {
    this.#burst = burst;
  }

  /** When the next operation is allowed. Less urgent callers pass a smaller `burst`, and so are throttled sooner. */
  nextAt(now: number, burst = this.#burst): number {
    return Math.max(now, this.#emptyAt - (burst - 1) * this.#pauseMs);
  }

  passed(now: number, pauseMs: number): void {
    // Callers may proceed before `nextAt`, which would build up a long wait. So cap that wait at one pause.
    this.#emptyAt = Math.min(Math.max(now, this.#emptyAt) + pauseMs, now + this.#burst * pauseMs);
    this.#pauseMs = pauseMs;
  }
}
