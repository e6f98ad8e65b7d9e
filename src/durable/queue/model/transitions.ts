/** The records with which a leader moves a job through the transitions of `job-life-cycle.ts`. The leader adds its term to their versions. */
import { retryDelayMs } from "../../../peer/api/options/retry-backoff.ts";
import type { Random } from "../../../protocol/core/random.ts";
import { dueAtOf, type StoredJob } from "./job-index.ts";
import { stateAfter, stateOf, type Transition } from "./job-life-cycle.ts";
import {
  type DoneRecord,
  defaultAttempts,
  defaultBackoff,
  defaultMaxCrashes,
  durationMaxMs,
  type JobKey,
  type JobRecord,
  overdueDetail,
  type RemovalRecord,
  type StateExtension,
  type StateRecord,
  settingsOf,
} from "./records.ts";

/** A job's state extension. If it has none, the default values are derived from its job record. */
export function extensionOf({ record, state }: Pick<StoredJob, "record" | "state">): StateExtension {
  return (
    state?.extension ?? {
      priority: record.priority,
      placement: "kept",
      dedupeRole: "holder",
      delayMs: record.dueAt - record.addedAt,
      claims: 0,
      claimedAt: -1,
      finishedAt: -1,
      token: "",
      claimer: "",
      leaseMs: 0,
      endedVersion: 0,
      isStalled: false,
    }
  );
}

/**
 * The extension that a job's next state starts from. The start and end times of an assigned attempt belong only to the
 * finished state, so they are dropped. If the extension holds nothing else, it is dropped too, so that a retried job
 * takes no extra memory.
 */
function inheritedExtension({ record, state }: StoredJob): StateExtension | undefined {
  const extension = state?.extension;
  if (extension === undefined || extension.leaseMs > 0 || extension.finishedAt < 0) return extension;
  const untimed = { ...extension, claimedAt: -1, finishedAt: -1 };
  const implied = Object.entries(extensionOf({ record, state: undefined }));
  return implied.every(([name, value]) => untimed[name as keyof StateExtension] === value) ? undefined : untimed;
}

/** The state after a transition. It has an extension only if the job had one, or is given one here. */
export function next(
  job: StoredJob,
  transition: Transition,
  change: Partial<StateRecord>,
  extended?: Partial<StateExtension>,
): StateRecord {
  const { record, state } = job;
  const to = stateAfter(job, transition);
  const plain: StateRecord = {
    type: "state",
    producer: record.producer,
    seq: record.seq,
    version: change.version ?? versionOf(job) + 1,
    phase: to === "parked" ? "waiting" : to,
    attempts: change.attempts ?? state?.attempts ?? 0,
    crashes: change.crashes ?? state?.crashes ?? 0,
    at: change.at ?? dueAtOf(job),
    detail: change.detail ?? "",
    retriedVersion: change.retriedVersion ?? state?.retriedVersion ?? 0,
    payloadVersion: state?.payloadVersion ?? 0,
  };
  const inherited = inheritedExtension(job);
  if (extended === undefined && inherited === undefined) return plain;
  const before = inherited ?? extensionOf({ record, state: undefined });
  const dedupeRole = to === "parked" ? "parked" : before.dedupeRole === "parked" ? "holder" : before.dedupeRole;
  const extension: StateExtension = { ...before, placement: "kept", dedupeRole, ...extended };
  return Object.assign(plain, { extension });
}

/** The record that changes a job's extension, and leaves the job in its state. */
export function amended(job: StoredJob, extended: Partial<StateExtension>): StateRecord {
  if (job.state === undefined) return next(job, "requeue", {}, extended);
  const placement = job.turn < 0 ? "first" : "kept";
  return { ...job.state, version: versionOf(job) + 1, extension: { ...extensionOf(job), placement, ...extended } };
}

/**
 * The record that makes a job which has not started due after a delay. It then goes behind the others, unless
 * `extended` says otherwise.
 */
export function requeued(
  job: StoredJob,
  now: number,
  delayMs: number,
  extended?: Partial<StateExtension>,
): StateRecord {
  return next(job, "requeue", { at: now + delayMs }, { placement: "last", delayMs, ...extended });
}

/**
 * Marks a waiting state without a delay as overdue, so that the job counts as delayed until a worker asks for a job.
 * Other states are returned unchanged.
 */
export function keptDelayed(state: StateRecord): StateRecord {
  return state.extension?.delayMs === 0 ? { ...state, detail: overdueDetail } : state;
}

/** The state of a job that has succeeded, and is retained. */
export function completed(job: StoredJob, now: number, extended?: Partial<StateExtension>): StateRecord {
  return next(job, "complete", { at: now }, extended);
}

/** The state of a job whose handler has asked to run later, which uses no attempt. */
export function postponed(job: StoredJob, dueAt: number): StateRecord {
  return next(job, "handBack", { attempts: job.state!.attempts - 1, at: dueAt });
}

/** Whether the job's last attempt was claimed by its worker, instead of being assigned. */
export function isClaimed({ state }: StoredJob): boolean {
  return (state?.extension?.leaseMs ?? 0) > 0;
}

/**
 * The state of a job whose claim is lost. A claiming worker decides about retries itself, so the loss counts as a
 * crash, but not as an attempt.
 */
export function stalled(job: StoredJob, now: number, extended?: Partial<StateExtension>): StateRecord {
  const { attempts, crashes } = job.state!;
  const change = { attempts: attempts - 1, crashes: crashes + 1, at: now };
  return next(job, "handBack", change, { placement: "first", token: "", isStalled: true, ...extended });
}

/** The version of a job's state. 0 until the job has a state record. */
export function versionOf({ state }: Pick<StoredJob, "state">): number {
  return state?.version ?? 0;
}

