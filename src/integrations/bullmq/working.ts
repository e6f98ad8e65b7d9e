/** The methods with which a BullMQ worker fetches jobs, renews their locks, and moves them to their next state. */

import type { IQueueBackend, KeepJobs, WorkerOptions } from "bullmq";
import {
  type AttributeValues,
  type Destination,
  type Endpoint,
  idOf,
  truncate,
  warnOfLossyResult,
} from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Connection } from "./connection.ts";
import { connectionClosedError, mustSucceed } from "./errors.ts";
import { type Failure, FailureWarnings } from "./failure-warnings.ts";
import { anyToken, type BullWorker, Fetcher, type NextJob, nextJobOf } from "./fetcher.ts";
import { addressesOf } from "./flow-keys.ts";
import { clampedInteger, durationOf } from "./translate.ts";

type Methods =
  | "moveToActive"
  | "waitForJob"
  | "disconnectBlocking"
  | "reconnectBlocking"
  | "moveToCompleted"
  | "moveToFailed"
  | "moveToDelayed"
  | "moveToWaitingChildren"
  | "retryJob"
  | "moveJobFromActiveToWait"
  | "extendLock"
  | "extendLocks"
  | "moveStalledJobsToWait";
type Finished = Extract<Destination, { to: "completed" | "failed" }>;
type Removal = boolean | number | KeepJobs | undefined;

interface Move {
  /** BullMQ's name for the move, which errors quote. */
  readonly operation: string;
  readonly destination: Destination;
  readonly result?: string | undefined;
  readonly failure?: Failure | undefined;
  readonly fetchesNext?: boolean | undefined;
}

/** BullMQ's default for the jobs that one completion deletes because of their age. */
const expiredMax = 1_000;
const cutTraces = "[earlier stack traces were dropped, because they are too long]";

/** The object for which BullMQ has called the factory, if it is a worker. A wrapper of the factory may hide it. */
export function asWorker(owner: unknown): BullWorker | undefined {
  return typeof Object(owner).getNextJob === "function" ? (owner as BullWorker) : undefined;
}

function keepOf(removal: Removal): Finished["keep"] {
  if (removal === true) return { count: 0 };
  const {
    count = -1,
    age,
    limit = expiredMax,
  }: { count?: number; age?: number; limit?: number } = typeof removal === "number"
    ? { count: removal }
    : removal || {};
  const kept = count === null || count < 0 ? {} : { count: clampedInteger("count", count) };
  return age === undefined || age === null
    ? kept
    : { ...kept, ageMs: durationOf("age", age * 1_000), expiredMax: clampedInteger("limit", limit) };
}

/** A failure must always be stored, so a huge message is cut, and so are the stack traces. */
function failureAttributes({ failedReason, stacktrace }: Failure, jobMaxBytes: number): AttributeValues {
  // Both together stay below the limit even with three bytes per character.
  const charactersMax = Math.floor(jobMaxBytes / 8);
  const trace = stacktrace === undefined ? undefined : shortenedTraces(stacktrace, charactersMax);
  return { error: truncate(String(failedReason ?? ""), charactersMax), trace };
}

/** Shortens a JSON array of stack traces. The latest ones stay, behind an entry that says that others are missing. */
function shortenedTraces(json: string, charactersMax: number): string {
  if (json.length <= charactersMax) return json;
  // JSON takes up to six characters for one, so the latest trace always fits.
  const traces = (JSON.parse(json) as unknown[]).map((one) => truncate(String(one), Math.floor(charactersMax / 8)));
  let text = JSON.stringify(traces);
  for (let first = 1; text.length > charactersMax; first++) text = JSON.stringify([cutTraces, ...traces.slice(first)]);
  return text;
}

/**
 * BullMQ fails a job with the error of its completion. This name keeps it from retrying, which would repeat the work
 * and return as much again.
 */
function resultTooLargeError(cause: Error): HearsayError {
  const message = `the job has run, but its result is too large to store: ${cause.message}. Store it elsewhere and return a reference, or raise maxPayloadBytes`;
  return Object.assign(new HearsayError("too-large", message, { cause }), { name: "UnrecoverableError" });
}

