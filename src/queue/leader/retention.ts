/** Deletes finished jobs: by age, by count, and when the queue needs their space. */

import type { StoredJob } from "../model/job-index.js";
import type { Retention } from "../types.js";
import type { JobWriter } from "./job-writer.js";

/** Jobs that one call deletes, so that a lower limit does not block the event loop. */
const deletionsMax = 8_192;

/** The retention of one term. */
export class Retainer {
  readonly #writer: JobWriter;
  #hasWarned = false;

  constructor(writer: JobWriter) {
    this.#writer = writer;
  }

  /** For people: why {@link makeSpace} has failed. */
  get whyFull(): string {
    const { copy, settings } = this.#writer.term;
    const { size, bytes, index } = copy.store;
    return `it has ${size} jobs (${index.failed.size} failed) and ${bytes} bytes; maxJobs is ${settings.maxJobs}, and maxBytes is ${settings.maxBytes}`;
  }

  /** Applies the queue's settings. @returns when it must be called again */
  run(now: number): number {
    const { keepCompleted, keepFailed } = this.#writer.term.copy.store.entries.settings;
    return Math.min(
      keepCompleted ? this.trim("completed", keepCompleted, now) : Number.POSITIVE_INFINITY,
      keepFailed ? this.trim("failed", keepFailed, now) : Number.POSITIVE_INFINITY,
    );
  }

  /**
   * Deletes the oldest jobs that a rule does not keep.
   *
   * @param finishedAtOf - by the same clock as `now`. Default: by the queue's
   * @param expiredMax - limit for those that go because of their age
   * @returns when the next one must go
   */
  trim(
    state: "completed" | "failed",
    rule: Retention,
    now: number,
    finishedAtOf: (job: StoredJob) => number = ({ state }) => state!.at,
    expiredMax: number = deletionsMax,
  ): number {
    const { count = Number.POSITIVE_INFINITY, ageMs = Number.POSITIVE_INFINITY } = rule;
    const list = this.#writer.term.copy.store.index[state];
    for (let deleted = 0; list.size > 0; deleted++) {
      const expiresAt = finishedAtOf(list.first!) + ageMs;
      if (list.size <= count && (expiresAt > now || deleted >= expiredMax)) return expiresAt;
      if (deleted >= deletionsMax) return now;
      this.#writer.discard(list.first!);
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Evicts the oldest completed jobs until this much more fits. @returns false, and evicts none, if it can't fit */
  makeSpace(jobs: number, bytes: number): boolean {
    const { copy, settings } = this.#writer.term;
    const { store } = copy;
    const [jobsMax, bytesMax] = [settings.maxJobs - jobs, settings.maxBytes - bytes];
    if (store.size <= jobsMax && store.bytes <= bytesMax) return true;
    store.entries.expire(copy.now);
    if ((jobs > 0 && store.uncompleted > jobsMax) || store.bytes - store.completedBytes > bytesMax) return false;
    this.evict(jobsMax, bytesMax);
    return true;
  }

  /** Evicts the oldest completed jobs while the queue exceeds these limits. Default: its own. */
  evict(
    jobsMax: number = this.#writer.term.settings.maxJobs,
    bytesMax: number = this.#writer.term.settings.maxBytes,
  ): void {
    const { copy, group, changes } = this.#writer.term;
    const { store } = copy;
    const { completed } = store.index;
    while (completed.size > 0 && (store.size > jobsMax || store.bytes > bytesMax) && !changes.isEnded) {
      this.#writer.discard(completed.first!);
      if (this.#hasWarned) continue;
      this.#hasWarned = true;
      const message = `the queue ${JSON.stringify(group.queue)} is full, so its oldest completed jobs are deleted: keep fewer (keepCompleted, or removeOnComplete in BullMQ), or raise maxJobs and maxBytes`;
      group.schedule.soon(() => group.hooks.emit({ type: "storage", path: "", message }));
    }
  }
}
