/**
 * The event queue of the simulator, and its clock.
 *
 * Most events are due soon: a message travels for some 50 ms, a timer runs for a second. So the next few seconds are a
 * ring with one list per millisecond. Adding and taking an event costs the same, however many wait. Later events wait
 * in a binary heap.
 *
 * Events of one millisecond come out in the order in which they were scheduled. This needs no sorting: when time `t`
 * enters the ring, the heap's events for `t` move there at once, and all events that are added directly come later.
 */
import { Heap } from "../protocol/core/collections/heap.ts";

/** The fields that the queue needs in each event. Keeping them there saves an object. Only the queue writes them. */
export interface Queued<E> {
  /** Due time in milliseconds since the start of the queue. */
  at: number;
  /** The next event of the same millisecond. */
  next: E | undefined;
}

/** An event in the heap. `order` breaks ties by the order of scheduling. */
type HeapEntry<E> = { readonly event: E; readonly at: number; readonly order: number; place: number };

/** Events ordered by due time, then by order of scheduling. An event must not be scheduled while it is still queued. */
export class EventQueue<E extends Queued<E>> {
  readonly #mask: number;
  readonly #first: (E | undefined)[];
  readonly #last: (E | undefined)[];
  readonly #far = new Heap<HeapEntry<E>>((a, b) => a.at < b.at || (a.at === b.at && a.order < b.order));
  #inRing = 0;
  #scheduled = 0;
  #now = 0;

  /** @param ringMs - length of the ring in milliseconds: a power of two */
  constructor(ringMs = 4096) {
    if (ringMs < 1 || (ringMs & (ringMs - 1)) !== 0) throw new RangeError(`${ringMs} is no power of two`);
    this.#mask = ringMs - 1;
    this.#first = new Array<E | undefined>(ringMs).fill(undefined);
    this.#last = new Array<E | undefined>(ringMs).fill(undefined);
  }

  /** The current time: that of the last event, or the limit of the last {@link next} without an event. Starts at 0. */
  get now(): number {
    return this.#now;
  }

  get size(): number {
    return this.#inRing + this.#far.items.length;
  }

  /** Adds an event. Throws a RangeError if `at` is in the past or not an integer. */
  schedule(event: E, at: number): void {
    if (!(at >= this.#now) || !Number.isInteger(at)) throw new RangeError(`cannot schedule for ${at} at ${this.#now}`);
    event.at = at;
    if (at - this.#now <= this.#mask) this.#append(event);
    else this.#far.add({ event, at, order: this.#scheduled++, place: 0 });
  }

  /**
   * Takes the next event that is due by `limit`, and advances `now` to its time, or to `limit` if there is no such
   * event.
   */
  next(limit: number): E | undefined {
    if (this.#first[this.#now & this.#mask] === undefined) this.#advance(limit);
    const slot = this.#now & this.#mask;
    const event = this.#first[slot];
    if (event === undefined || this.#now > limit) return undefined;
    this.#first[slot] = event.next;
    if (event.next === undefined) this.#last[slot] = undefined;
    event.next = undefined;
    this.#inRing--;
    return event;
  }

  /** Moves `now` to the next event, or to the limit. */
  #advance(limit: number): void {
    const far = this.#far.items;
    if (limit <= this.#now) return;
    if (this.#inRing > 0) {
      const end = Math.min(limit, this.#now + this.#mask);
      let now = this.#now + 1;
      while (now < end && this.#first[now & this.#mask] === undefined) now++;
      this.#now = now;
      // The ring has an event, so the loop stops there or at the limit.
    } else this.#now = Math.min(limit, far[0]?.at ?? limit);
    while (far.length > 0 && far[0]!.at - this.#now <= this.#mask) this.#append(this.#far.remove(far[0]!).event);
  }

  #append(event: E): void {
    const slot = event.at & this.#mask;
    const last = this.#last[slot];
    if (last === undefined) this.#first[slot] = event;
    else last.next = event;
    this.#last[slot] = event;
    this.#inRing++;
  }
}
