/** What the requests of producers and operators do to the jobs. The leader decides when they apply, and commits them. */
import type { Change, FailedCursor } from "../messages.js";
import { sourceOf, takePage } from "../pages.js";
import { contentBytes, idOf, type JobKey, type QueueRecord } from "../records.js";
import { recordsOf } from "../replication/store.js";
import type { Term } from "../replication/term.js";
import { compareFailures } from "./job-index.js";
import type { Scheduler } from "./scheduler.js";
import { done, isRetriedSince, retried } from "./transitions.js";

/** The operations of one term. */
export class Operations {
  readonly #term: Term;
  readonly #scheduler: Scheduler;

  constructor(term: Term, scheduler: Scheduler) {
    this.#term = term;
    this.#scheduler = scheduler;
  }

  add(records: readonly QueueRecord[], resent: ReadonlySet<number>): Change {
    const { store, now } = this.#term.copy;
    const { maxJobs, maxBytes } = this.#term.settings;
    const refused: Record<number, string> = {};
    let reason: string | undefined;
    for (const record of records) {
      if (record.type !== "job" || store.knows(record)) continue;
      const duplicate = store.index.withDedupeKey(record.dedupeKey);
      const isFull = store.size >= maxJobs || store.bytes + contentBytes(record) > maxBytes;
      if (duplicate !== undefined) refused[record.seq] = idOf(duplicate.record);
      // `busy` promises that the job will not run, and an unreachable replica may have a resent one.
      else if (isFull && !resent.has(record.seq)) {
        refused[record.seq] = "";
        reason ??= `it has ${store.size} jobs (${store.index.failed.size} failed) and ${store.bytes} bytes; maxJobs is ${maxJobs}, and maxBytes is ${maxBytes}`;
      } else {
        this.#term.write({ ...record, addedAt: now, dueAt: now + record.dueAt });
        this.#term.totals.added++;
      }
    }
    // Only new jobs make the completion records grow, so no timer is needed.
    for (const record of store.expirations(now)) this.#term.write(record);
    return { isApplied: true, refused, reason };
  }

  /** A compare-and-set, because a resent request may find that the job has failed again. */
  retry(key: JobKey, version: number | undefined): Change {
    const job = this.#term.copy.store.get(key);
    if (job?.state?.phase !== "failed") return { isApplied: false };
    if (version === undefined) return { version: job.state.version };
    return { isApplied: !isRetriedSince(job, version) && this.#term.write(retried(job, this.#term.copy.now)) };
  }

  remove(key: JobKey): Change {
    for (const link of this.#scheduler.links.values()) link.cancel(key);
    return {
      isApplied: this.#term.copy.store.get(key) !== undefined && this.#term.write(done(key, this.#term.copy.now)),
    };
  }

  /** The version follows the clock, so that the later call wins when a partition heals. */
  setPaused(isPaused: boolean): Change {
    this.#term.write({
      type: "pause",
      version: Math.max(this.#term.copy.store.pause.version + 1, this.#term.copy.now),
      isPaused,
    });
    return {};
  }

  failedPage(cursor: FailedCursor | undefined, listsDoubtful: boolean): Change {
    const { store, now } = this.#term.copy;
    const failed = listsDoubtful ? store.index.doubtful : store.index.failed;
    const until = cursor?.until ?? failed.last?.state?.at;
    function* all(): Iterable<QueueRecord> {
      for (const job of failed.from(({ state }) => cursor === undefined || compareFailures(state!, cursor) > 0)) {
        if (job.state!.at > until!) return;
        yield* recordsOf(job);
      }
    }
    const source = sourceOf(all());
    const records = takePage(source, this.#term.group.pageBytes);
    return { records, hasMore: source.first !== undefined, now, until };
  }
}
