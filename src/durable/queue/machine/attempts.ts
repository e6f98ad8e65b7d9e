/** Decides what follows an attempt that a worker has reported or has lost, and compares a worker's attempts with the stored ones. */
import { retryDelayMs } from "../../../peer/api/options/retry-backoff.ts";
import { lostResultPrefix } from "../model/job-ending.ts";
import {
  closedWorkerError,
  defaultAttempts,
  defaultBackoff,
  defaultMaxCrashes,
  durationMaxMs,
  idOf,
  type JobKey,
  type Outcome,
  type ResultRecord,
} from "../model/records.ts";
import { traceOf } from "../model/trace.ts";
import { truncate } from "../model/truncate.ts";
import { evictForFinished, fits, historyOf, runningReserve, textOf } from "./capacity.ts";
import type { HeldAttempt } from "./changes.ts";
import { bytesOfPart, type Job, lists } from "./job.ts";
import { whyViewTooLarge } from "./parts.ts";
import type { Stray } from "./queue-state.ts";
import type { Step } from "./step.ts";

/** Errors are cut to this length in a queue that has used up its reserve. */
const shortErrorCharacters = 64;
/**
 * During an outage every job fails, and errors and stacks would fill the queue just when it must buffer new jobs. So
 * they are stored only up to these shares of the capacity, and so are the times of finished attempts.
 */
const shares = { error: 0.75, trace: 0.25, times: 0.25 } as const;
const lostWorkerError = "its worker crashed or became unreachable";

interface Failure {
  readonly kind: "error" | "fatal" | "crash";
  readonly error: string;
  readonly stack?: string | undefined;
  /** The code and data of an `AnswerError`, as JSON. */
  readonly detail?: string | undefined;
}

/** Applies what a worker says about the end of an attempt. Workers repeat their results for each new session. */
export function takeResult(step: Step, worker: string, result: ResultRecord): void {
  if (result.outcome === "running") return;
  const job = step.queue.get(result);
  const isCurrent = job?.isRunning && job.detail === worker && job.version === result.version;
  if (!isCurrent) {
    dropStrays(step, (stray) => stray.worker === worker && isSameAttempt(stray, result));
    // The work is done, even if the leader had given the attempt up.
    if (result.outcome !== "completed" || job === undefined || isOver(job, result)) return;
    step.interrupt(job);
    complete(step, job, result, 0);
  } else if (result.outcome === "completed") complete(step, job, result, job.startedAt);
  else {
    job.endedVersion = job.version;
    if (result.outcome === "error" || result.outcome === "fatal") fail(step, job, { ...result, kind: result.outcome });
    else if (result.outcome === "crashed") fail(step, job, { kind: "crash", error: closedWorkerError });
    else if (result.outcome === "postponed") handBack(step, job, step.now + result.delayMs);
    else handBack(step, job);
  }
}

/** Whether nothing that a worker says about an attempt counts any more. */
export function isOver(job: Job, { version }: { readonly version: number }): boolean {
  return version <= job.endedVersion || job.state === "completed";
}

function isSameAttempt(one: JobKey & { version: number }, other: JobKey & { version: number }): boolean {
  return one.seq === other.seq && one.version === other.version && one.producer === other.producer;
}

/** @returns those that were dropped */
function dropStrays({ state, queue }: Step, isEnded: (stray: Stray) => boolean): Stray[] {
  const ended = state.strays.filter(isEnded);
  if (ended.length > 0) state.strays = state.strays.filter((stray) => !ended.includes(stray));
  for (const { group } of ended) if (group !== undefined) queue.groups.changed.add(group);
  return ended;
}

