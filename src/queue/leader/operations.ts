/** The requests of operators that release 0.5 knows too. The leader decides when they apply, and commits them. */

import { compareFailures } from "../model/job-index.js";
import { sourceOf, takePage } from "../model/pages.js";
import type { QueueRecord } from "../model/records.js";
import { isRetriedSince, retried } from "../model/transitions.js";
import { format1RecordsOf } from "../model/views.js";
import type { Change, FailedCursor } from "../protocol/messages.js";
import type { Term } from "../replication/term.js";
import type { JobWriter } from "./job-writer.js";
import type { Schedules } from "./schedules.js";

/** The operations of one term. `name` is a job's key or ID. */
export class Operations {
  readonly #term: Term;
  readonly #schedules: Schedules;
  readonly #writer: JobWriter;

  constructor(writer: JobWriter, schedules: Schedules) {
    this.#schedules = schedules;
    this.#term = writer.term;
    this.#writer = writer;
  }

  /** A compare-and-set, because a resent request may find that the job has failed again. */
  retry(name: string, version: number | undefined): Change {
    const job = this.#term.copy.store.find(name);
    if (job?.state?.phase !== "failed") return { isApplied: false };
    if (version === undefined) return { version: job.state.version };
    if (isRetriedSince(job, version)) return { isApplied: false };
    this.#writer.requeue(job, retried(job, this.#term.copy.now));
    return { isApplied: true };
  }

  remove(name: string): Change {
    const job = this.#term.copy.store.find(name);
    const reason = this.#schedules.whyNeeded(job);
    if (reason !== undefined) return { isApplied: false, reason };
    if (job !== undefined) this.#writer.remove(job);
    return { isApplied: job !== undefined };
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
        yield* format1RecordsOf(job);
      }
    }
    const source = sourceOf(all());
    const records = takePage(source, this.#term.group.pageBytes);
    return { records, hasMore: source.first !== undefined, now, until };
  }
}
