/** The outcome of a job, as `waitFor` needs it. */

import type { StoredJob } from "./job-index.ts";
import { failureOf, isFinished, type JobKey, type QueueRecord, resultOf } from "./records.ts";
import { detailIn } from "./trace.ts";

/**
 * Begins the `error` attribute of a job whose result could not be stored. A completed job may also have the error of a
 * failed attempt, which a claiming worker or a merge has left there.
 */
export const lostResultPrefix = "Result not stored: ";

/**
 * A job's outcome: a `result` record with its value or error, or a `cancel` record if the job was deleted before it
 * finished.
 */
export type EndingRecord = Extract<QueueRecord, JobKey & { type: "result" | "key" | "cancel" }>;

/** Whether a job has finished, or has been deleted. */
export function hasEnded(job: StoredJob): boolean {
  return job.list === undefined || isFinished(job.state);
}

/** The outcome of a job for which {@link hasEnded} is true. A deleted job still has its last state and attributes. */
export function endingOf(job: StoredJob): EndingRecord {
  const { record, state, attributes } = job;
  const { producer, seq } = record;
  if (state === undefined || !isFinished(state)) return { type: "cancel", producer, seq };
  const error = failureOf(state);
  if (error !== undefined) {
    const detail = state.phase === "failed" ? detailIn(attributes?.get("trace")?.value) : undefined;
    return resultOf(state, { outcome: "fatal", error, detail });
  }
  const [value = "", text = ""] = [attributes?.get("result")?.value, attributes?.get("error")?.value];
  const isLost = value === "" && text.startsWith(lostResultPrefix);
  return resultOf(state, {
    outcome: "completed",
    value,
    detail: isLost ? text.slice(lostResultPrefix.length) : undefined,
  });
}
