/** Long computations would block the application's event loop, so they run in short slices. */
import type { Writable } from "../writable.ts";

/** Work in steps. Each step yields its cost: roughly its microseconds on a slow machine. */
export type Job = Iterator<number, void, void>;

/** Costs of the usual steps. The core has no clock to measure them. */
export const costs = { look: 1, entry: 8, sign: 120, verify: 320 } as const;

/** How much work runs before yielding to the event loop, in the units of {@link costs}. */
const sliceCost = 6_000;
/** A job gives way to the next one after this cost. */
const turnCost = 1_500;

/** Runs long jobs round-robin, in slices of bounded cost. A next slice is scheduled exactly while jobs remain. */
export class WorkScheduler {
  readonly #writable: Writable<WorkScheduler> = this;
  /** The time of the current slice, for its jobs. */
  readonly now: number = 0;
  readonly #jobs = new Map<unknown, Job>();
  readonly #schedule: (now: number) => void;
  #isScheduled = false;

  /** @param schedule - must call {@link work} after other inputs have had their turn */
  constructor(schedule: (now: number) => void) {
    this.#schedule = schedule;
  }

  /** Starts a job, unless one runs under this key. */
  start(now: number, key: unknown, job: () => Job): void {
    if (this.#jobs.has(key)) return;
    this.#jobs.set(key, job());
    this.#scheduleOnce(now);
  }

  /** Does one slice of the work. */
  work(now: number): void {
    this.#writable.now = now;
    let spent = 0;
    for (const [key, job] of this.#jobs) {
      let isDone = false;
      for (const until = spent + turnCost; spent < until && !isDone;) {
        const step = job.next();
        if (step.done) isDone = true;
        else spent += step.value;
      }
      this.#jobs.delete(key);
      if (!isDone) this.#jobs.set(key, job);
      if (spent >= sliceCost) break;
    }
    this.#isScheduled = false;
    if (this.#jobs.size > 0) this.#scheduleOnce(now);
  }

  #scheduleOnce(now: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#schedule(now);
  }
}
