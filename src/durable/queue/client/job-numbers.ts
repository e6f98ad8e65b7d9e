/** Numbers the jobs of one producer. */

/**
 * Counts up from 1. A number that no replica has stored is used again, or it would leave a hole in the blocks of
 * numbers that a queue remembers.
 */
export class JobNumbers {
  readonly #unused: number[] = [];
  #last = 0;

  next(): number {
    return this.#unused.pop() ?? ++this.#last;
  }

  /** The highest number so far. */
  get last(): number {
    return this.#last;
  }

  /** Makes the next jobs get ascending numbers, although some are used again. @returns the first of them */
  beginAscending(): number {
    return this.#unused.sort((one, other) => other - one).at(-1) ?? this.#last + 1;
  }

  giveBack(seq: number): void {
    this.#unused.push(seq);
  }
}
