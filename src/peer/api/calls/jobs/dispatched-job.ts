/** A job at its dispatcher: it waits in a queue, runs at a worker, or pauses after an error. */

import type { PeerId } from "../../../../protocol/core/model/identity.ts";
import { backoffMs } from "../../../../protocol/core/timing/backoff.ts";
import { HearsayError } from "../../errors.ts";
import { type Note, writeNote } from "../../messages/message-note.ts";
import type { Bytes } from "../../messages/payload.ts";
import { type Backoff, retryDelayMs } from "../../options/retry-backoff.ts";
import type { Answer, NoReplyReason } from "../../outbound/unicast.ts";
import { Call, type CallRequest, type CallSources, errorOf } from "../call.ts";
import { contentOf } from "../control.ts";
import type { Provider } from "../providers.ts";
import { jobAnswerOf } from "./job-answer.ts";
import type { JobQueue } from "./job-queue.ts";
import type { WaitingJob } from "./waiting-jobs.ts";

/** The pauses before a job is tried again after an error of its handler. */
export const defaultBackoff: Backoff = { initialMs: 100, maxMs: 5_000 };
/**
 * A job is suspected of crashing its workers, and is isolated, after this many of them have died. A single death is too
 * common to justify that, because isolation is slow.
 */
const deathsBeforeIsolation = 2;
const noWorkers: readonly Provider[] = [];

/** The validated arguments of `dispatch`. */
export interface DispatchArguments extends CallRequest {
  readonly attempts: number;
  readonly backoff: Backoff;
  /** The size of the payload and headers, which counts toward `jobsMaxBytes`. */
  readonly bytes: number;
}

/** The queues of one topic. */
export interface JobQueues {
  readonly ordinary: JobQueue;
  /** For jobs that may crash their workers. Each runs alone on its peer. */
  readonly isolated: JobQueue;
  /** Adds a job to the totals of unfinished jobs (1), or removes it (-1). */
  count(step: 1 | -1, bytes: number): void;
}

/**
 * One job, from `dispatch` until its promise settles. It is queued, in flight at a worker, backing off after an error,
 * or recovering the result of an earlier attempt. No new attempt starts while a result is being recovered, and the
 * first result wins.
 *
 * A dispatcher cannot tell which job has crashed a worker. So a job is *isolated* after {@link deathsBeforeIsolation}
 * deaths, or on its last attempt after one, and a death fails it only if it was isolated or has `attempts: 1`. It can
 * therefore start more than `attempts` times. A peer runs one isolated job at a time, which with `attempts: 2` slows
 * down every job from a worker that has died.
 *
 * Specification: docs/internals/protocol/calls.md, "Late results".
 */
export class DispatchedJob extends Call<Answer> implements WaitingJob {
  place = -1;
  failedAt: readonly Provider[] = noWorkers;
  declare protected readonly request: DispatchArguments;
  readonly #queues: JobQueues;
  /** The queue in which the job is waiting, or from which it was last sent. */
  #queue: JobQueue;
  /** The number of attempts that a worker may have started. */
  #attempts = 0;
  /** Attempts that don't count toward the limit, because another job may have crashed the worker. */
  #excused = 0;
  /** Attempts that ended in a crash that another job may have caused. Excused once a worker survives this job. */
  #sharedDeaths = 0;
  /** The workers that were declared dead while this job was in flight there. */
  #lostAt = noWorkers;
  /** Tokens of the pending requests for the results of earlier attempts, by worker. */
  #resultRequests: Map<Provider, number> | undefined;
  /** Set when no attempt is left. */
  #lastError: HearsayError | undefined;
  #stopBackoff: (() => void) | undefined;
  #stopExpiry: (() => void) | undefined;

