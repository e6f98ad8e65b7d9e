/**
 * Deadlines of things that all get the same time span. The first to start is the first to end, so the next deadline is
 * always that of the oldest entry. This needs no heap, and no timer for each thing.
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

  /** Gives a thing its whole time span from now on, even if it had some left. */
  start(thing: Thing, now: number): void {
    this.#endsAt.delete(thing);
    this.#endsAt.set(thing, now + this.#spanMs);
  }

  /** Cancels the deadline of a thing, if it has one. */
  stop(thing: Thing): void {
    this.#endsAt.delete(thing);
  }

  /** Returns the things whose time is over, and forgets them. */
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
