/** A first-in, first-out queue in a ring buffer. `Array.shift` copies a long array at each call. */
import type { Writable } from "../writable.ts";

/** Capacities are powers of two, so that an index wraps with a mask. */
const capacityMin = 4;
/**
 * A buffer up to this capacity never shrinks, so steady traffic allocates nothing. Larger ones shrink as they empty.
 */
const keptCapacity = 1_024;

/** Items in the order in which they were pushed. */
export class Queue<Item> {
  readonly #writable: Writable<Queue<Item>> = this;
  /** Number of items. It is a field, because a getter would cost every message several calls. */
  readonly size: number = 0;
  /** The oldest item, which stays in the queue. */
  readonly first: Item | undefined;
  /** Free slots hold undefined. */
  #ring: (Item | undefined)[] = new Array(capacityMin);
  #head = 0;

  push(item: Item): void {
    if (this.size === this.#ring.length) this.#resize(2 * this.size);
    if (this.size === 0) this.#writable.first = item;
    this.#ring[(this.#head + this.#writable.size++) & (this.#ring.length - 1)] = item;
  }

  /** Removes the oldest item. */
  shift(): Item | undefined {
    if (this.size === 0) return undefined;
    const item = this.first;
    const ring = this.#ring;
    ring[this.#head] = undefined;
    this.#head = (this.#head + 1) & (ring.length - 1);
    this.#writable.first = ring[this.#head];
    if (4 * --this.#writable.size < ring.length && ring.length > keptCapacity) this.#resize(ring.length / 2);
    return item;
  }

  /** The item at this position, where 0 is the oldest. Undefined if the index is out of range. */
  at(index: number): Item | undefined {
    return index >= 0 && index < this.size ? this.#ring[(this.#head + index) & (this.#ring.length - 1)] : undefined;
  }

  /** A copy of the items, oldest first. */
  toArray(): Item[] {
    // `Array.from` with a length is several times slower than a loop.
    const items: Item[] = [];
    for (let index = 0; index < this.size; index++) items.push(this.at(index)!);
    return items;
  }

  /** Removes all items. @returns them, oldest first */
  takeAll(): Item[] {
    const items = this.toArray();
    this.#writable.size = 0;
    this.#writable.first = undefined;
    this.#resize(capacityMin);
    return items;
  }

  #resize(capacity: number): void {
    const old = this.#ring;
    this.#ring = new Array(capacity);
    for (let index = 0; index < this.size; index++) this.#ring[index] = old[(this.#head + index) & (old.length - 1)];
    this.#head = 0;
  }
}
