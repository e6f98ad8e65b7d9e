/** The adapter's time and timers. They are the peer's, so the adapter also runs in virtual time. */
import type { Schedule } from "../../peer/api/scheduling/schedule.ts";

/** The clocks of one peer, or those of the process while the peer has not started. */
export class Clock {
  readonly #schedule: Schedule | undefined;

  constructor(schedule: Schedule | undefined) {
    this.#schedule = schedule;
  }

  /** Milliseconds since 1970. BullMQ passes times from `Date.now()`, and on a real peer this is the same clock. */
  now(): number {
    return this.#schedule?.clockMs() ?? Date.now();
  }

  /**
   * Milliseconds for measuring durations. The core's time is not used, because it jumps forward with the system clock.
   */
  monotonicMs(): number {
    if (this.#schedule === undefined) return performance.now();
    return this.#schedule.runner.monotonicMs?.() ?? this.#schedule.now;
  }

  /** Sets a timer that ends with the peer. @returns a function that cancels it */
  after(delayMs: number, code: () => void): () => void {
    const schedule = this.#schedule;
    return schedule === undefined || schedule.isEnded ? () => {} : schedule.after(delayMs, code);
  }

  /**
   * Waits for `forMs`. A BullMQ worker may outlive its peer, whose timers end with it. A sleep that never ended would
   * hang the worker's close, and sleeps that took no time would starve the event loop. So the end of the peer cuts the
   * current sleep short, and later ones use the global `setTimeout`.
   */
  sleep(forMs: number): Promise<void> {
    const schedule = this.#schedule;
    if (schedule === undefined || schedule.isEnded) return new Promise((resolve) => setTimeout(resolve, forMs));
    return new Promise((resolve) => {
      const stopWatching = schedule.whenEnded(resolve);
      schedule.after(forMs, () => {
        stopWatching();
        resolve();
      });
    });
  }
}