/** Builds the methods of a worker. BullMQ's lock on a job is a claim of the queue, with the same token. */
export function working(
  connection: Connection,
  options: Partial<WorkerOptions>,
  worker: BullWorker | undefined,
  onError: (error: Error) => void,
): Pick<IQueueBackend, Methods> {
  const warnings = new FailureWarnings(connection, worker);
  const fetcher = new Fetcher(connection, options, worker, warnings);

  /**
   * The errors of moves that were given up during a close, by token and job. A replica may still apply such a move, so
   * a second move of the same job is rejected with the same error.
   */
  const unanswered = new Map<string, unknown>();

  /** @returns undefined if the job stays, because it has no children to wait for */
  async function move(jobId: string, token: string, how: Move): Promise<NextJob | [] | undefined> {
    const claim = `${token} ${jobId}`;
    if (unanswered.has(claim)) throw unanswered.get(claim);
    try {
      return await connection.use(({ endpoint }) => finish(endpoint, String(jobId), token, how));
    } catch (error) {
      if (!(error instanceof HearsayError && error.code === "timeout")) throw error;
      unanswered.set(claim, error);
      // A closing worker swallows the thrown error, so it is also emitted.
      onError(new HearsayError("storage", `the job ${JSON.stringify(jobId)} may run again, because ${error.message}`));
      throw error;
    }
  }

  async function finish(endpoint: Endpoint, jobId: string, token: string, how: Move): ReturnType<typeof move> {
    const { operation, destination, result, failure, fetchesNext } = how;
    const { claims } = endpoint.worker;
    const attributes = failure === undefined ? { result } : failureAttributes(failure, endpoint.group.jobMaxBytes);
    const retried = failure !== undefined && destination.to === "waiting" ? claims.jobOf(jobId, token) : undefined;
    if ("keep" in destination) endpoint.awaitedWork.endWait(jobId);
    // The result and the next claim travel in one request.
    const [finished, claimed] = await Promise.allSettled([
      claims.finish(jobId, token === anyToken ? undefined : String(token), destination, attributes),
      fetchesNext ? fetcher.claim(claims, token, true) : undefined,
    ]);
    // A failed claim must not fail the finished job. The worker's next claim gets the same error.
    const grant = claimed.status === "fulfilled" ? claimed.value : undefined;
    const hasFailed = finished.status === "rejected" || finished.value !== undefined;
    if (hasFailed && grant?.job !== undefined) claims.handBack(idOf(grant.job.record));
    if (finished.status === "rejected") {
      const isTooLarge = result !== undefined && finished.reason?.code === "too-large";
      throw isTooLarge ? resultTooLargeError(finished.reason) : finished.reason;
    }
    if (finished.value === "no-children") return undefined;
    mustSucceed(finished.value, jobId, operation);
    if (retried !== undefined) warnings.retrying(retried, failure!);
    return grant?.job === undefined && !grant?.limitedMs ? [] : nextJobOf(grant, connection);
  }

  function finished(to: Finished["to"], removal: Removal, attempts?: number): Finished {
    const minutes = options.metrics?.maxDataPoints;
    return {
      to,
      at: connection.clock.now(),
      keep: keepOf(removal),
      attempts,
      historyMinutes: minutes ? clampedInteger("maxDataPoints", minutes) : undefined,
    };
  }

  async function extendLock(jobId: string, token: string, duration: number): Promise<number> {
    const { refusal } = await connection.sendForJob("renew", {
      job: String(jobId),
      token: String(token),
      leaseMs: durationOf("duration", duration),
    });
    return Number(refusal === undefined);
  }

  /**
   * Whether a test store can skip the check for stalled jobs, which runs thousands of times in a skipped day. All its
   * claims belong to this process, so no job can stall if there are none. The clock is still read, because the test may
   * have set it.
   */
  function isIdleInTest(): boolean {
    if (connection.lease.testClock === undefined) return false;
    connection.clock.now();
    return connection.queue?.endpoint.worker.claims.size === 0;
  }

  return {
    moveToActive: (token) => fetcher.fetch(token),
    waitForJob: async (seconds) => ((await fetcher.wait(1_000 * seconds)) ? { member: "0", score: 0 } : null),
    disconnectBlocking: () => fetcher.setInterrupted(true),
    reconnectBlocking: () => fetcher.setInterrupted(false),

    async moveToCompleted({ id }, value, removal, token, fetchesNext) {
      const destination = finished("completed", removal ?? options.removeOnComplete);
      const text = JSON.stringify(value);
      const group = connection.queue?.endpoint.group;
      if (group !== undefined) warnOfLossyResult(group, value, text);
      const result = await move(id!, token, { operation: "moveToFinished", destination, result: text, fetchesNext });
      return { result, finishedOn: destination.at };
    },

    async moveToFailed({ id, opts, data }, failedReason, removal, token, fetchesNext, fields) {
      const destination = finished("failed", removal ?? options.removeOnFail, opts.attempts);
      const result = await move(id!, token, {
        operation: "moveToFinished",
        destination,
        failure: { ...fields, failedReason },
        fetchesNext,
      });
      warnings.failed(id!, data, { ...fields, failedReason });
      return { result, finishedOn: destination.at };
    },

    async moveToDelayed(jobId, _now, delay, token = anyToken, { skipAttempt, fieldsToUpdate, fetchNext } = {}) {
      const destination = {
        to: "waiting",
        delayMs: durationOf("delay", delay),
        staysDelayed: true,
        isFirst: false,
        usesAttempt: !skipAttempt,
      } as const;
      return move(jobId, token, {
        operation: "moveToDelayed",
        destination,
        failure: fieldsToUpdate,
        fetchesNext: fetchNext,
      });
    },

    async moveToWaitingChildren(jobId, token, { child } = {}) {
      const destination = { to: "children", child: child && addressesOf(child.queue, child.id, connection) } as const;
      return (await move(jobId, token, { operation: "moveToWaitingChildren", destination })) !== undefined;
    },

    async retryJob(jobId, lifo, token = anyToken, { fieldsToUpdate } = {}) {
      const destination = { to: "waiting", delayMs: 0, isFirst: Boolean(lifo), usesAttempt: true } as const;
      await move(jobId, token, { operation: "retryJob", destination, failure: fieldsToUpdate });
    },

    async moveJobFromActiveToWait(jobId, token = anyToken) {
      const destination = { to: "waiting", delayMs: 0, isFirst: true, usesAttempt: false } as const;
      const [, { value }] = await Promise.all([
        move(jobId, token, { operation: "moveJobFromActiveToWait", destination }),
        connection.sendForJob("settings", {}),
      ]);
      return value!.window?.leftMs ?? 0;
    },

    extendLock,

    async extendLocks(jobIds, tokens, duration) {
      const extended = await Promise.all(jobIds.map((jobId, index) => extendLock(jobId, tokens[index]!, duration)));
      return jobIds.filter((_, index) => extended[index] === 0);
    },

    async moveStalledJobsToWait() {
      if (isIdleInTest()) return [];
      try {
        return (await connection.sendInBackground("reclaim", {})).value!;
      } catch (error) {
        throw connection.isEnding ? connectionClosedError() : error;
      }
    },
  };
}
