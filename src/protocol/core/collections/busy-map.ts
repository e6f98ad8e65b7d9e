/**
 * A map whose entries come and go thousands of times a second. It behaves like a `Map`, also during an iteration.
 *
 * V8 gives a `Map` a new hash table whenever deleted entries have filled the old one, and the old table points to the
 * new. Once one table is in the old generation, all later ones therefore survive every minor garbage collection, with
 * all that their entries refer to. That can cost a quarter of a call's CPU. Periodically copying the entries to a new
 * `Map` breaks the chain.
 */
export class BusyMap<Key, Value> {
  #map = new Map<Key, Value>();
  #sets = 0;
  /** The iterations that are under way. They would miss all changes to a copy, so the copying waits for them. */
  #iterations = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    if (++this.#sets > 256 + 2 * this.#map.size && this.#iterations === 0) {
      this.#map = new Map(this.#map);
      this.#sets = 0;
    }
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    return this.#map.delete(key);
  }

  clear(): void {
    this.#map.clear();
  }

  keys(): Generator<Key, undefined> {
    return this.#iterate((map) => map.keys());
  }

  values(): Generator<Value, undefined> {
    return this.#iterate((map) => map.values());
  }

  entries(): Generator<[Key, Value], undefined> {
    return this.#iterate((map) => map.entries());
  }

  *#iterate<Item>(itemsOf: (map: Map<Key, Value>) => Iterable<Item>): Generator<Item, undefined> {
    this.#iterations++;
    try {
      yield* itemsOf(this.#map);
    } finally {
      this.#iterations--;
    }
  }
}

/** A set whose items come and go as often as the entries of a {@link BusyMap}. */
export class BusySet<Item> extends BusyMap<Item, undefined> {
  add(item: Item): void {
    this.set(item, undefined);
  }

  [Symbol.iterator](): Generator<Item, undefined> {
    return this.keys();
  }
}
