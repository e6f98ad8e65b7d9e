/** Claims jobs for one `Worker`, and lets it sleep until the leader has another one. */
import type { JobJson, WorkerOptions } from "bullmq";
import { type Claims, type ClaimTerms, checkedKey, extensionOf, type Grant } from "../../durable/queue/internal.ts";
import type { Connection } from "./connection.ts";
import type { FailureWarnings, WatchedWorker } from "./failure-warnings.ts";
import { clampedInteger, durationOf, jobJsonOf, movedStallsOf } from "./translate.ts";

/** What the adapter needs of a `Worker`. */
export interface BullWorker extends WatchedWorker {
  readonly closing: Promise<void> | undefined;
  isPaused(): boolean;
  pause(isImmediate: boolean): Promise<void>;
  resume(): unknown;
  close(isForced?: boolean): Promise<void>;
}

/** BullMQ's reply to a fetch. `dueAt` says when to ask again, and is always 0 because the leader wakes the worker. */
export type NextJob = [job: JobJson | null, id: string | undefined, limitedMs: number, dueAt: 0];

/** BullMQ's token for a call that ignores locks. */
export const anyToken = "0";
/** A token and a worker's name are stored in the job's state, which must fit together with the largest job. */
const tokenMaxBytes = 512;
/**
 * BullMQ fetches again at once after an error or an interrupted wait. Without these pauses, that would starve the event
 * loop.
 */
const errorPauseMs = 1_000;
const interruptedPauseMs = 10;
/** The shortest wait of a running worker. Only code that calls `getNextJob` itself needs a reply after `drainDelay`. */
const pollMinMs = 120_000;

/** Converts the result of a claim. BullMQ fails a job that has a `deferredFailure`, instead of running it. */
export function nextJobOf({ job: view, isOverCrashLimit, limitedMs = 0 }: Grant, connection: Connection): NextJob {
  if (view === undefined) return [null, undefined, limitedMs, 0];
  const job = jobJsonOf(view, "running", connection);
  if (isOverCrashLimit) job.deferredFailure = "job stalled more than allowable limit";
  return [job, job.id, 0, 0];
}

/** The leader counts only the stalls in this queue. A moved job's earlier ones count towards the limit too. */
function withMovedStalls(grant: Grant, maxStalls: number, connection: Connection): Grant {
  const { job: view } = grant;
  if (view === undefined || movedStallsOf(view) === 0) return grant;
  const { claims, isStalled } = extensionOf(view);
  const { stalledCounter = 0, repeatJobKey } = jobJsonOf(view, "running", connection);
  const isOver = (claims === 1 || isStalled) && stalledCounter > maxStalls && !repeatJobKey;
  return isOver ? { ...grant, isOverCrashLimit: true } : grant;
}

/** Claims jobs for one connection, and waits for the leader's wake-up while there are none. */
export class Fetcher {
  readonly #connection: Connection;
  readonly #options: Partial<WorkerOptions>;
  readonly #worker: BullWorker | undefined;
  readonly #warnings: FailureWarnings;
  /**
   * The wake-up count when the last claim found no job. In any other case it is undefined, and no wake-up will come.
   */
  #emptyAt: number | undefined;
  #isInterrupted = false;
  readonly #errorPauses = new Set<() => void>();

