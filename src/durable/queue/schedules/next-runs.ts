/**
 * Finds the future runs of schedules, which a drain need not wait for. A schedule always has a next run, so a drain
 * that waited for it would never end. Losing the run is harmless, because the application sets the schedule again when
 * it starts, which creates the run again.
 */
import { dueAtOf, type StoredJob } from "../model/job-index.ts";
import { idOf, scheduleOf } from "../model/records.ts";
import type { ScheduleEntry } from "../model/schedule-entry.ts";
import type { Store } from "../model/store.ts";

/** The next runs of schedules that have never started, and are due after a time on the queue's clock. */
export function nextRunsAfter({ index, entries }: Store, at: number): Set<StoredJob> {
  const isNextRun = ({ record, state }: StoredJob): boolean => {
    const name = scheduleOf(record);
    const schedule = name === undefined ? undefined : entries.value<ScheduleEntry>("schedule", name);
    const hasStarted = state !== undefined && state.attempts + state.crashes + (state.extension?.claims ?? 0) > 0;
    return schedule !== undefined && idOf(schedule.run) === idOf(record) && !hasStarted;
  };
  return new Set([...index.pendingRuns].filter((job) => dueAtOf(job) > at && isNextRun(job)));
}
