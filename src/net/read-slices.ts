/**
 * Spreads bulk reads over turns of the event loop.
 *
 * Node.js reads up to 2 MiB of each socket in one turn, but accepts only one connection. A peer that catches up on
 * thousands of signed batches would leave dials, probes and its application waiting for seconds.
 *
 * Only `setImmediate` can tell that the loop has turned, and a single large message should not pay for one. So the time
 * of bulk reads is summed up first, and a slice begins when that sum is large enough to matter.
 */
import { inNextTurn } from "./next-turn.js";

/** Bulk reads take about this long in one turn. */
const sliceMs = 10;
/** Bulk reads may take this long in total before a slice begins. */
const untimedMs = 2;

/** A connection whose reading can wait. */
export interface Pausable {
  pauseReading(): void;
  resumeReading(): void;
}

/** The connections of one driver that have brought bulk data. */
export class ReadSlices {
  /** By `performance.now()`. Undefined if the event loop has turned since the last slice began. */
  #sliceEndsAt: number | undefined;
  #untimedSumMs = 0;
  /** In the order of their turns. */
  readonly #paused = new Set<Pausable>();

  /** A connection has handled a bulk read since `begunAt`, by `performance.now()`. If the slice is used up, its next one waits. */
  handled(connection: Pausable, begunAt: number): void {
    const at = performance.now();
    if (this.#sliceEndsAt === undefined) {
      this.#untimedSumMs += at - begunAt;
      if (this.#untimedSumMs < untimedMs) return;
      this.#beginSlice(begunAt);
    }
    if (at < this.#sliceEndsAt!) return;
    this.#paused.add(connection);
    connection.pauseReading();
  }

  #beginSlice(at: number): void {
    this.#untimedSumMs = 0;
    this.#sliceEndsAt = at + sliceMs;
    inNextTurn(() => this.#nextTurn());
  }

  /** One connection in each turn: each handles at least one read before it can be paused again. */
  #nextTurn(): void {
    this.#sliceEndsAt = undefined;
    const [next] = this.#paused;
    if (next === undefined) return;
    this.#paused.delete(next);
    this.#beginSlice(performance.now());
    next.resumeReading();
  }
}
