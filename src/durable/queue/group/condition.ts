/** A condition variable: loops sleep on it until something changes, so an idle queue needs no timer. */

import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import type { Writable } from "../../../protocol/core/writable.ts";

/** The pause before a call to another member is repeated, unless the membership changes first. */
export function repeatDelayMs(earlierFailures: number): number {
  return backoffMs(earlierFailures, 20, 1_000);
}

/** Lets callers wait until a predicate is true. Whoever changes what a predicate reads must call {@link notify}. */
export class Condition {
  readonly #writable: Writable<Condition> = this;
  readonly isEnded: boolean = false;
  readonly #schedule: Schedule;
  readonly #waits = new Set<{ isMet(): boolean; finish(isMet: boolean): void }>();

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** @returns false after the timeout or {@link end} */
  until(isMet: () => boolean, timeoutMs: number = Number.POSITIVE_INFINITY): Promise<boolean> {
    this.#schedule.slices.markActive();
    if (this.isEnded || isMet()) return Promise.resolve(!this.isEnded);
    return new Promise((resolve) => {
      const finish = (result: boolean): void => {
        this.#schedule.slices.markActive();
        this.#waits.delete(wait);
        cancel();
        resolve(result);
      };
      const wait = { isMet, finish };
      const cancel = this.#schedule.after(timeoutMs, () => finish(false));
      this.#waits.add(wait);
    });
  }

  notify(): void {
    for (const wait of this.#waits) if (wait.isMet()) wait.finish(true);
  }

  end(): void {
    this.#writable.isEnded = true;
    for (const wait of this.#waits) wait.finish(false);
  }
}
