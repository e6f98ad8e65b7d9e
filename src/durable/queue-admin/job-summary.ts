/** The fields of a job that both `hearsay queue --json` and the admin endpoint show, in output order. */
import type { JobInfo } from "../queue/index.ts";

const names = [
  "id",
  "key",
  "name",
  "group",
  "state",
  "priority",
  "attempts",
  "maxAttempts",
  "addedAt",
  "dueAt",
  "startedAt",
  "finishedAt",
  "durationMs",
  "worker",
  "error",
] as const;

/** A job without its payload, headers, stack, progress and result, which each tool shortens or omits in its own way. */
export type JobSummary = Pick<JobInfo, (typeof names)[number]>;

/**
 * Copies a job's summary into a plain object. Missing fields are set to undefined, so that a caller can override them
 * without changing the key order.
 */
export function jobSummaryOf(job: JobInfo): JobSummary {
  return Object.fromEntries(names.map((name) => [name, job[name]])) as JobSummary;
}