/** Makes the stored attempts of a worker agree with those that it says it runs. */
export function reconcile(step: Step, worker: string, held: readonly HeldAttempt[]): void {
  const { queue, state, outcome } = step;
  const versions = new Map(held.map((attempt) => [idOf(attempt), attempt.version]));
  const earlier = forget(step, worker);
  for (const job of queue.runningAt(worker)) if (versions.get(idOf(job)) !== job.version) handBack(step, job);
  for (const attempt of held) {
    const { producer, seq, version } = attempt;
    const job = queue.get(attempt);
    if (job?.isRunning && job.detail === worker && job.version === version) continue;
    const hasEnded = job === undefined || isOver(job, attempt);
    const { group } = job ?? earlier.find((one) => isSameAttempt(one, attempt)) ?? {};
    const stray = { producer, seq, version, worker, group };
    if (!hasEnded && (job.isPending || job.state === "failed") && version >= job.version && !queue.groups.holdBack(job))
      resume(step, job, worker, attempt);
    else if (attempt.isClaim) outcome.orders.push({ type: "revoke", id: 0, ...stray });
    else {
      state.strays.push(stray);
      if (hasEnded) outcome.orders.push({ type: "cancel", id: 0, ...stray });
    }
  }
}

/** Gives a job back to a worker that was taken for dead, and still runs it. The token of a claim is then unknown. */
export function resume(step: Step, job: Job, worker: string, attempt: Pick<HeldAttempt, "version" | "attempts">): void {
  const attempts = Math.max(job.attempts, attempt.attempts);
  step.start(job, worker, () => {
    if (job.hasEnded && !job.isClaimed) job.claimedAt = job.finishedAt = -1;
    job.version = Math.max(attempt.version, job.endedVersion + 1);
    job.attempts = attempts;
    job.startedAt = 0;
  });
}

/** Takes back the jobs of a worker that is gone. Only a crash costs them an attempt. */
export function dismiss(step: Step, worker: string, hasCrashed: boolean): void {
  forget(step, worker);
  step.state.workers = step.state.workers.filter(({ name }) => name !== worker);
  for (const job of step.queue.runningAt(worker))
    if (hasCrashed) fail(step, job, { kind: "crash", error: lostWorkerError });
    else handBack(step, job);
}

/** @returns the worker's strays */
function forget(step: Step, worker: string): Stray[] {
  step.state.detached = step.state.detached.filter((name) => name !== worker);
  return dropStrays(step, (stray) => stray.worker === worker);
}

/** Ends an attempt that does not count. Without a new due time, the job keeps its place. */
function handBack(step: Step, job: Job, at?: number): void {
  const change = (): void => {
    job.attempts--;
    if (job.isClaimed && at === undefined) job.claims = Math.max(0, job.claims - 1);
  };
  step.requeue(job, { at, change });
}

/** Makes a job wait again after its claim was lost. Its worker decides about retries, so this is a crash, but no attempt. */
export function stall(step: Step, job: Job): void {
  const change = (): void => {
    job.attempts--;
    job.crashes++;
    job.isStalled = true;
  };
  step.requeue(job, { at: step.now, place: "first", change });
  step.emit({ type: "stalled" }, job);
  step.outcome.stalled.push(job.name);
}

/** Fails a waiting job that must not start. */
export function reject(step: Step, job: Job, error: string): void {
  forgetFailure(step, job);
  const retain = (): void => {
    job.detail = error;
  };
  step.finish(job, { type: "failed", retain, data: error, outcome: { outcome: "fatal", error } });
}

/** Shortens an error if the queue is full. A failure must always be stored, and could multiply the queue's size. */
export function storable(step: Step, error: string): string {
  const isShort = error.length <= shortErrorCharacters;
  return isShort || fits(step, textOf(error.length), runningReserve) ? error : truncate(error, shortErrorCharacters);
}

/** The values that delete a job's last failure. BullMQ keeps the stacks of all attempts, so its jobs keep them too. */
export function failureDeletions(job: Job): { name: "error" | "trace"; value: string }[] {
  const names = job.isOfBullmq ? (["error"] as const) : (["error", "trace"] as const);
  return names.filter((name) => job.values?.[name] !== undefined).map((name) => ({ name, value: "" }));
}

/** Deletes the last failure of a job that is retried or has finished. */
export function forgetFailure(step: Step, job: Job): void {
  if (job.values !== undefined) for (const { name } of failureDeletions(job)) step.annotate(job, name, "");
}

