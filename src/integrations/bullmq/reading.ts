/** The methods with which BullMQ reads jobs. */
import type { IQueueBackend, JobJson, JobState } from "bullmq";
import {
  countSchedules,
  extensionOf,
  footprintOf,
  readLog,
  readNames,
  type Selection,
  viewsOf,
} from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Connection } from "./connection.ts";
import {
  clampedInteger,
  jobJsonOf,
  movedStallsOf,
  type NewJob,
  rangeOf,
  recordOf,
  selections,
  sliced,
  stateOf,
} from "./translate.ts";

type Methods =
  | "getJobData"
  | "getState"
  | "isJobInState"
  | "isFinished"
  | "getJobLogs"
  | "getCounts"
  | "getCountsPerPriority"
  | "getRanges"
  | "getDeduplicationJobId"
  | "getMetrics";

/** Methods beyond BullMQ's interface, for `moveQueue`. */
export interface MoveReads {
  /** When a job is due, in milliseconds since 1970. Undefined unless it is delayed. */
  getDueTime(jobId: string): Promise<number | undefined>;
  /** The lock duration of a job's latest attempt, and whether that attempt has stalled. */
  getLastClaim(jobId: string): Promise<{ leaseMs: number; hasStalled: boolean } | undefined>;
  /** The job that `keepLastIfActive` holds back behind this deduplication ID. */
  getFollower(deduplicationId: string): Promise<JobJson | undefined>;
  /** Whether the job exists, and was added without an ID. */
  hasGeneratedId(jobId: string): Promise<boolean>;
  /** The share of the queue's capacity that is in use, and the share that its average job takes. */
  getUsage(): Promise<{ usage: number; perJob: number }>;
  /** Whether all of these jobs would fit together. */
  hasSpaceFor(batches: AsyncIterable<readonly (NewJob & { readonly id: string })[]>): Promise<boolean>;
}

/** Redis keeps these states as lists with the newest job first, and BullMQ reverses them itself for ascending order. */
const listTypes: ReadonlySet<string> = new Set(["wait", "waiting", "active"]);