  constructor(request: DispatchArguments, sources: CallSources, queues: JobQueues) {
    super(request, sources);
    this.#queues = queues;
    this.#queue = queues.ordinary;
    queues.count(1, request.bytes);
    this.begin();
    const { expiresAt } = request.note;
    if (expiresAt !== undefined) {
      this.#stopExpiry = sources.schedule.after(expiresAt - sources.schedule.clockMs(), () => {
        this.#stopExpiry = undefined;
        this.#advance();
      });
    }
    this.#advance();
  }

  get number(): number {
    return this.request.note.call;
  }

  get isLastAttempt(): boolean {
    return this.#attempts - this.#excused >= this.request.attempts - 1;
  }

  override awaits(id: PeerId): boolean {
    return super.awaits(id) || [...(this.#resultRequests?.keys() ?? [])].some(({ peer }) => peer.id === id);
  }

  sendTo(worker: Provider): void {
    const { topic, payload, note } = this.request;
    const state = this.#queue.isIsolated ? "isolated" : "credited";
    this.#leaveQueue();
    this.send(worker, { topic, payload, note: writeNote({ ...note, attempt: this.#attempts + 1, state }) }, "job");
  }

  answered(payload: Bytes, note: Note | undefined): void {
    const worker = this.#release();
    this.#queue.handled(worker, "succeeded");
    this.succeed(jobAnswerOf(worker.peer, payload, note));
  }

  missing(reason: NoReplyReason, message: string, note: Note | undefined): void {
    if (reason === "no-handler" || reason === "busy") {
      this.#release();
      this.#advance();
      return;
    }
    const isDone = note?.state === "done";
    const worker = this.#release();
    const { topic, attempts } = this.request;
    const { schedule } = this.sources;
    const error = errorOf(reason, message, topic, worker.peer, note);
    this.#attempts++;
    this.sources.providers.unanswered(worker.peer, reason);
    if (isDone || reason === "closed") {
      this.fail(error);
      return;
    }
    if (reason === "dead") this.#onWorkerDied(worker);
    else if (reason === "failed") this.#onHandlerError(worker);
    if (this.#attempts - this.#excused >= attempts || reason === "expired") this.#lastError = error;
    if (reason !== "failed") {
      this.#advance();
      return;
    }
    schedule.soon(() => {
      if (this.isSettled) return;
      // A failure without a note comes from the worker's core, and not from the handler: the job ran, but its result
      // could not be delivered, for example because this process was paused. Fetch it instead of running the job again.
      if (note === undefined) this.#recoverResult(worker);
      else if (this.#lastError !== undefined) this.#advance();
      else this.#backOff();
    });
  }

  /** Asks a worker that was wrongly declared dead for this job's result, if the job was in flight there. */
  workerReturned(worker: Provider): void {
    const { id, epoch } = worker.peer;
    const hadIt = this.#lostAt.some(({ peer }) => peer.id === id && peer.epoch === epoch);
    if (hadIt && !this.awaits(id)) this.#recoverResult(worker);
  }

  override fail(error: unknown): void {
    const { topic, signal } = this.request;
    if (!this.isSettled && !signal?.aborted) this.sources.counts.of(topic).failedJobs++;
    super.fail(error);
  }

  protected override succeed(result: Answer): void {
    this.sources.counts.of(this.request.topic).completedJobs++;
    super.succeed(result);
  }

  protected ended(worker: Provider | undefined): void {
    const { schedule, unicast, providers } = this.sources;
    if (worker !== undefined) this.#queue.released(worker);
    this.#leaveQueue();
    this.#stopExpiry?.();
    this.#queues.count(-1, this.request.bytes);
    for (const [{ peer }, token] of this.#resultRequests ?? []) {
      schedule.soon(() => {
        unicast.forget(token);
        providers.cancel(peer, { call: this.number });
      });
    }
  }

  #onWorkerDied(worker: Provider): void {
    const { attempts } = this.request;
    this.#lostAt = [...this.#lostAt, worker];
    if (this.#queue.isIsolated || attempts === 1) return;
    // Another job may have caused this crash, so it must not use up the last attempt. Only a death in isolation can.
    if (this.#attempts - this.#excused >= attempts) this.#excused++;
    else this.#sharedDeaths++;
  }

  /**
   * The handler threw, but its process survived. So this job did not cause the earlier deaths, and they are excused.
   */
  #onHandlerError(worker: Provider): void {
    this.#queue.handled(worker, "failed");
    if (!this.failedAt.includes(worker)) this.failedAt = [...this.failedAt, worker];
    this.#excused += this.#sharedDeaths;
    this.#sharedDeaths = 0;
  }

  /** Asks a worker for an earlier attempt's result. No new attempt starts meanwhile, and the first result wins. */
  #recoverResult(worker: Provider): void {
    const { unicast, schedule } = this.sources;
    this.#resultRequests ??= new Map();
    const resultRequests = this.#resultRequests;
    const ended = (outcome: () => void): void =>
      schedule.soon(() => {
        resultRequests.delete(worker);
        if (!this.isSettled) outcome();
      });
    this.#leaveQueue();
    const content = contentOf({ type: "result", call: this.number });
    const token = unicast.question(worker.peer.id, "none", content, Number.POSITIVE_INFINITY, {
      isForApplication: true,
      answered: (payload, note) =>
        ended(() => {
          const other = this.provider;
          this.succeed(jobAnswerOf(worker.peer, payload, note));
          if (other !== undefined) this.cancelAt(other);
        }),
      missing: (reason, message, note) => {
        this.sources.providers.unanswered(worker.peer, reason);
        ended(() => {
          if (note?.state === "done") this.fail(errorOf(reason, message, this.request.topic, worker.peer, note));
          else this.#advance();
        });
      },
    });
    resultRequests.set(worker, token);
  }

  #release(): Provider {
    const worker = this.provider!;
    this.provider = undefined;
    this.#queue.released(worker);
    return worker;
  }

  #backOff(): void {
    this.#leaveQueue();
    const { backoff } = this.request;
    // Programs that don't set the option may rely on the documented delays, so they get no jitter.
    const pauseMs =
      backoff === defaultBackoff
        ? backoffMs(this.#attempts - 1, backoff.initialMs, backoff.maxMs)
        : retryDelayMs(backoff, this.#attempts, this.sources.random);
    this.#stopBackoff = this.sources.schedule.after(pauseMs, () => this.#advance());
  }

  /**
   * Queues the job for its next attempt, or fails it. Does nothing while an earlier attempt may still yield a result.
   */
  #advance(): void {
    const { topic, note } = this.request;
    if (this.provider !== undefined || this.#resultRequests?.size) return;
    this.#leaveQueue();
    if (this.#lastError !== undefined) this.fail(this.#lastError);
    else if (note.expiresAt !== undefined && this.#stopExpiry === undefined) {
      this.fail(new HearsayError("expired", `the job on ${JSON.stringify(topic)} has expired in the queue`));
    } else {
      const deaths = this.#lostAt.length;
      const isIsolated = deaths >= deathsBeforeIsolation || (deaths > 0 && this.isLastAttempt);
      this.#queue = isIsolated ? this.#queues.isolated : this.#queues.ordinary;
      this.#queue.add(this);
    }
  }

  #leaveQueue(): void {
    this.#stopBackoff?.();
    if (this.place >= 0) this.#queue.remove(this);
  }
}
