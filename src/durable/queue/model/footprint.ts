/** How much of a queue's capacity new jobs take. */
import { contentBytes, type JobRecord } from "./records.ts";

/** An amount of a queue's capacity. */
export interface Footprint {
  readonly jobs: number;
  /** What counts toward `maxBytes`. */
  readonly bytes: number;
}

/** The footprint of jobs that have just been added, on top of an earlier one. */
export function footprintOf(jobs: readonly JobRecord[], before: Footprint = { jobs: 0, bytes: 0 }): Footprint {
  return { jobs: before.jobs + jobs.length, bytes: jobs.reduce((sum, job) => sum + contentBytes(job), before.bytes) };
}
