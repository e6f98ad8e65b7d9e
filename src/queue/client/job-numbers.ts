/** Numbers the jobs of one producer. */

/** Numbers that no replica has stored are used again, or each would leave a hole in the completion records. */
export class JobNumbers {
  readonly #unused: number[] = [];
  #last = 0;

  next(): number {
    return this.#unused.pop() ?? ++this.#last;
  }

  giveBack(seq: number): void {
    this.#unused.push(seq);
  }
}
