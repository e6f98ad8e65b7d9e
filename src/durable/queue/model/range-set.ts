/**
 * A growing set of numbers, stored as ranges. Priorities and delays can leave a hole for every stored job, so unlike
 * with `SequenceRanges`, the cost of a change does not grow with the number of ranges.
 */
import { SortedList } from "./sorted-list.ts";

interface Range {
  first: number;
  last: number;
}

const compareRanges = (one: Range, other: Range): number => one.first - other.first;

/** The sequence numbers of one producer's completed or removed jobs. No two of its ranges overlap or touch. */
export class RangeSet {
  /**
   * Nearly every past producer has a single range, and a list would take several times as much memory. So a single
   * range is stored in `#only`, and several in `#ranges`. The two fields are never both set.
   */
  #only: Range | undefined;
  #ranges: SortedList<Range> | undefined;

  /** The number of ranges. */
  get size(): number {
    return this.#ranges?.size ?? (this.#only === undefined ? 0 : 1);
  }

  /** A new array with the first and last number of each range, ascending. */
  get bounds(): number[] {
    const bounds = this.#only === undefined ? [] : [this.#only.first, this.#only.last];
    for (const { first, last } of this.#ranges ?? []) bounds.push(first, last);
    return bounds;
  }

  has(first: number, last: number = first): boolean {
    const range = this.#firstEndingFrom(first);
    return range !== undefined && range.first <= first && last <= range.last;
  }

  /** @returns the change in the number of ranges */
  add(first: number, last: number): number {
    const before = this.size;
    const range = this.#firstEndingFrom(first - 1);
    if (range === undefined || range.first > last + 1) this.#insert({ first, last });
    else {
      let end = Math.max(last, range.last);
      for (let next = this.#after(range); next !== undefined && next.first <= end + 1; next = this.#after(range)) {
        end = Math.max(end, next.last);
        this.#ranges!.delete(next);
      }
      range.first = Math.min(first, range.first);
      range.last = end;
    }
    if (this.#ranges?.size === 1) {
      this.#only = this.#ranges.first;
      this.#ranges = undefined;
    }
    return this.size - before;
  }

  #insert(range: Range): void {
    if (this.#only !== undefined) {
      this.#ranges = new SortedList(compareRanges);
      this.#ranges.add(this.#only);
      this.#only = undefined;
    }
    if (this.#ranges === undefined) this.#only = range;
    else this.#ranges.add(range);
  }

  #after(range: Range): Range | undefined {
    return this.#firstEndingFrom(range.last + 1);
  }

  #firstEndingFrom(number: number): Range | undefined {
    if (this.#only !== undefined) return this.#only.last >= number ? this.#only : undefined;
    return this.#ranges?.find(({ last }) => last >= number);
  }
}
