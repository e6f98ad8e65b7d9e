/** A schedule as it is stored. It describes its next run completely, so any leader creates the same job from it. */
import type { JobKey, JobRecord } from "./records.js";
import type { Timing } from "./timing.js";

/** The parts of a job that a schedule repeats. */
export interface JobTemplate {
  readonly priority: number;
  readonly settings: string;
  readonly base64: string;
}

/** The value of a `schedule` entry. */
export interface ScheduleEntry {
  /** Undefined if the worker of each run names the time of the next one, as BullMQ's does. */
  readonly timing?: Timing | undefined;
  readonly template: JobTemplate;
  /** The ID of the next run. Each definition has its own producer, whose runs are numbered from 1. */
  readonly run: JobKey & Pick<JobRecord, "addedAt" | "dueAt">;
  /** When that run is due by the clock of the timing, which is part of its key. */
  readonly nextAt: number;
  /** Whatever else an adapter must remember. */
  readonly adapter?: unknown;
}

/** The template for jobs like this one. */
export function templateOf({ priority, settings, payload }: JobRecord): JobTemplate {
  return { priority, settings, base64: Buffer.from(payload, "latin1").toString("base64") };
}
