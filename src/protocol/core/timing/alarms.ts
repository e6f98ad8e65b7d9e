/** The timeouts of the API. They run on a timer of the core, so that they also work in virtual time. */
import { Heap } from "../collections/heap.ts";
import { never, type Timer, type Timers } from "./timers.ts";

/** A scheduled callback. */
export interface Alarm {
  readonly at: number;
  /** The callback. Undefined once it has run or was canceled. */
  ring: (() => void) | undefined;
  /** The alarm's index in the heap. */
  place: number;
}

/** Runs any number of callbacks from one timer, each at most once and in order of time. */
export class Alarms {
  readonly #heap = new Heap<Alarm>((one, other) => one.at < other.at);
  readonly #timer: Timer;

  constructor(timers: Timers) {
    this.#timer = timers.add("ring-alarms", (now) => this.#ringDue(now));
  }

  /** Number of alarms that are set. */
  get size(): number {
    return this.#heap.items.length;
  }

  /** @param ring - runs while the core is handling an input, and so must not reenter the core */
  set(at: number, ring: () => void): Alarm {
    const alarm = { at, ring, place: 0 };
    this.#heap.add(alarm);
    this.#timer.setBy(at);
    return alarm;
  }

  /** Cancels an alarm. The timer stays set, so this may be called outside an input. */
  clear(alarm: Alarm): void {
    if (alarm.ring !== undefined) this.#heap.remove(alarm).ring = undefined;
  }

  #ringDue(now: number): void {
    const { items } = this.#heap;
    while (items[0] !== undefined && items[0].at <= now) {
      const { ring } = items[0];
      this.clear(items[0]);
      ring!();
    }
    this.#timer.set(items[0]?.at ?? never);
  }
}
