/**
 * What a single server does with one job ID. A history does not show when a job stalled, or when a claim has ended its
 * delay, so those steps may happen before any call, once their time can have come.
 */
import { hadOutage } from "../common/checks/conditions.ts";
import type { History } from "../common/history.ts";
import type { Step } from "../common/plan.ts";
import type { Model } from "./linearize.ts";
import { type JobView, type Operation, operationsOf, type Run } from "./operations.ts";
import type { BullPlan } from "./plan.ts";

/** The replicas' clocks count whole milliseconds. */
const roundingMs = 2;
/** The longest time that a write stays unsynced: the delay of a background sync, plus two syncs on the slowest disk. */
const unsyncedMs = 50 + 2 * 31;

/** A rule that the model can drop. If that explains a history, it is the rule that was broken. */
export type Rule = "delays" | "leases" | "tokens";

interface Lease {
  readonly token: string;
  /** The number of the worker's process. */
  readonly worker: number;
  readonly claimedAtMs: number;
  /** The earliest time at which it can expire. */
  readonly endAtMs: number;
}

interface Job {
  readonly label: string;
  readonly attemptsMade: number;
  /** A `waiting` job may also be locked by a claim whose reply was lost, which no history shows. */
  readonly state: "delayed" | "waiting" | "active" | "completed" | "failed";
  /** While it is delayed: the earliest time at which it can be due. */
  readonly dueAtMs?: number;
  /** While it is active. */
  readonly lease?: Lease;
  /** The leases of workers that were declared dead. Each is valid again if its worker returns while the job waits. */
  readonly suspended?: readonly Lease[];
  readonly result?: string | undefined;
}

/** Null if no job has the ID. */
type State = Job | null;

/** The model of one job ID. */
export class JobModel implements Model<State> {
  readonly initial: State;
  readonly #history: History;
  readonly #leaseMs: number;
  readonly #claims: readonly Operation[];
  readonly #dropped: Rule | undefined;

  /** @param run - set if the ID is that of a scheduler's run, which no `add` creates */
  constructor(history: History, run: Run | undefined, dropped?: Rule) {
    this.initial = run ? { label: run.scheduler, attemptsMade: 0, state: "delayed", dueAtMs: run.dueAtMs } : null;
    this.#history = history;
    this.#leaseMs = (history.plan as BullPlan).bullmq.worker.lockDuration;
    this.#dropped = dropped;
    this.#claims = operationsOf(history).filter(({ kind }) => kind === "claim");
  }

  next(state: State, operation: Operation, latestMs: number): State[] {
    if (state === null) return this.#withoutJob(operation);
    return this.#byItself(state, latestMs).flatMap((job) => this.#withJob(job, operation));
  }

  /** All states that a job can have reached by this time without a recorded call. */
  #byItself(job: Job, latestMs: number): Job[] {
    const { label, attemptsMade, state, dueAtMs, lease, suspended = [] } = job;
    const plain = { label, attemptsMade };
    if (state === "delayed" && (this.#mayBeAskedFor(dueAtMs!, latestMs) || this.#dropped === "delays"))
      return [job, { ...plain, state: "waiting" }];
    const isLost = state === "active" && this.#mayBeTakenForDead(lease!, latestMs);
    const isExpired = state === "active" && (latestMs + roundingMs >= lease!.endAtMs || this.#dropped === "leases");
    if (state !== "waiting" && !isLost && !isExpired) return [job];
    const leases = isLost ? [...suspended, lease!] : suspended;
    const resumed = leases.map(
      (one): Job => ({ ...plain, state: "active", lease: one, suspended: leases.filter((other) => other !== one) }),
    );
    return [...(state === "active" ? [job] : []), { ...plain, state: "waiting", suspended: leases }, ...resumed];
  }

  /** A due job stays delayed until a worker asks for any job. A claim without an answer may take effect at any later time. */
  #mayBeAskedFor(dueAtMs: number, latestMs: number): boolean {
    const isOpen = ({ called, settled, answer }: Operation): boolean =>
      called.at <= latestMs && (answer === undefined || settled!.at + roundingMs >= dueAtMs);
    return latestMs + roundingMs >= dueAtMs && this.#claims.some(isOpen);
  }

  /** With one copy, a power failure may undo a success that was not synced yet, and the claim before it. */
  #mayBeUnsynced({ called, settled }: Operation): boolean {
    const { plan } = this.#history;
    const endMs = (settled ?? this.#history.last).at + unsyncedMs;
    const isPowerLoss = (step: Step): boolean =>
      "disk" in step && step.disk === "power-loss" && called.at <= step.atMs + unsyncedMs && step.atMs <= endMs;
    return plan.queue!.copies === 1 && plan.steps.some((step) => isPowerLoss(step) && plan.slots[step.slot]!.store);
  }

  #mayBeTakenForDead({ worker, claimedAtMs }: Lease, latestMs: number): boolean {
    const { ending } = this.#history.processes[worker - 1]!;
    return (ending !== undefined && ending.at <= latestMs) || hadOutage(this.#history, claimedAtMs, latestMs);
  }

  #withoutJob({ kind, label, delayMs, called, answer }: Operation): State[] {
    if (kind === "add") {
      const job = { label: label!, attemptsMade: 0 };
      return [delayMs ? { ...job, state: "delayed", dueAtMs: called.at + delayMs } : { ...job, state: "waiting" }];
    }
    if (kind === "get" || kind === "claim") return answer?.view ? [] : [null];
    // BullMQ reports the removal of a missing job as a success.
    if (kind === "remove") return answer?.isRefused ? [] : [null];
    if (kind === "changeDelay" || kind === "retry") return answer?.isMissing ? [null] : [];
    return answer?.isRefused ? [null] : [];
  }

