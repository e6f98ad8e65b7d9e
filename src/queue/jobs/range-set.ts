/**
 * A growing set of numbers, stored as ranges. Priorities and delays can leave a hole for every stored job, so unlike
 * `SequenceRanges`, it uses binary search and changes in place.
 */
export class RangeSet {
  /** The first and last number of each range, ascending. Read-only outside. */
  readonly bounds: number[] = [];

  has(first: number, last: number = first): boolean {
    const at = this.#firstEndingFrom(first);
    return at < this.bounds.length && this.bounds[at]! <= first && last <= this.bounds[at + 1]!;
  }

  /** @returns the change in the number of ranges */
  add(first: number, last: number): number {
    const { bounds } = this;
    const start = this.#firstEndingFrom(first - 1);
    let end = start;
    while (end < bounds.length && bounds[end]! <= last + 1) end += 2;
    if (end === start) bounds.splice(start, 0, first, last);
    else bounds.splice(start, end - start, Math.min(first, bounds[start]!), Math.max(last, bounds[end - 1]!));
    return 1 - (end - start) / 2;
  }

  #firstEndingFrom(number: number): number {
    let low = 0;
    for (let high = this.bounds.length / 2; low < high; ) {
      const middle = (low + high) >> 1;
      if (this.bounds[2 * middle + 1]! < number) low = middle + 1;
      else high = middle;
    }
    return 2 * low;
  }
}
