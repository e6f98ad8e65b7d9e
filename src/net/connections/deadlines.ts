/**
 * Deadlines of items that all have the same timeout. They expire in insertion order, so this needs neither a heap nor a
 * timer per item.
 */
export class Deadlines<Thing> {
  readonly #spanMs: number;
  readonly #endsAt = new Map<Thing, number>();

  constructor(spanMs: number) {
    this.#spanMs = spanMs;
  }

  /** The next deadline, in milliseconds since 1970; `Infinity` if there is none. */
  get next(): number {
    for (const endsAt of this.#endsAt.values()) return endsAt;
    return Number.POSITIVE_INFINITY;
  }

  /** Starts or restarts an item's timeout. */
  start(thing: Thing, now: number): void {
    this.#endsAt.delete(thing);
    this.#endsAt.set(thing, now + this.#spanMs);
  }

  /** Cancels an item's deadline, if it has one. */
  stop(thing: Thing): void {
    this.#endsAt.delete(thing);
  }

  /** Removes and returns the items that have timed out. */
  takeDue(now: number): Thing[] {
    const due: Thing[] = [];
    for (const [thing, endsAt] of this.#endsAt) {
      if (endsAt > now) break;
      this.#endsAt.delete(thing);
      due.push(thing);
    }
    return due;
  }

  clear(): void {
    this.#endsAt.clear();
  }
}
