/** How a job has ended, as `waitFor` needs it. */

import type { StoredJob } from "./job-index.js";
import { failureOf, isFinished, type JobKey, type QueueRecord, resultOf } from "./records.js";
import { detailIn } from "./trace.js";
import { isClaimed } from "./transitions.js";

/** A result with the job's value or error, or a `cancel` if the job was deleted before it finished. */
export type EndingRecord = Extract<QueueRecord, JobKey & { type: "result" | "key" | "cancel" }>;

/** Whether a job has finished, or has been deleted. */
export function hasEnded(job: StoredJob): boolean {
  return job.list === undefined || isFinished(job.state);
}

/** The ending of a job that {@link hasEnded}. A deleted job still has its last state and attributes. */
export function endingOf(job: StoredJob): EndingRecord {
  const { record, state, attributes } = job;
  const { producer, seq } = record;
  if (state === undefined || !isFinished(state)) return { type: "cancel", producer, seq };
  const error = failureOf(state);
  if (error !== undefined) {
    const detail = state.phase === "failed" ? detailIn(attributes?.get("trace")?.value) : undefined;
    return resultOf(state, { outcome: "fatal", error, detail });
  }
  // A claiming worker leaves the errors of earlier attempts in a completed job.
  const whyLost = isClaimed(job) ? "" : (attributes?.get("error")?.value ?? "");
  if (whyLost !== "") return resultOf(state, { outcome: "completed", value: "", detail: whyLost });
  return resultOf(state, { outcome: "completed", value: attributes?.get("result")?.value ?? "" });
}
