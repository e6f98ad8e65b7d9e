/**
 * A schedule as it is stored. Two leaders must not create two jobs for one time. So the entry describes its next run
 * completely, including the job's ID, and any leader creates the same job from it.
 */
import { type JobKey, type JobRecord, runKeyOf } from "./records.ts";

/** A cron expression names times of day, so it uses the clock of the leader's machine. */
export interface CronTiming {
  readonly cron: string;
  readonly timeZone: string;
}

/** An interval counts on the queue's clock. */
export type Timing = { readonly everyMs: number } | CronTiming;

/** The parts of a job that a schedule repeats. */
export interface JobTemplate {
  readonly priority: number;
  readonly settings: string;
  readonly base64: string;
}

/** The times from `first` to `last`, inclusive, in milliseconds since 1970. */
export type Span = readonly [first: number, last: number];

/** What a cron schedule remembers in case the machine's clock is set. */
export interface CronHistory {
  /**
   * The `nextAt` for which this history was written. In a file that release 0.6 has continued, the entry can be
   * further.
   */
  readonly nextAt: number;
  /** The times whose runs have started or were removed, in ascending order. */
  readonly taken: readonly Span[];
  /** The time of the run that was next before the clock was set back, until the schedule reaches it again. */
  readonly displacedAt?: number | undefined;
}

/** The value of a `schedule` entry. */
export interface ScheduleEntry {
  /** Undefined if the worker of each run names the time of the next one, as BullMQ's does. */
  readonly timing?: Timing | undefined;
  readonly template: JobTemplate;
  /** The ID of the next run. Each definition has its own producer, whose runs are numbered from 1. */
  readonly run: JobKey & Pick<JobRecord, "addedAt" | "dueAt">;
  /** When the next run is due, on the clock that the schedule's timing uses. This time is part of the run's key. */
  readonly nextAt: number;
  /** Only for cron. Exports and the files of release 0.6 have none. */
  readonly history?: CronHistory | undefined;
  /** Whatever else an adapter must remember. */
  readonly adapter?: unknown;
}

/** A schedule with a cron expression. */
export type CronSchedule = ScheduleEntry & { readonly timing: CronTiming };

/** Whether a schedule has a cron expression, and so follows the machine's clock. */
export function isCronSchedule(schedule: ScheduleEntry): schedule is CronSchedule {
  return schedule.timing !== undefined && "cron" in schedule.timing;
}

/** Takes the parts of a job that a schedule repeats. The payload becomes base64, because an entry is JSON. */
export function templateOf({ priority, settings, payload }: JobRecord): JobTemplate {
  return { priority, settings, base64: Buffer.from(payload, "latin1").toString("base64") };
}

/** The job that is a schedule's next run. */
export function runRecordOf(name: string, { run, nextAt, template }: ScheduleEntry): JobRecord {
  const { priority, settings, base64 } = template;
  const payload = Buffer.from(base64, "base64").toString("latin1");
  return { type: "job", ...run, priority, dedupeKey: "", settings, payload, key: runKeyOf(name, nextAt) };
}