function fail(step: Step, job: Job, failure: Failure): void {
  const isCrash = failure.kind === "crash";
  if (isCrash && job.isClaimed) {
    stall(step, job);
    return;
  }
  const { now, outcome, context } = step;
  const { attempts = defaultAttempts, maxCrashes = defaultMaxCrashes, backoff = defaultBackoff } = job.options;
  const crashes = job.crashes + Number(isCrash);
  const isLast = failure.kind === "fatal" || job.attempts >= attempts || (isCrash && crashes >= maxCrashes);
  const error = storable(step, failure.error);
  // A failed job has its error in its state, so the attribute would only repeat it.
  noteValue(step, job, "error", [isLast ? "" : failure.error, shares.error]);
  // Callers of `waitFor` act on the detail, so it may use the reserve of running jobs.
  const { stack, detail } = failure;
  noteValue(step, job, "trace", [traceOf(stack, detail), shares.trace], [traceOf(undefined, detail), runningReserve]);
  // The worker reports all other failures, because only it has the error with its stack.
  if (isCrash) outcome.crashes.push({ jobId: idOf(job), attempt: job.attempts, crashes, isLast, error: failure.error });
  if (isLast) {
    const time = timer(step, job, isCrash ? 0 : job.startedAt);
    const retain = (): void => {
      job.crashes = crashes;
      job.detail = error;
      time();
    };
    step.finish(job, { type: "failed", retain, data: failure.error, outcome: { outcome: "fatal", error, detail } });
    if (job.list === lists.failedRun) evictForFinished(step, job);
    return;
  }
  const random = { below: (bound: number): number => Math.floor(context.random() * bound) };
  const at = now + Math.min(retryDelayMs(backoff, job.attempts, random), durationMaxMs);
  const change = (): void => {
    job.crashes = crashes;
  };
  step.requeue(job, { at, change });
  outcome.retried++;
}

/** Stores the first choice that fits into its share. If none does, the old value is deleted, since it is outdated. */
function noteValue(step: Step, job: Job, name: "error" | "trace", ...choices: (readonly [string, number])[]): void {
  const [value = ""] =
    choices.find(([value, share]) => {
      const growth = bytesOfPart(value) - bytesOfPart(job.values?.[name]);
      if (growth <= 0) return true;
      return fits(step, textOf(growth), share) && !whyViewTooLarge(job, [{ name, value }], step.limits.jobMaxBytes);
    }) ?? [];
  step.annotate(job, name, value);
}

/** @returns a function that gives a finishing job the times of its attempt, if they are known and the queue has space */
function timer(step: Step, job: Job, startedAt: number): () => void {
  const isTimed = startedAt > 0 && fits(step, historyOf(step.queue), shares.times);
  return () => {
    if (!isTimed) return;
    job.claimedAt = Math.max(0, startedAt - step.state.skewMs);
    job.finishedAt = Math.max(0, step.now - step.state.skewMs);
  };
}

function complete(step: Step, job: Job, result: Extract<Outcome, { outcome: "completed" }>, startedAt: number): void {
  const { value, detail } = result;
  const isKept = step.queue.entries.settings.keepCompleted !== undefined || job.keepResultMs !== undefined;
  if (!isKept) {
    step.finish(job, { type: "completed", retain: undefined, data: value, outcome: result, lostResult: detail });
    return;
  }
  forgetFailure(step, job);
  // Readers get only as much of a job as fits into a message, and the result matters more than the last progress.
  if (job.values?.progress && whyViewTooLarge(job, [{ name: "result", value }], step.limits.jobMaxBytes))
    step.annotate(job, "progress", "");
  step.annotate(job, "result", value);
  if (detail !== undefined) step.annotate(job, "error", storable(step, lostResultPrefix + detail));
  const time = timer(step, job, startedAt);
  const retain = (): void => {
    job.endedVersion = job.version = Math.max(job.version, (result as ResultRecord).version);
    time();
  };
  step.finish(job, { type: "completed", retain, data: value, outcome: result, lostResult: detail });
  evictForFinished(step, job);
}