/** Builds the methods that read jobs, logs, counts and metrics. Their results have the shapes of Redis's replies. */
export function reading(connection: Connection): Pick<IQueueBackend, Methods> & MoveReads {
  const { send, plainName: name } = connection;

  async function read(jobId: string): Promise<{ job: JobJson; state: string } | undefined> {
    const { value, records } = await send("get", { job: String(jobId) });
    return value && { job: jobJsonOf(viewsOf(records)[0]!, value.state, connection), state: value.state };
  }

  /**
   * Reads a job for `waitUntilFinished`, which would turn a thrown error into an unhandled rejection. So an error is
   * returned instead. A timeout is retried, because `waitUntilFinished` has a timeout of its own.
   */
  function readOrError(jobId: string): Promise<Awaited<ReturnType<typeof read>> | Error> {
    return read(jobId).catch((error) =>
      error.code === "timeout" && !connection.isEnding ? readOrError(jobId) : error,
    );
  }

  async function getState(jobId: string): Promise<JobState | "unknown"> {
    const { value } = await send("get", { job: String(jobId), isBrief: true });
    if (value === undefined) return "unknown";
    return value.awaitsChildren ? "waiting-children" : stateOf(value.state, value.priority);
  }

  /** Counts all selections in one command, so that a job that changes its state is not counted twice. */
  async function count(wanted: readonly (Selection | undefined)[]): Promise<number[]> {
    const { value: counts } = await send("count", { selections: wanted.filter((one) => one !== undefined) });
    return wanted.map((selection) => (selection === undefined ? 0 : counts!.shift()!));
  }

  return {
    getState,
    getJobData: async (jobId) => (await read(jobId))?.job,

    async getDueTime(jobId) {
      const { value, records } = await send("get", { job: jobId });
      if (value?.state !== "delayed" || value.awaitsChildren) return undefined;
      const view = viewsOf(records)[0]!;
      const { at = view.record.dueAt } = view.state ?? {};
      const { timestamp, opts } = jobJsonOf(view, value.state, connection);
      // The leader counts a first delay from the job's arrival, which is a little later than BullMQ's timestamp.
      return Math.round(at === view.record.dueAt && opts.delay ? timestamp + Number(opts.delay) : at - value.skewMs);
    },

    async getLastClaim(jobId) {
      const { value, records } = await send("get", { job: jobId });
      if (value === undefined) return undefined;
      const view = viewsOf(records)[0]!;
      const { leaseMs, isStalled, claims } = extensionOf(view);
      return { leaseMs, hasStalled: isStalled || (claims === 0 && movedStallsOf(view) > 0) };
    },

    async getFollower(id) {
      const { value } = await send("dedupeHolder", { dedupeKey: id, isParked: true });
      return value === undefined ? undefined : (await read(value))?.job;
    },

    async hasGeneratedId(jobId) {
      const { value, records } = await send("get", { job: jobId });
      return value !== undefined && !viewsOf(records)[0]!.record.key;
    },

    async getUsage() {
      const { usage, ownUsage, maxJobs, counts } = (await send("status", {})).value!.status;
      const jobs = counts.waiting + counts.delayed + counts.running;
      return { usage, perJob: jobs === 0 ? 1 / maxJobs : ownUsage / jobs };
    },

    async hasSpaceFor(batches) {
      const { group } = (await connection.ready()).endpoint;
      let more = footprintOf([]);
      for await (const jobs of batches) {
        for (const job of jobs) {
          try {
            more = footprintOf([recordOf(job, job.id, group, connection.clock.now())], more);
          } catch (error) {
            // A job that this queue refuses takes no space.
            if (!(error instanceof HearsayError)) throw error;
          }
        }
        if (!(await send("status", { more })).value!.fits) return false;
      }
      return true;
    },

    async isJobInState(state, jobId) {
      if (!selections.has(state) && state !== "paused") throw new Error(`Unknown job state: ${state}`);
      return (await getState(jobId)) === (state === "wait" ? "waiting" : state);
    },

    async isFinished(jobId, withValue = false) {
      // Only `waitUntilFinished` asks for the value.
      const awaitedWork = withValue ? connection.queue?.endpoint.awaitedWork : undefined;
      awaitedWork?.beginWait(String(jobId));
      const found = await readOrError(jobId);
      let answer: [number, string] = [0, ""];
      if (found instanceof Error) answer = [-1, found.message];
      else if (found === undefined) answer = [-1, `Missing key for job ${name}:${jobId}. isFinished`];
      else if (found.state === "completed") answer = [1, found.job.returnvalue];
      else if (found.state === "failed") answer = [2, found.job.failedReason];
      if (answer[0] !== 0) awaitedWork?.endWait(String(jobId));
      return withValue ? answer : answer[0];
    },

    async getJobLogs(jobId, start, end, isAscending) {
      const { lines, total } = await readLog(send, String(jobId), rangeOf(start, end, !isAscending));
      return { logs: lines, count: total };
    },

    async getCounts(types, dueBefore) {
      const counts = await count(
        types.map((type) =>
          type === "delayed" && dueBefore !== undefined
            ? { ...selections.get(type)!, dueWithinMs: dueBefore - connection.clock.now() }
            : selections.get(type),
        ),
      );
      return types.includes("repeat") ? counts.with(types.indexOf("repeat"), await countSchedules(send)) : counts;
    },

    getCountsPerPriority: async (priorities) =>
      count(
        priorities.map((given) => {
          const priority = clampedInteger("priority", given, Number.MIN_SAFE_INTEGER);
          return { state: "waiting", priorities: [priority, priority] };
        }),
      ),

    getRanges: (types, start = 0, end = 1, isAscending = false) =>
      Promise.all(
        types.map(async (type) => {
          const selection = selections.get(type);
          const names =
            selection === undefined ? [] : await readNames(send, selection, rangeOf(start, end, !isAscending));
          return (isAscending && listTypes.has(type) ? names.reverse() : names) as [string];
        }),
      ),

    getDeduplicationJobId: async (id) => (await send("dedupeHolder", { dedupeKey: String(id) })).value ?? null,

    async getMetrics(state, start = 0, end = -1) {
      const { total, minuteAt, minuteTotal, minutes } = (await send("history", { state })).value!;
      return [[total, minuteAt, minuteTotal].map(String), sliced(minutes, start, end).map(String), minutes.length];
    },
  };
}
