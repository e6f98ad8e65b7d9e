/**
 * Gets awaited jobs from a leader of release 0.9 or 1.0, which ignores their names and gives a stopped worker no job.
 *
 * The draining worker offers its slots as if it were active, and hands back any job that is neither named nor a
 * sibling. The leader would send that job again at once, so the offer then pauses.
 * An awaited job behind such a job needs another worker.
 */
import type { Schedule } from "../../api/scheduling/schedule.js";

/** Each job that is handed back has used up a start of the queue's rate limit, so this must not be short. */
const pauseMs = 500;

/** Whether a stopped worker presents itself as active. */
export class SlotOffer {
  readonly #schedule: Schedule;
  readonly #onChange: () => void;
  #isWanted = false;
  #isPaused = false;

  constructor(schedule: Schedule, onChange: () => void) {
    this.#schedule = schedule;
    this.#onChange = onChange;
  }

  get isOpen(): boolean {
    return this.#isWanted && !this.#isPaused;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Safe to call while a condition is being checked. */
  setWanted(isWanted: boolean): void {
    if (isWanted === this.#isWanted) return;
    this.#isWanted = isWanted;
    this.#schedule.soon(this.#onChange);
  }

  /** Notes that the worker has handed back a job that no handler awaits. */
  pause(): void {
    if (!this.isOpen) return;
    this.#isPaused = true;
    this.#schedule.soon(this.#onChange);
    this.#schedule.after(pauseMs, () => {
      this.#isPaused = false;
      this.#onChange();
    });
  }
}
