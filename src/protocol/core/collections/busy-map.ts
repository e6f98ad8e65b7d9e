import type { Writable } from "../writable.ts";

/**
 * A map whose entries come and go thousands of times a second.
 *
 * V8 gives a `Map` a new hash table whenever deleted entries have filled the old one, and the old table points to the
 * new. Once one table is in the old generation, all later ones therefore survive every minor garbage collection, which
 * cost a tenth of each request's time. Periodically copying the entries to a new `Map` breaks the chain.
 */
export class BusyMap<Key, Value> {
  readonly #writable: Writable<BusyMap<Key, Value>> = this;
  /**
   * The underlying map, for every operation except `set`. Don't keep a reference to it, because `set` may replace it.
   */
  readonly current = new Map<Key, Value>();
  #sets = 0;

  /** Must not be called during an iteration. */
  set(key: Key, value: Value): void {
    if (++this.#sets > 256 + 2 * this.current.size) {
      this.#writable.current = new Map(this.current);
      this.#sets = 0;
    }
    this.current.set(key, value);
  }
}
