/** Samples a queue's counts whenever its leader handles a change, so that an idle queue needs no timer. */
import { type Activity, type ActivitySample, activityStepsMs, thinned } from "../model/activity.ts";
import type { Term } from "../replication/term.ts";

/** The samples that a leader has taken in its term, for the `activity` command. */
export class ActivityLog {
  readonly #term: Term;
  #samples: ActivitySample[] = [];
  #stepEndsAt = Number.NEGATIVE_INFINITY;

  constructor(term: Term) {
    this.#term = term;
  }

  /** Call it after each change. A sample replaces the previous one of its step. */
  sample(): void {
    const { copy, totals } = this.#term;
    const { now } = copy;
    const { waiting, delayed } = copy.store.index.counts;
    const sample: ActivitySample = [now, waiting, delayed, totals.completed, totals.failed];
    if (now < this.#stepEndsAt && this.#samples.length > 1) this.#samples[this.#samples.length - 1] = sample;
    else {
      this.#samples = thinned([...this.#samples, sample], now);
      this.#stepEndsAt = now - (now % activityStepsMs.fine) + activityStepsMs.fine;
    }
  }

  read(): Activity {
    this.sample();
    const { copy, group } = this.#term;
    // A replica that starts may lead by itself for a moment, until it hears of the others. That is not a failover.
    const { history } = copy.store;
    const own = history.find(({ leader }) => leader === group.self)?.term ?? Number.POSITIVE_INFINITY;
    const hasPredecessor = history.some(({ term }) => term < own);
    return { leader: group.self, hasPredecessor, now: copy.now, samples: [...this.#samples] };
  }
}