  constructor(
    connection: Connection,
    options: Partial<WorkerOptions>,
    worker: BullWorker | undefined,
    warnings: FailureWarnings,
  ) {
    this.#connection = connection;
    this.#options = options;
    this.#worker = worker;
    this.#warnings = warnings;
    connection.onClose(() => this.#claims?.close(this));
  }

  /** Claims a job in a request of its own, instead of together with a result. It pauses before it throws an error. */
  async fetch(token: string): Promise<NextJob> {
    if (this.#connection.closing !== undefined) return nextJobOf({}, this.#connection);
    try {
      const queue = await this.#connection.queueForWorker(this.#wantsJobs);
      const grant = queue === undefined ? {} : await this.claim(queue.endpoint.worker.claims, token);
      return nextJobOf(grant, this.#connection);
    } catch (error) {
      if (this.#connection.closing === undefined) await this.#pauseAfterError();
      throw error;
    }
  }

  async claim(claims: Claims, token: string, followsFinish = false): Promise<Grant> {
    const terms = this.#termsOf(token, followsFinish);
    const claiming = claims.claim(this, terms, this.#wantsJobs);
    // A claim that overtakes the announcement of its worker is refused, and repeated after a backoff. On a stopped test
    // clock, that backoff would never end.
    this.#connection.lease.testClock?.skipBackoffs(claiming);
    const grant = withMovedStalls(await claiming, terms.maxCrashes, this.#connection);
    this.#emptyAt = grant.emptyAt;
    // Node.js prints a warning in the next tick, and the job may end the process before that.
    if (grant.job !== undefined && !grant.isOverCrashLimit && this.#warnings.starting(grant.job))
      await this.#connection.queue?.endpoint.group.schedule.runner.nextTurn();
    return grant;
  }

  /** Waits until a job may be available. @returns false if the timeout came first */
  async wait(timeoutMs: number): Promise<boolean> {
    const emptyAt = this.#emptyAt;
    const claims = this.#claims;
    // The leader wakes the worker for each job, so polling only costs CPU, and slows down a test that skips a day.
    const pollMs = this.#worker?.isRunning() ? Math.max(timeoutMs, pollMinMs) : timeoutMs;
    const limitMs = this.#connection.lease.testClock === undefined ? pollMs : Number.POSITIVE_INFINITY;
    if (claims !== undefined && this.#wantsJobs())
      return claims.changes.until(() => claims.wakeUps !== emptyAt || !this.#wantsJobs(), limitMs);
    await this.#connection.clock.sleep(this.#isInterrupted ? interruptedPauseMs : errorPauseMs);
    return false;
  }

  /** BullMQ interrupts a worker's waits when the worker pauses or closes, and ends the interruption when it resumes. */
  async setInterrupted(isInterrupted: boolean): Promise<void> {
    this.#isInterrupted = isInterrupted;
    // A closing worker calls this just before it sets `closing`, so that field is read one microtask later.
    await undefined;
    // The worker waits for its jobs before it closes its connection, so the deadline for their calls must start here.
    if (this.#worker === undefined ? isInterrupted : this.#worker.closing) this.#connection.deadline.begin();
    if (!this.#wantsJobs()) {
      this.#claims?.rest(this);
      this.#connection.interruptWorker();
      for (const end of this.#errorPauses) end();
    }
    this.#claims?.changes.notify();
  }

  /**
   * Closing the worker cuts this pause short. BullMQ's close waits for it, and would hang if a fake clock is stopped.
   */
  async #pauseAfterError(): Promise<void> {
    if (this.#worker?.closing) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#errorPauses.add(resolve);
    await Promise.race([promise, this.#connection.clock.sleep(errorPauseMs)]);
    this.#errorPauses.delete(resolve);
  }

  get #claims(): Claims | undefined {
    return this.#connection.queue?.endpoint.worker.claims;
  }

  /**
   * BullMQ never ends the interruption of a worker that resumes before its pause is complete. So `#isInterrupted` is
   * used only if the worker itself is not known.
   */
  readonly #wantsJobs = (): boolean => {
    const worker = this.#worker;
    if (this.#connection.isEnding && !this.#connection.isResumed) return false;
    return worker === undefined ? !this.#isInterrupted : !worker.closing && !worker.isPaused();
  };

  #termsOf(token: string, followsFinish: boolean): ClaimTerms {
    const { name, lockDuration = 30_000, limiter, maxStalledCount = 1 } = this.#options;
    return {
      token: checkedKey("the token", String(token), tokenMaxBytes),
      claimer: name ? checkedKey("the name of a worker", name, tokenMaxBytes) : "",
      leaseMs: token === anyToken ? 1 : durationOf("lockDuration", lockDuration, 1),
      followsFinish,
      at: this.#connection.clock.now(),
      rateLimit: limiter
        ? {
            max: clampedInteger("limiter.max", limiter.max),
            perMs: durationOf("limiter.duration", Math.abs(limiter.duration), 1),
          }
        : undefined,
      maxCrashes: clampedInteger("maxStalledCount", maxStalledCount),
    };
  }
}
