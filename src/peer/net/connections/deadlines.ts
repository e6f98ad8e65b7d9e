/**
 * Deadlines of items that all have the same timeout. They expire in insertion order, so this needs neither a heap nor a
 * timer per item.
 */
export class Deadlines<Item> {
  readonly #spanMs: number;
  readonly #endsAt = new Map<Item, number>();

  constructor(spanMs: number) {
    this.#spanMs = spanMs;
  }

  /** The next deadline, in milliseconds since 1970; `Infinity` if there is none. */
  get next(): number {
    for (const endsAt of this.#endsAt.values()) return endsAt;
    return Number.POSITIVE_INFINITY;
  }

  /** Starts or restarts an item's timeout. */
  start(item: Item, now: number): void {
    this.#endsAt.delete(item);
    this.#endsAt.set(item, now + this.#spanMs);
  }

  /** Cancels an item's deadline, if it has one. */
  stop(item: Item): void {
    this.#endsAt.delete(item);
  }

  /** Removes and returns the items that have timed out. */
  takeDue(now: number): Item[] {
    const due: Item[] = [];
    for (const [item, endsAt] of this.#endsAt) {
      if (endsAt > now) break;
      this.#endsAt.delete(item);
      due.push(item);
    }
    return due;
  }

  clear(): void {
    this.#endsAt.clear();
  }
}
