/** Periodic maintenance slows down while nothing changes. */
import { longAgo } from "./timers.js";

/** A peer counts as still if nothing has changed for this long. */
const stillAfterMs = 30_000;
/** Pauses are this many times longer while a peer is still. */
export const idleFactor = 4;

/** Whether anything has changed lately. If not, directories, histories and views need fewer comparisons. */
export class IdleDetector {
  #activeAt = longAgo;

  /** Something has changed here, or is different elsewhere. @returns whether the peer was still before */
  markActive(now: number): boolean {
    const wasStill = this.factor(now) > 1;
    this.#activeAt = now;
    return wasStill;
  }

  /** Factor for the pauses between comparisons. */
  factor(now: number): number {
    return now - this.#activeAt >= stillAfterMs ? idleFactor : 1;
  }
}
