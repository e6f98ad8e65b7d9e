/**
 * Finds the oldest retained batch in amortized constant time.
 *
 * A new Set iterator must first skip all recently deleted entries, so one iterator serves many evictions. But in V8, an
 * iterator that is not advanced keeps each table that its Set has replaced since, with all the entries in it. Batches
 * that leave for another reason, such as their age, would then never be freed. So an idle iterator is discarded.
 */

/**
 * An idle iterator is discarded after this fraction of the Set was deleted. These deletions amortize the scan with
 * which a new iterator finds its position.
 */
const idleShare = 1 / 8;

/** Walks through a Set whose items are added in the order of their numbers, and starts over at its end. */
export class EvictionCursor<Item extends { readonly number: number }> {
  readonly #items: ReadonlySet<Item>;
  #iterator: Iterator<Item, undefined> | undefined;
  /** The number of the last item that was returned. A new iterator continues after it. */
  #passed = Number.NEGATIVE_INFINITY;
  #deletedWhileIdle = 0;

  constructor(items: ReadonlySet<Item>) {
    this.#items = items;
  }

  /** The next item. The Set must not be empty. */
  next(): Item {
    this.#deletedWhileIdle = 0;
    while (true) {
      this.#iterator ??= this.#items.values();
      const { value: item } = this.#iterator.next();
      if (item === undefined) {
        this.#iterator = undefined;
        this.#passed = Number.NEGATIVE_INFINITY;
      } else if (item.number > this.#passed) {
        this.#passed = item.number;
        return item;
      }
    }
  }

  /** An item was deleted from the Set. */
  onDeleted(): void {
    if (++this.#deletedWhileIdle > idleShare * this.#items.size) this.#iterator = undefined;
  }
}
