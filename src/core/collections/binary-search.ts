/** The first index below `length` that fails the test, or else `length`. All that pass it must come first. */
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

/** The index of the first item that has reached a point, or else the length. All later items must have reached it too. */
export function firstReaching<Item>(items: readonly Item[], hasReached: (item: Item) => boolean): number {
  return partitionPoint(items.length, (index) => !hasReached(items[index]!));
}
