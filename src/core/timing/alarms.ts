/** The time limits of the API. They run on a timer of the core, so that they also work in virtual time. */
import { Heap } from "../collections/heap.js";
import { never, type Timer, type Timers } from "./timers.js";

/** A callback that waits for its time. */
export interface Alarm {
  readonly at: number;
  /** Undefined after it has rung, or was cleared. */
  ring: (() => void) | undefined;
  /** Its index in the heap. */
  place: number;
}

/** The alarms of one peer. */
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

  /** @param ring - is called within an input, so it must not give the core another one */
  set(at: number, ring: () => void): Alarm {
    const alarm = { at, ring, place: 0 };
    this.#heap.add(alarm);
    this.#timer.setBy(at);
    return alarm;
  }

  /** This is no input: the timer may ring in vain. */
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