/** The name of the worker that runs the job, if it is running. */
export function workerOf({ state }: Pick<StoredJob, "state">): string | undefined {
  return state?.phase === "running" || state?.phase === "detached" ? state.detail : undefined;
}

/**
 * The state of a job that starts. The attempt counts from now, so that a job which crashes every process still runs out
 * of attempts.
 */
export function started(job: StoredJob, worker: string, claim?: Partial<StateExtension>): StateRecord {
  const extended = claim ?? (isClaimed(job) ? { leaseMs: 0 } : undefined);
  return next(job, "start", { attempts: (job.state?.attempts ?? 0) + 1, detail: worker }, extended);
}

/** The state for an attempt that a worker has reported, and that this leader did not know of or had given up. */
export function adopted(
  job: StoredJob,
  worker: string,
  attempt: Pick<StateRecord, "version" | "attempts">,
): StateRecord {
  const version = Math.max(versionOf(job) + 1, attempt.version);
  const attempts = Math.max(job.state?.attempts ?? 0, attempt.attempts);
  // The token is cleared, because it may belong to another worker's claim.
  return next(job, "adopt", { version, attempts, detail: worker }, isClaimed(job) ? { token: "" } : undefined);
}

/**
 * The state of a running job while the last replicas shut down. It tells a later leader that finds the worker gone not
 * to count a crash.
 */
export function detached(job: StoredJob): StateRecord {
  return next(job, "detach", { detail: job.state!.detail });
}

/**
 * The state after an attempt that never reached a handler, or that a graceful stop interrupted. The job keeps its place
 * in the queue.
 */
export function returned(job: StoredJob): StateRecord {
  const unclaimed = isClaimed(job) ? { token: "", claims: Math.max(0, extensionOf(job).claims - 1) } : undefined;
  return next(job, "handBack", { attempts: job.state!.attempts - 1 }, unclaimed);
}

/** How an attempt has failed. */
export interface Failure {
  readonly kind: "error" | "fatal" | "crash";
  readonly error: string;
  readonly stack?: string | undefined;
  /** The code and data of an `AnswerError`, as JSON. */
  readonly detail?: string | undefined;
}

/** Whether the job is listed as failed if the attempt that began with this state fails in this way. */
export function isLastAttempt(
  record: JobRecord,
  { attempts: made, crashes }: StateRecord,
  kind: Failure["kind"],
): boolean {
  const { attempts = defaultAttempts, maxCrashes = defaultMaxCrashes } = settingsOf(record);
  return kind === "fatal" || made >= attempts || (kind === "crash" && crashes + 1 >= maxCrashes);
}

/**
 * The state after the running attempt has failed: the job waits for its backoff, or is failed if that attempt was its
 * last.
 */
export function attemptFailed(job: StoredJob, { kind, error }: Failure, now: number, random: Random): StateRecord {
  const { backoff = defaultBackoff } = settingsOf(job.record);
  const made = job.state!.attempts;
  const crashes = job.state!.crashes + Number(kind === "crash");
  if (isLastAttempt(job.record, job.state!, kind)) return next(job, "fail", { at: now, crashes, detail: error });
  const pauseMs = Math.min(retryDelayMs(backoff, made, random), durationMaxMs);
  return next(job, "backOff", { at: now + pauseMs, crashes });
}

/** The state of a job that is listed as failed, whatever attempts it has left. */
export function failed(job: StoredJob, error: string, now: number): StateRecord {
  return next(job, "fail", { at: now, detail: error });
}

/** The state of a job that is set aside as doubtful, because it may have finished long ago or be a duplicate. */
export function doubted(job: StoredJob, now: number): StateRecord {
  const dueAt = stateOf(job) === "waiting" ? dueAtOf(job) : dueAtOnRetry(job, now);
  const isAsAdded = Math.max(now, dueAt) === Math.max(now, job.record.dueAt);
  return next(job, "doubt", { at: now, detail: isAsAdded ? "" : String(dueAt) });
}

/** When a retried job is due. A doubtful job keeps its due time, so that a reminder, for example, is not sent early. */
function dueAtOnRetry({ record, state }: StoredJob, now: number): number {
  return state?.phase === "doubtful" ? Math.max(now, Number(state.detail) || record.dueAt) : now;
}

/** The state that lets a finished job run again, by default with all its attempts. */
export function retried(
  job: StoredJob,
  now: number,
  counts: Partial<StateRecord> = { attempts: 0, crashes: 0 },
  extended?: Partial<StateExtension>,
): StateRecord {
  const reset = (extended ?? inheritedExtension(job)) && {
    placement: "last" as const,
    claimedAt: -1,
    finishedAt: -1,
    ...extended,
  };
  return next(job, "retry", { retriedVersion: versionOf(job) + 1, at: dueAtOnRetry(job, now), ...counts }, reset);
}

/** Whether the job has been retried since its state had this version. */
export function isRetriedSince({ state }: Pick<StoredJob, "state">, version: number): boolean {
  return (state?.retriedVersion ?? 0) > version;
}

/** The completion record of one job, which deletes it for good. */
export function done({ producer, seq }: JobKey, now: number): DoneRecord {
  return { type: "done", producer, seq, last: seq, at: now };
}

/** The record that hides a job until its deletion is confirmed. See {@link RemovalRecord}. */
export function removal({ producer, seq }: JobKey, now: number, isOutcome = false): RemovalRecord {
  return { type: "removal", producer, seq, at: now, isOutcome };
}

/**
 * Sets aside a job whose completion record may have expired. A completed job has no work left that could be lost, so it
 * is deleted.
 */
export function quarantined(job: StoredJob, now: number): StateRecord | DoneRecord {
  return stateOf(job) === "completed" ? done(job.record, now) : doubted(job, now);
}
