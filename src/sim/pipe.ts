/** A link of limited bandwidth. Data goes through one item after the other, and each takes time by its size. */

/** A piece of data that waits for its turn on a pipe. */
export interface PipeItem<End, Event> {
  readonly event: Event;
  readonly end: End;
  /** When the item was added. */
  readonly since: number;
}

/** Tolerance for rounding errors, because the times are sums of fractions. In milliseconds. */
const tiny = 1e-6;
/** Number of consumed slots at the front of the list at which it is compacted. */
const gapMax = 1_024;

/** Transmits items at a limited speed, in the order in which they were added. Times are milliseconds. */
export class Pipe<End, Event extends { readonly bytes: number }> {
  /** The event for the moment when the first item has been transmitted. Other events are stale. */
  timer: Event | undefined;
  #bytesPerMs = Number.POSITIVE_INFINITY;
  #items: PipeItem<End, Event>[] = [];
  /** Index of the first item in the list. */
  #first = 0;
  /** When the first item will have been transmitted. */
  #throughAt = 0;

  get size(): number {
    return this.#items.length - this.#first;
  }

  /** When the first item will have been transmitted, rounded up to a whole millisecond. */
  get dueAt(): number {
    return Math.ceil(this.#throughAt - tiny);
  }

  /** Changes the speed, also for waiting items. */
  setPace(now: number, bytesPerMs: number): void {
    if (this.size > 0 && bytesPerMs !== this.#bytesPerMs) {
      const { bytes } = this.#items[this.#first]!.event;
      const isUnlimited = this.#bytesPerMs === Number.POSITIVE_INFINITY;
      const leftBytes = isUnlimited ? bytes : Math.max(0, this.#throughAt - now) * this.#bytesPerMs;
      this.#throughAt = now + leftBytes / bytesPerMs;
    }
    this.#bytesPerMs = bytesPerMs;
  }

  /** Adds an item behind all others. */
  push(item: PipeItem<End, Event>, now: number): void {
    this.#items.push(item);
    if (this.size === 1) this.#begin(now);
  }

  /**
   * Adds an item that was ready when the previous one left. It begins at that exact time, so that no fraction of a
   * millisecond stays unused.
   */
  follow(item: PipeItem<End, Event>): void {
    this.push(item, this.#throughAt);
  }

  /** Takes the first item, if it has been transmitted. */
  shift(now: number): PipeItem<End, Event> | undefined {
    if (this.size === 0 || this.dueAt > now) return undefined;
    const item = this.#items[this.#first++];
    if (this.#first === this.#items.length) {
      this.#items = [];
      this.#first = 0;
    } else {
      if (this.#first >= gapMax && this.#first * 2 >= this.#items.length) {
        this.#items = this.#items.slice(this.#first);
        this.#first = 0;
      }
      this.#begin(this.#throughAt);
    }
    return item;
  }

  /**
   * Replaces each waiting item with its parts. The first item is being transmitted, and stays whole.
   *
   * @returns the ends that have items
   */
  split(partsOf: (item: PipeItem<End, Event>) => PipeItem<End, Event>[]): Set<End> {
    this.#items = this.#items.slice(this.#first).flatMap((one, index) => (index === 0 ? one : partsOf(one)));
    this.#first = 0;
    return new Set(this.#items.map(({ end }) => end));
  }

  /** Removes all items of a connection, and returns them in order. */
  remove(end: End, now: number): PipeItem<End, Event>[] {
    const items = this.#items.slice(this.#first);
    const removed = items.filter((item) => item.end === end);
    if (removed.length === 0) return removed;
    const isFirst = items[0]!.end === end;
    this.#items = items.filter((item) => item.end !== end);
    this.#first = 0;
    if (isFirst && this.#items.length > 0) this.#begin(now);
    return removed;
  }

  #begin(at: number): void {
    this.#throughAt = at + this.#items[this.#first]!.event.bytes / this.#bytesPerMs;
  }
}