  #withJob(job: Job, operation: Operation): State[] {
    const { kind, token, delayMs, called, caller, answer } = operation;
    const { label, attemptsMade, state, lease, suspended = [] } = job;
    const plain = { label, attemptsMade };
    /** The call succeeds if, and only if, the condition holds. */
    const changeIf = (isAllowed: boolean, changed: State): State[] => {
      if (answer?.isRefused) return isAllowed ? [] : [job];
      return isAllowed ? [changed] : [];
    };
    const hasLock = lease?.token === token || (this.#dropped === "tokens" && !answer?.isRefused);
    const endAtMs = called.at + this.#leaseMs;
    switch (kind) {
      case "add":
        return [job];
      case "get":
        return isShown(job, answer!.view) ? [job] : [];
      case "claim": {
        const granted = { token: token!, worker: caller.number, claimedAtMs: called.at, endAtMs };
        const isDue = state === "waiting" && isShown(job, answer!.view);
        return changeIf(isDue, { ...plain, state: "active", lease: granted, suspended });
      }
      case "renew":
        return changeIf(hasLock, lease ? { ...job, lease: { ...lease, endAtMs } } : job);
      case "finish": {
        // A success accepted by a superseded leader is final. It fences whichever token holds the lock by then.
        const isFact = isSuccess(operation) && !answer?.isRefused && suspended.some((one) => one.token === token);
        const states = changeIf(hasLock || isFact, finished(job, operation));
        if (!hasLock || !isSuccess(operation) || !this.#mayBeUnsynced(operation)) return states;
        return [...states, { ...plain, state: "delayed", dueAtMs: 0 }, { ...plain, state: "waiting" }];
      }
      case "remove":
        return state === "waiting" && answer?.isRefused ? [job] : changeIf(state !== "active", null);
      case "promote":
        return changeIf(state === "delayed", { ...plain, state: "waiting" });
      case "changeDelay":
        if (answer?.isMissing) return [];
        return changeIf(state === "delayed", { ...plain, state: "delayed", dueAtMs: called.at + delayMs! });
      default:
        return answer?.isMissing ? [] : changeIf(state === "failed", { ...plain, state: "waiting" });
    }
  }
}

function isShown({ label, attemptsMade, state, result }: Job, view: JobView | undefined): boolean {
  const finished = state === "completed" || state === "failed" ? state : undefined;
  return (
    view?.label === label && view.attemptsMade === attemptsMade && view.finished === finished && view.result === result
  );
}

function isSuccess({ destination }: Operation): boolean {
  return destination === "completed" || destination === "removed";
}

function finished({ label, attemptsMade }: Job, { destination, delayMs, result, called }: Operation): State {
  if (destination === "removed") return null;
  const job = { label, attemptsMade: attemptsMade + 1, state: destination!, result };
  return destination === "delayed" ? { ...job, dueAtMs: called.at + delayMs! } : job;
}
