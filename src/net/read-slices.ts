/**
 * Spreads bulk reads over turns of the event loop.
 *
 * Node.js reads up to 2 MiB of each socket in one turn, but accepts only one connection. A peer that catches up on
 * thousands of signed batches would leave dials, probes and its application waiting for seconds.
 */

/** Bulk reads take about this long in one turn. */
const sliceMs = 10;

/** A connection whose reading can wait. */
export interface Pausable {
  pauseReading(): void;
  resumeReading(): void;
}

/** The connections of one driver that have brought bulk data. */
export class ReadSlices {
  /** When the first bulk read of this turn began, by `performance.now()`. */
  #begunAt: number | undefined;
  /** In the order of their turns. */
  readonly #paused = new Set<Pausable>();

  /** A connection is about to handle a bulk read. */
  begin(): void {
    if (this.#begunAt !== undefined) return;
    this.#begunAt = performance.now();
    setImmediate(() => this.#nextTurn());
  }

  /** It has handled that read. If the slice is used up, its next one waits. */
  end(connection: Pausable): void {
    if (performance.now() - this.#begunAt! < sliceMs) return;
    this.#paused.add(connection);
    connection.pauseReading();
  }

  /** One connection in each turn: each handles at least one read before it can be paused again. */
  #nextTurn(): void {
    this.#begunAt = undefined;
    const [next] = this.#paused;
    if (next === undefined) return;
    this.#paused.delete(next);
    this.begin();
    next.resumeReading();
  }
}
