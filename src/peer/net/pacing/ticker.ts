import { isolatedTimeout } from "../platform/async-context.ts";
import { now } from "../platform/clock.ts";

/** Gets the time of a tick, and by how much it is late. */
export type TickListener = (now: number, lateMs: number) => void;

/** A periodic timer that runs only while it has listeners. Many peers in one process share it, and so wake it once. */
export class Ticker {
  readonly #intervalMs: number;
  readonly #listeners = new Set<TickListener>();
  #timer: NodeJS.Timeout | undefined;
  #dueAt = 0;

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs;
  }

  add(listener: TickListener): void {
    this.#listeners.add(listener);
    if (this.#timer === undefined) this.#schedule();
  }

  delete(listener: TickListener): void {
    if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #schedule(): void {
    this.#dueAt = now() + this.#intervalMs;
    this.#timer = isolatedTimeout(this.#tick, this.#intervalMs);
  }

  readonly #tick = (): void => {
    const at = now();
    const lateMs = at - this.#dueAt;
    this.#schedule();
    for (const listener of this.#listeners) listener(at, lateMs);
  };
}
