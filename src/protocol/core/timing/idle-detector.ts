/** Periodic maintenance slows down while nothing changes. */
import { longAgo } from "./timers.ts";

/** A peer counts as idle if nothing has changed for this long. */
const idleAfterMs = 30_000;
/** Pauses are this many times longer while a peer is idle. */
export const idleFactor = 4;

/** Tracks whether anything has changed lately. While nothing has, anti-entropy, shuffles and sweeps run less often. */
export class IdleDetector {
  #activeAt = longAgo;

  /** Records a local change, or a difference from another peer's state. @returns whether this peer was idle before */
  markActive(now: number): boolean {
    const wasIdle = this.factor(now) > 1;
    this.#activeAt = now;
    return wasIdle;
  }

  /** The factor for the intervals of periodic maintenance. */
  factor(now: number): number {
    return now - this.#activeAt >= idleAfterMs ? idleFactor : 1;
  }
}
