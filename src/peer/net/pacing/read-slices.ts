/**
 * Spreads bulk reads over turns of the event loop.
 *
 * Node.js reads up to 2 MiB of each socket in one turn, but accepts only one connection. A peer that catches up on
 * thousands of signed batches would leave dials, probes and its application waiting for seconds.
 *
 * Only `setImmediate` can tell that the loop has turned, and a single large message should not pay for one. So the time
 * of bulk reads is summed up first, and a slice begins when that sum is large enough to matter.
 */
import { inNextTurn } from "../platform/next-turn.ts";
import type { StallWatch } from "./stall-watch.ts";

/** Bulk reads take about this long in one turn. */
const sliceMs = 10;
/** Bulk reads may take this long in total before a slice begins. */
const untimedMs = 2;
/**
 * If turns of the event loop are long, one slice per turn is too little to keep up with the input. So reads may
 * lengthen a turn by this fraction.
 */
const longTurnShare = 0.1;

/** A connection whose reading can wait. */
export interface Pausable {
  pauseReading(): void;
  resumeReading(): void;
}

/** Pauses connections once bulk reads have used up the slice, and resumes them in FIFO order in later turns. */
export class ReadSlices {
  readonly #stalls: Pick<StallWatch, "lastStallMs">;
  /** The time in bulk reads since the last slice ended. The application's own work must not use a slice up. */
  #usedMs = 0;
  /** Whether a slice has begun, and the event loop has not turned since. */
  #isInSlice = false;
  /** Paused connections, in the order in which they resume. */
  readonly #paused = new Set<Pausable>();

  constructor(stalls: Pick<StallWatch, "lastStallMs">) {
    this.#stalls = stalls;
  }

  /**
   * A connection has handled a bulk read since `begunAt`, by `performance.now()`. If the slice is used up, its next
   * read waits.
   */
  handled(connection: Pausable, begunAt: number): void {
    this.#usedMs += performance.now() - begunAt;
    if (this.#usedMs < untimedMs) return;
    if (!this.#isInSlice) this.#beginSlice();
    if (this.#usedMs < this.#sliceCount * sliceMs) return;
    this.#paused.add(connection);
    connection.pauseReading();
  }

  /** How many slices bulk reads may use in this turn. */
  get #sliceCount(): number {
    return Math.max(1, Math.floor((longTurnShare * this.#stalls.lastStallMs) / sliceMs));
  }

  #beginSlice(): void {
    this.#isInSlice = true;
    inNextTurn(() => this.#nextTurn());
  }

  /** Resumes only one connection per slice, because each handles at least one read before it can be paused again. */
  #nextTurn(): void {
    this.#usedMs = 0;
    this.#isInSlice = false;
    if (this.#paused.size === 0) return;
    this.#beginSlice();
    for (const next of [...this.#paused].slice(0, this.#sliceCount)) {
      this.#paused.delete(next);
      next.resumeReading();
    }
  }
}
