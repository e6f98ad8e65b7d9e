/** The outcome of a job, as `waitFor` needs it. */

import type { JobKey, QueueRecord } from "./records.ts";

/**
 * Begins the `error` attribute of a job whose result could not be stored. A completed job may also have the error of a
 * failed attempt, which a claiming worker has left there.
 */
export const lostResultPrefix = "Result not stored: ";

/**
 * A job's outcome: a `result` record with its value or error, or a `cancel` record if the job was deleted before it
 * finished.
 */
export type EndingRecord = Extract<QueueRecord, JobKey & { type: "result" | "key" | "cancel" }>;
