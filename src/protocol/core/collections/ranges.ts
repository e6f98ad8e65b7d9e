/**
 * Arithmetic on {@link Ranges}: sets of sequence numbers, stored as ranges. The time of an operation depends on the
 * number of ranges only. So a claim of 2⁵³ messages costs no more than a claim of two.
 */

import type { Ranges } from "../model/message.ts";
import type { Writable } from "../writable.ts";

/** The most ranges in one {@link Ranges} on the wire. */
export const rangesMax = 256;

/** The empty set. */
export const noRanges: Ranges = [];

/**
 * Whether bounds from another peer are valid: pairs of safe integers, ascending from 1, with a gap between two ranges,
 * and at most {@link rangesMax} ranges.
 */
export function isRanges(bounds: Ranges): boolean {
  if (bounds.length % 2 !== 0 || bounds.length > 2 * rangesMax) return false;
  let before = -1;
  for (let i = 0; i < bounds.length; i += 2) {
    const first = bounds[i]!;
    const last = bounds[i + 1]!;
    if (!Number.isSafeInteger(first) || !Number.isSafeInteger(last)) return false;
    if (first < 1 || first <= before + 1 || last < first) return false;
    before = last;
  }
  return true;
}

/** How many numbers the set has. */
export function countOf(bounds: Ranges): number {
  let count = 0;
  for (let i = 0; i < bounds.length; i += 2) count += bounds[i + 1]! - bounds[i]! + 1;
  return count;
}

/** The highest number; 0 for an empty set. */
export function lastOf(bounds: Ranges): number {
  return bounds.length === 0 ? 0 : bounds[bounds.length - 1]!;
}

/** Whether the set has this number. */
export function includes(bounds: Ranges, number: number): boolean {
  for (let i = bounds.length - 2; i >= 0; i -= 2) if (number >= bounds[i]!) return number <= bounds[i + 1]!;
  return false;
}

/** The numbers in both sets. */
export function intersect(a: Ranges, b: Ranges): number[] {
  const common: number[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length && j < b.length) {
    const first = Math.max(a[i]!, b[j]!);
    const last = Math.min(a[i + 1]!, b[j + 1]!);
    if (first <= last) common.push(first, last);
    if (a[i + 1]! < b[j + 1]!) i += 2;
    else j += 2;
  }
  return common;
}

/** The numbers in `a` that are not in `b`. */
export function subtract(a: Ranges, b: Ranges): number[] {
  const left: number[] = [];
  let j = 0;
  for (let i = 0; i < a.length; i += 2) {
    let first = a[i]!;
    const last = a[i + 1]!;
    while (j < b.length && b[j + 1]! < first) j += 2;
    for (let k = j; k < b.length && b[k]! <= last && first <= last; k += 2) {
      if (b[k]! > first) left.push(first, b[k]! - 1);
      first = b[k + 1]! + 1;
    }
    if (first <= last) left.push(first, last);
  }
  return left;
}

/** The numbers in either set. */
export function union(a: Ranges, b: Ranges): number[] {
  const all: number[] = [];
  let i = 0;
  let j = 0;
  while (i < a.length || j < b.length) {
    const isA = j >= b.length || (i < a.length && a[i]! <= b[j]!);
    const first = isA ? a[i]! : b[j]!;
    const last = isA ? a[i + 1]! : b[j + 1]!;
    if (isA) i += 2;
    else j += 2;
    if (all.length > 0 && first <= all[all.length - 1]! + 1) {
      all[all.length - 1] = Math.max(all[all.length - 1]!, last);
    } else all.push(first, last);
  }
  return all;
}

/** The missing numbers between 1 and the highest one. */
export function holesOf(bounds: Ranges): number[] {
  return subtract([1, lastOf(bounds)], bounds);
}

/** A set of sequence numbers. Numbers are mostly added at its end, and removed at its beginning. */
export class SequenceRanges {
  readonly #writable: Writable<SequenceRanges> = this;
  /** The lowest and the highest number; 0 for an empty set. */
  readonly first: number = 0;
  readonly last: number = 0;
  // Peers keep thousands of these sets, and most have a single range. To save memory, those use only
  // `first` and `last`.
  /** All ranges, if there are several; otherwise undefined. */
  #bounds: number[] | undefined = undefined;

  /** The ranges. The array may change together with the set: copy it to keep it. */
  get bounds(): Ranges {
    return this.#bounds ?? (this.last === 0 ? noRanges : [this.first, this.last]);
  }

  /** How many ranges there are. */
  get size(): number {
    return this.#bounds === undefined ? Math.min(this.last, 1) : this.#bounds.length / 2;
  }

  /** Whether no number from 1 to the highest is missing. */
  get isWhole(): boolean {
    return this.#bounds === undefined && this.first <= 1;
  }

  /** The end of the range that begins at 1; 0 if 1 is missing. */
  get frontier(): number {
    if (this.first !== 1) return 0;
    return this.#bounds === undefined ? this.last : this.#bounds[1]!;
  }

  has(number: number): boolean {
    if (number > this.last || number < this.first || this.last === 0) return false;
    return this.#bounds === undefined || includes(this.#bounds, number);
  }

  /** Adds these numbers. @returns false, and adds nothing, if the set already has one of them */
  add(first: number, last = first): boolean {
    // Fast path: most numbers arrive in order.
    if (first === this.last + 1 && this.last !== 0) {
      this.#writable.last = last;
      if (this.#bounds !== undefined) this.#bounds[this.#bounds.length - 1] = last;
      return true;
    }
    if (intersect(this.bounds, [first, last]).length > 0) return false;
    this.addAll([first, last]);
    return true;
  }

  /** Adds all of these numbers, even if the set already has some of them. */
  addAll(others: Ranges): void {
    this.#set(union(this.bounds, others));
  }

  remove(first: number, last = first): void {
    // Fast path: most numbers are removed from the beginning.
    if (this.#bounds === undefined && first === this.first && last < this.last) this.#writable.first = last + 1;
    else this.#set(subtract(this.bounds, [first, last]));
  }

  /** The lowest range of missing numbers, which may start at 1. Undefined if no number is missing. */
  get lowestHole(): readonly [first: number, last: number] | undefined {
    if (this.isWhole) return undefined;
    return this.first > 1 ? [1, this.first - 1] : [this.#bounds![1]! + 1, this.#bounds![2]! - 1];
  }

  #set(bounds: number[]): void {
    this.#writable.first = bounds.length === 0 ? 0 : bounds[0]!;
    this.#writable.last = bounds.length === 0 ? 0 : bounds[bounds.length - 1]!;
    this.#bounds = bounds.length > 2 ? bounds : undefined;
  }
}
