/**
 * The first index below `length` for which `isBefore` is false, or `length` if there is none. All indexes for which it
 * is true must come first.
 */
export function partitionPoint(length: number, isBefore: (index: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * The index of the first item for which `hasReached` is true, or the length if there is none. `hasReached` must also be
 * true for all later items.
 */
export function firstReaching<Item>(items: readonly Item[], hasReached: (item: Item) => boolean): number {
  return partitionPoint(items.length, (index) => !hasReached(items[index]!));
}
