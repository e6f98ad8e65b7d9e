/** Claims jobs for one `Worker`, and lets it sleep until the leader has another one. */
import type { JobJson, WorkerOptions } from "bullmq";
import { deferred } from "../api/scheduling/waiting.js";
import { checkedKey } from "../queue/options.js";
import type { ClaimTerms } from "../queue/protocol/commands.js";
import type { Claims, Grant } from "../queue/worker/claims.js";
import type { Connection } from "./connection.js";
import { durationOf, integerOf, jobJsonOf } from "./translate.js";

/** What the adapter needs of a `Worker`. */
export interface BullWorker {
  readonly closing: Promise<void> | undefined;
  isPaused(): boolean;
  isRunning(): boolean;
  pause(isImmediate: boolean): Promise<void>;
  close(isForced?: boolean): Promise<void>;
}

/** The job, its ID, how long a rate limit lasts, and when to ask again. The leader wakes the worker, so that is 0. */
export type NextJob = [job: JobJson | null, id: string | undefined, limitedMs: number, dueAt: 0];

/** BullMQ's token for a call that ignores locks. */
export const anyToken = "0";
/** A token and a worker's name are stored in the job's state, which must fit beside the largest job. */
const tokenMaxBytes = 512;
/** BullMQ asks again at once after an error or an interrupted wait, which would starve the event loop. */
const errorPauseMs = 1_000;
const interruptedPauseMs = 10;
/** Only a caller of `getNextJob` needs its wait to end after `drainDelay`. */
const pollMinMs = 120_000;

/** A grant as BullMQ reads it. */
export function nextJobOf({ job: view, isOverCrashLimit, limitedMs = 0 }: Grant): NextJob {
  if (view === undefined) return [null, undefined, limitedMs, 0];
  const job = jobJsonOf(view, "running");
  if (isOverCrashLimit) job.deferredFailure = "job stalled more than allowable limit";
  return [job, job.id, 0, 0];
}

/** The claimer of one connection. */
export class Fetcher {
  readonly #connection: Connection;
  readonly #options: Partial<WorkerOptions>;
  readonly #worker: BullWorker | undefined;
  /** Of the last claim. The leader sends a wake-up only after one that has found no job. */
  #emptyAt: number | undefined;
  #isInterrupted = false;
  readonly #errorPauses = new Set<() => void>();

  constructor(connection: Connection, options: Partial<WorkerOptions>, worker: BullWorker | undefined) {
    this.#connection = connection;
    this.#options = options;
    this.#worker = worker;
    connection.onClose(() => this.#claims?.close(this));
  }

  /** A claim by itself, as opposed to one that accompanies a result. */
  async fetch(token: string): Promise<NextJob> {
    if (this.#connection.closing !== undefined) return nextJobOf({});
    try {
      const { endpoint } = await this.#connection.ready();
      return nextJobOf(await this.claim(endpoint.worker.claims, token));
    } catch (error) {
      if (this.#connection.closing === undefined) await this.#pauseAfterError();
      throw error;
    }
  }

  async claim(claims: Claims, token: string, followsFinish = false): Promise<Grant> {
    const claiming = claims.claim(this, this.#termsOf(token, followsFinish), this.#wantsJobs);
    // A claim can overtake the announcement of its worker. It is then refused, and repeated after a pause.
    this.#connection.lease.testClock?.skipBackoffs(claiming);
    const grant = await claiming;
    this.#emptyAt = grant.emptyAt;
    return grant;
  }

  /** @returns false if the time is over and no job has come */
  async wait(timeoutMs: number): Promise<boolean> {
    const emptyAt = this.#emptyAt;
    const claims = this.#claims;
    // The leader wakes the worker for each job. So its own polls only cost CPU, and make a test slow that skips a day.
    const pollMs = this.#worker?.isRunning() ? Math.max(timeoutMs, pollMinMs) : timeoutMs;
    const limitMs = this.#connection.lease.testClock === undefined ? pollMs : Number.POSITIVE_INFINITY;
    if (claims !== undefined && this.#wantsJobs())
      return claims.changes.until(() => claims.wakeUps !== emptyAt || !this.#wantsJobs(), limitMs);
    await this.#connection.clock.sleep(this.#isInterrupted ? interruptedPauseMs : errorPauseMs);
    return false;
  }

  /** A worker interrupts its waits while it pauses or closes. */
  async setInterrupted(isInterrupted: boolean): Promise<void> {
    this.#isInterrupted = isInterrupted;
    // A worker that closes calls this just before it sets its own `closing`.
    await undefined;
    // It then waits for its jobs before it closes its connection.
    if (this.#worker === undefined ? isInterrupted : this.#worker.closing) this.#connection.deadline.begin();
    if (!this.#wantsJobs()) {
      this.#claims?.rest(this);
      for (const end of this.#errorPauses) end();
    }
    this.#claims?.changes.notify();
  }

  /** A worker's close waits for this pause, which would never end on a clock that stands still. So a close ends it. */
  async #pauseAfterError(): Promise<void> {
    if (this.#worker?.closing) return;
    const { promise, resolve } = deferred();
    this.#errorPauses.add(resolve);
    await Promise.race([promise, this.#connection.clock.sleep(errorPauseMs)]);
    this.#errorPauses.delete(resolve);
  }

  get #claims(): Claims | undefined {
    return this.#connection.queue?.endpoint.worker.claims;
  }

  /** A worker that resumes before its pause is complete never ends the interruption, so its own state is better. */
  readonly #wantsJobs = (): boolean => {
    const worker = this.#worker;
    if (this.#connection.isEnding) return false;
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
            max: integerOf("limiter.max", limiter.max),
            perMs: durationOf("limiter.duration", Math.abs(limiter.duration), 1),
          }
        : undefined,
      maxCrashes: integerOf("maxStalledCount", maxStalledCount),
    };
  }
}
