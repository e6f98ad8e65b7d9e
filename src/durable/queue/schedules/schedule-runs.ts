/**
 * Determines from the stored job whether a schedule's run has started or been rescheduled. `now` is on the machine's
 * clock.
 */

import { dueAtOf, type StoredJob } from "../model/job-index.ts";
import type { StateRecord } from "../model/records.ts";
import { isCronSchedule, type ScheduleEntry, templateOf } from "../model/schedule-entry.ts";
import { amended, next, versionOf } from "../model/transitions.ts";
import { hasRunFor, mayHaveRunFor } from "./cron-plan.ts";
import { cronTimesOf } from "./timing.ts";

/** The time in a run's key. */
function timeOf({ record: { key = "" } }: StoredJob): number {
  return Number(key.slice(key.lastIndexOf(":") + 1));
}

/** Whether a run is still as its schedule has added it. */
export function isUntouched(job: StoredJob): boolean {
  return versionOf(job) <= 1 && job.state?.extension?.placement !== "last";
}

/**
 * The state for a waiting run that must still happen although its schedule is deleted. It only raises the version.
 * Otherwise, once a schedule of that name exists again, the untouched run would look like the leftover of a merge, and
 * be removed.
 */
export function spared(job: StoredJob): StateRecord {
  return { ...amended(job, {}), version: 2 };
}

/**
 * The state that gives a run another due time on the queue's clock. Unlike a job that an application moves, the run
 * keeps its `delayMs`.
 */
export function retimed(job: StoredJob, dueAt: number): StateRecord {
  return next(job, "requeue", { at: dueAt }, {});
}

function keepsDelay({ record, state }: StoredJob): boolean {
  if (state?.phase !== "waiting" || state.extension === undefined) return false;
  const { placement, delayMs, claims } = state.extension;
  return state.attempts + claims === 0 && placement !== "last" && delayMs === record.dueAt - record.addedAt;
}

/** Whether a run's due time was set by its schedule alone, and has not been changed by an application. */
export function isAsPlanned(job: StoredJob): boolean {
  return isUntouched(job) || keepsDelay(job);
}

/**
 * Whether a run has been {@link retimed}, and is sure not to have started. A run that a worker has handed back has the
 * same state, so the run's time must also be in the future.
 */
export function isRetimedAhead(job: StoredJob, now: number): boolean {
  return keepsDelay(job) && timeOf(job) > now;
}

/**
 * Whether a run may be removed after a merge has replaced the schedule definition that created it. A run that has
 * already started once, or that an application has promoted, must be left to finish.
 *
 * @param winner - the definition that the merge has kept. Undefined if the schedule was removed
 */
export function isUnused(job: StoredJob, winner: ScheduleEntry | undefined, now: number): boolean {
  if (isUntouched(job)) return true;
  if (winner === undefined) return isRetimedAhead(job, now);
  return isCronSchedule(winner) && keepsDelay(job) && (timeOf(job) > now || hasRunFor(winner, timeOf(job)));
}

/**
 * Whether a run of an earlier definition is overdue, and must still happen.
 *
 * New replicas may define a schedule again before the replicas with its files have returned. Defining a schedule again
 * with the same arguments must have no effect, so the overdue run of the earlier definition still happens, unless the
 * new one has a run for that time. The earlier entry is gone by then, so the run itself must show that the arguments
 * were the same.
 *
 * @param queue - the present time, and when the winner was defined, both on the queue's clock
 * @throws Error if this process can't compute the winner's times
 */
export function isMissedRun(
  job: StoredJob,
  winner: ScheduleEntry,
  now: number,
  queue: { now: number; definedAt: number },
): boolean {
  const { timing, template } = winner;
  const { priority, settings, base64 } = templateOf(job.record);
  if (priority !== template.priority || settings !== template.settings || base64 !== template.base64) return false;
  // A new interval starts at the time of its definition, so its times differ from the old ones. The old run is kept
  // only if it was due before the middle of the first new interval. Otherwise the first new run replaces it.
  if (timing !== undefined && "everyMs" in timing)
    return dueAtOf(job) <= Math.min(queue.now, queue.definedAt + timing.everyMs / 2);
  if (!isCronSchedule(winner)) return false;
  const at = timeOf(job);
  return at <= now && !mayHaveRunFor(winner, at) && cronTimesOf(winner.timing)(at - 1) === at;
}
