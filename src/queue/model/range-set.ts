/**
 * A growing set of numbers, stored as ranges. Priorities and delays can leave a hole for every stored job, so unlike
 * with `SequenceRanges`, the cost of a change does not grow with the number of ranges.
 */
import { SortedList } from "./sorted-list.js";

interface Range {
  first: number;
  last: number;
}

const compareRanges = (one: Range, other: Range): number => one.first - other.first;

/** The sequence numbers of one producer's completed or removed jobs. No two of its ranges overlap or touch. */
export class RangeSet {
  readonly #ranges = new SortedList(compareRanges);

  /** The number of ranges. */
  get size(): number {
    return this.#ranges.size;
  }

  /** A new array with the first and last number of each range, ascending. */
  get bounds(): number[] {
    const bounds: number[] = [];
    for (const { first, last } of this.#ranges) bounds.push(first, last);
    return bounds;
  }

  has(first: number, last: number = first): boolean {
    const range = this.#firstEndingFrom(first);
    return range !== undefined && range.first <= first && last <= range.last;
  }

  /** @returns the change in the number of ranges */
  add(first: number, last: number): number {
    const ranges = this.#ranges;
    const before = ranges.size;
    const range = this.#firstEndingFrom(first - 1);
    if (range === undefined || range.first > last + 1) ranges.add({ first, last });
    else {
      let end = Math.max(last, range.last);
      for (let next = this.#after(range); next !== undefined && next.first <= end + 1; next = this.#after(range)) {
        end = Math.max(end, next.last);
        ranges.delete(next);
      }
      range.first = Math.min(first, range.first);
      range.last = end;
    }
    return ranges.size - before;
  }

  #after(range: Range): Range | undefined {
    return this.#firstEndingFrom(range.last + 1);
  }

  #firstEndingFrom(number: number): Range | undefined {
    return this.#ranges.find(({ last }) => last >= number);
  }
}
