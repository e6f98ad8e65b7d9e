/**
 * Both sides of a partition may accept a job with the same key. The one that a single leader would have kept wins: the
 * first, unless a later one was added with `replace`. The others were acknowledged too, so they are set aside as
 * doubtful instead of being dropped. One that has already started is left to finish, and so is one that an
 * operator has retried.
 */

import { compareFailures, type StoredJob } from "../model/job-index.ts";
import { stateOf } from "../model/job-life-cycle.ts";
import { type StateRecord, scheduleOf, settingsOf } from "../model/records.ts";
import { doubted, isRetriedSince } from "../model/transitions.ts";
import { reportDoubts } from "./doubt-report.ts";
import type { MergeTarget } from "./merge-target.ts";

/** The leader's changes to jobs, which also emit their events. */
export interface ConflictWriter {
  readonly term: MergeTarget;
  change(state: StateRecord): boolean;
  discard(job: StoredJob): void;
  unpark(dedupeKeys: readonly string[]): void;
}

function compareAdds({ record: one }: StoredJob, { record: other }: StoredJob): number {
  return compareFailures({ ...one, at: one.addedAt }, { ...other, at: other.addedAt });
}

function maySetAside(job: StoredJob): boolean {
  // A lost claim counts as a crash, but not as an attempt.
  const hasStarted = job.state !== undefined && job.state.attempts + job.state.crashes > 0;
  // The run of a schedule is never set aside, because the schedule would stop at a doubtful run. A schedule removes its
  // surplus runs itself.
  return !hasStarted && !isRetriedSince(job, 0) && scheduleOf(job.record) === undefined;
}

/** Restores the rules for keys after a merge. */
export function resolveKeyConflicts(writer: ConflictWriter): void {
  const { term } = writer;
  const { store, now } = term.copy;
  let setAside = 0;
  for (const key of store.index.byKey.sharedKeys) {
    const jobs = store.index.byKey.all(key).sort(compareAdds);
    const winner = jobs.findLast(({ record }) => settingsOf(record).replace) ?? jobs[0]!;
    for (const job of jobs) {
      if (job === winner) continue;
      const state = stateOf(job);
      if (state === "completed") writer.discard(job);
      else if (state === "waiting" && maySetAside(job) && writer.change(doubted(job, now))) setAside++;
    }
  }
  writer.unpark(Array.from(store.index.parked, ({ record }) => record.dedupeKey));
  reportDoubts(term.group, setAside, "got the key of another job during a partition or before the replicas first met");
}
