/** A binary heap from which any item can be removed. Each item stores its index there as `place`. */
export class Heap<Item extends { place: number }> {
  readonly #items: Item[] = [];
  /** The items in heap order. The first is the earliest. */
  readonly items: readonly Item[] = this.#items;
  readonly #isBefore: (one: Item, other: Item) => boolean;

  constructor(isBefore: (one: Item, other: Item) => boolean) {
    this.#isBefore = isBefore;
  }

  add(item: Item): void {
    item.place = this.#items.push(item) - 1;
    this.#sift(item);
  }

  /** Removes an item that is in the heap. @returns that item */
  remove(item: Item): Item {
    const last = this.#items.at(-1)!;
    this.#swap(item, last);
    this.#items.pop();
    if (last !== item) this.#sift(last);
    return item;
  }

  /** Moves an item up or down to its place. */
  #sift(item: Item): void {
    const items = this.#items;
    while (item.place > 0 && this.#isBefore(item, items[(item.place - 1) >> 1]!)) {
      this.#swap(item, items[(item.place - 1) >> 1]!);
    }
    for (;;) {
      const left = items[2 * item.place + 1];
      const right = items[2 * item.place + 2];
      const child = right !== undefined && this.#isBefore(right, left!) ? right : left;
      if (child === undefined || !this.#isBefore(child, item)) return;
      this.#swap(item, child);
    }
  }

  #swap(one: Item, other: Item): void {
    const { place } = one;
    one.place = other.place;
    other.place = place;
    this.#items[one.place] = one;
    this.#items[other.place] = other;
  }
}
