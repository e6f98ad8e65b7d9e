/** Work outside of Hearsay's handlers that `Peer.drain` waits for. */
import { closedError, HearsayError } from "./errors.js";
import type { Schedule } from "./schedule.js";

/** See `Peer.onDrain`. The signal fires when the peer has closed, so that nothing waits for the hook any more. */
export type DrainHook = (signal: AbortSignal) => unknown;

/** One function may be added twice. */
interface Entry {
  readonly hook: DrainHook;
}

/** The drain hooks of one peer. */
export class DrainHooks {
  /** What hooks have thrown. */
  readonly errors: unknown[] = [];
  /** When the drain times out. Read-only outside. */
  deadline: number = Number.POSITIVE_INFINITY;
  readonly #schedule: Schedule;
  readonly #waiting = new Set<Entry>();
  readonly #running = new Set<Entry>();
  readonly #counting = new Set<{ readonly count: () => number }>();
  /** Undefined until the drain begins. */
  #signal: AbortSignal | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** Number of hooks that have not finished. */
  get unfinished(): number {
    return this.#waiting.size + this.#running.size;
  }

  /** The sum of all backlogs. One that throws is dropped, and fails the drain as a hook does. */
  get backlog(): number {
    let sum = 0;
    for (const entry of this.#counting) {
      try {
        sum += entry.count();
      } catch (error) {
        this.errors.push(error);
        this.#counting.delete(entry);
      }
    }
    return sum;
  }

  /** @returns a function that removes the backlog */
  addBacklog(count: () => number): () => void {
    const entry = { count };
    this.#counting.add(entry);
    return () => void this.#counting.delete(entry);
  }

  /** Makes a function that says whether the hooks that are unfinished now have finished. */
  watermark(): () => boolean {
    const open = [...this.#waiting, ...this.#running];
    return () => !open.some((entry) => this.#waiting.has(entry) || this.#running.has(entry));
  }

  /** @returns a function that removes the hook, unless it has been called */
  add(hook: DrainHook): () => void {
    if (typeof hook !== "function") throw new HearsayError("bad-option", "the drain hook must be a function");
    const entry = { hook };
    this.#waiting.add(entry);
    if (this.#signal !== undefined) this.#callSoon(this.#signal);
    return () => void this.#waiting.delete(entry);
  }

  /** Calls all hooks, also those that are added later. */
  begin(timeoutMs: number): void {
    this.deadline = this.#schedule.now + timeoutMs;
    const controller = new AbortController();
    this.#signal = controller.signal;
    this.#schedule.whenEnded(() => controller.abort(closedError()));
    this.#callSoon(controller.signal);
  }

  /** Not at once: a hook may call `drain`, which has yet to store its promise. */
  #callSoon(signal: AbortSignal): void {
    this.#schedule.soon(() => {
      for (const entry of this.#waiting) {
        this.#waiting.delete(entry);
        this.#schedule.runner.isolated(() => void this.#call(entry, signal));
      }
    });
  }

  async #call(entry: Entry, signal: AbortSignal): Promise<void> {
    this.#running.add(entry);
    try {
      await entry.hook(signal);
    } catch (error) {
      if (!signal.aborted) this.errors.push(error);
    } finally {
      this.#running.delete(entry);
    }
  }
}
