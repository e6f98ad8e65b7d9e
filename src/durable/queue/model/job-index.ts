/** Orders the stored jobs by state. Followers keep it up to date too, so a new leader has nothing to sort. */

import type { JobListState, QueueCounts } from "../types.ts";
import type { Attributes } from "./attributes.ts";
import { stateOf } from "./job-life-cycle.ts";
import { MultiMap } from "./multi-map.ts";
import {
  isFinished,
  isMarkedOverdue,
  isOfBullmq,
  type JobKey,
  type JobRecord,
  keepResultMsOf,
  type RemovalRecord,
  runKeyPrefix,
  type StateRecord,
  scheduleOf,
} from "./records.ts";
import { SortedList } from "./sorted-list.ts";

/** A job at a replica. */
export interface StoredJob {
  readonly record: JobRecord;
  /** Undefined until its first attempt. */
  state: StateRecord | undefined;
  /** Undefined until the job has an attribute. */
  attributes: Attributes | undefined;
  /** The order in which the jobs arrived at this replica. */
  readonly order: number;
  /**
   * Breaks ties between jobs that are due at the same time. Negative if the job was moved ahead of the waiting ones.
   */
  turn: number;
  /** Set from the job's removal until its completion record. */
  removal: RemovalRecord | undefined;
  /** Counts the job's changes at this replica. */
  revision: number;
  /** The collection of the index that has the job. Undefined once the job is removed or deleted. */
  list: Set<StoredJob> | SortedList<StoredJob> | undefined;
}

/** A job is a suspect after this many crashes. A single lost worker is usually not the job's fault. */
const suspectCrashes = 2;
/** The limit for the jobs that become due in one turn of the event loop. */
const promotionsMax = 8_192;

/**
 * Whether the job may be what crashes its workers. A claimed job is never a suspect, because its worker judges that
 * itself.
 */
export function isSuspect({ state }: StoredJob): boolean {
  return state !== undefined && state.crashes >= suspectCrashes && !state.extension?.leaseMs;
}

/** When a job is or was due. */
export function dueAtOf({ state, record }: StoredJob): number {
  return state === undefined ? record.dueAt : state.at;
}

/** The current priority of a job, which `update` may have changed since it was added. */
export function priorityOf({ state, record }: StoredJob): number {
  return (state?.extension ?? record).priority;
}

/**
 * The sort key within one priority. Jobs that were moved to the front come first, the latest of them leading. The
 * others follow by due time.
 */
export function rankOf(job: StoredJob): number {
  return job.turn < 0 ? -dueAtOf(job) : dueAtOf(job);
}

/** The order in which due jobs start. */
export function compareStarts(one: StoredJob, other: StoredJob): number {
  return priorityOf(one) - priorityOf(other) || rankOf(one) - rankOf(other) || one.turn - other.turn;
}

/** The order of finished jobs, which is the same at all replicas. */
export function compareFailures(one: JobKey & { at: number }, other: JobKey & { at: number }): number {
  return (
    one.at - other.at ||
    (one.producer === other.producer ? one.seq - other.seq : one.producer < other.producer ? -1 : 1)
  );
}

function compareDueTimes(one: StoredJob, other: StoredJob): number {
  return dueAtOf(one) - dueAtOf(other) || one.turn - other.turn;
}

/**
 * Whether a failed job may be evicted from a full queue. Its work has not been done, so this applies only to the runs of
 * schedules. Those are added even if the queue has no space, and would otherwise grow without a limit.
 */
export function isEvictableFailure({ record, state }: StoredJob): boolean {
  return state?.phase === "failed" && scheduleOf(record) !== undefined;
}

/**
 * Whether a due job still counts as delayed until a worker asks for a job, as BullMQ's jobs do on Redis. Such a job is
 * *overdue*. Until it is asked for, applications can still replace or postpone it.
 */
export function waitsForClaim({ record, state }: StoredJob): boolean {
  if (isMarkedOverdue(state)) return true;
  return (state?.extension?.delayMs ?? record.dueAt - record.addedAt) > 0 && isOfBullmq(record);
}

/** A completed job that is kept until this time, because of its `keepResultMs`. */
export interface KeptResult {
  readonly job: StoredJob;
  readonly until: number;
}

function compareEnds(one: StoredJob, other: StoredJob): number {
  return compareFailures(one.state!, other.state!);
}

/**
 * The jobs of one replica by state and by key. A job must be removed from the index before its state changes, and added
 * again.
 */
export class JobIndex {
  readonly running = new Set<StoredJob>();
  /** Oldest failure first. */
  readonly failed = new SortedList<StoredJob>((one, other) => compareFailures(one.state!, other.state!));
  /** The failed jobs that may be evicted to make space for new jobs. */
  readonly evictable = new SortedList<StoredJob>((one, other) => compareFailures(one.state!, other.state!));
  readonly doubtful = new SortedList<StoredJob>((one, other) => compareFailures(one.state!, other.state!));
  readonly completed = new SortedList<StoredJob>((one, other) => compareFailures(one.state!, other.state!));
  /** The completed jobs that have `keepResultMs`, in the order in which they expire. */
  readonly keptResults = new SortedList<KeptResult>(
    (one, other) => one.until - other.until || compareEnds(one.job, other.job),
  );
  /** Due jobs, apart from the suspects. */
  readonly ready = new SortedList(compareStarts);
  readonly suspects = new SortedList(compareStarts);
  readonly delayed = new SortedList(compareDueTimes);
  /** Due jobs that still count as delayed: see {@link waitsForClaim}. */
  readonly overdue = new SortedList(compareDueTimes);
  readonly parked = new Set<StoredJob>();
  /** The waiting and delayed jobs whose key is that of a schedule's run. */
  readonly pendingRuns = new Set<StoredJob>();
  /** A merge or a `retry` can give one key several jobs. Doubtful and parked jobs hold no key. */
  readonly byKey = new MultiMap<StoredJob>();
  readonly byDedupeKey = new MultiMap<StoredJob>();
  readonly parkedByDedupeKey = new MultiMap<StoredJob>();
  /** See {@link history}. Undefined while it would equal `completed`, so that most queues need no second list. */
  #history: SortedList<StoredJob> | undefined;

  /** The completed jobs without `keepResultMs`, to which the queue's retention applies. */
  get history(): SortedList<StoredJob> {
    return this.#history ?? this.completed;
  }

  get waiting(): number {
    return this.ready.size + this.suspects.size;
  }

  get counts(): QueueCounts {
    const { waiting, running, failed } = this;
    return { waiting, delayed: this.delayed.size + this.overdue.size, running: running.size, failed: failed.size };
  }

  /** When the next delayed job is due. Infinity if there is none. */
  get nextDueAt(): number {
    const job = this.delayed.first;
    return job === undefined ? Number.POSITIVE_INFINITY : dueAtOf(job);
  }

  /** When the oldest waiting or overdue job became due. Infinity if there is none. */
  get oldestDueAt(): number {
    let oldest = this.overdue.size === 0 ? Number.POSITIVE_INFINITY : dueAtOf(this.overdue.first!);
    for (const block of [...this.ready.blocks, ...this.suspects.blocks]) {
      // Every call of `counts` and `status` reads this getter, so it must not visit every job. In a block whose jobs
      // have one priority and are sorted by due time, the first job is the oldest.
      const isByTime = priorityOf(block[0]!) === priorityOf(block.at(-1)!) && block[0]!.turn > 0;
      for (const job of isByTime ? [block[0]!] : block) oldest = Math.min(oldest, dueAtOf(job));
    }
    return oldest;
  }

  add(job: StoredJob): void {
    const { dedupeKey, key, addedAt } = job.record;
    const state = stateOf(job);
    if (state !== "waiting") job.list = this[state === "detached" ? "running" : state];
    // A job is recognized as delayed by its own timestamps, and not by the clock, so that clock skew can't hold back a
    // job without a delay. The test is `!==`, because a job that was added on a faster clock may later be given a due
    // time before `addedAt`.
    else job.list = dueAtOf(job) !== addedAt || isMarkedOverdue(job.state) ? this.delayed : this.#dueListOf(job);
    if (state === "completed") this.#addCompleted(job);
    job.list.add(job);
    if (isEvictableFailure(job)) this.evictable.add(job);
    if (dedupeKey !== "") this.#dedupeMapOf(job)?.add(dedupeKey, job);
    if (!key || state === "doubtful" || state === "parked") return;
    this.byKey.add(key, job);
    if (state === "waiting" && key.startsWith(runKeyPrefix)) this.pendingRuns.add(job);
  }

  remove(job: StoredJob): void {
    const { dedupeKey, key } = job.record;
    if (job.list === this.completed) this.#removeCompleted(job);
    job.list!.delete(job);
    job.list = undefined;
    if (isEvictableFailure(job)) this.evictable.delete(job);
    if (dedupeKey !== "") this.#dedupeMapOf(job)?.delete(dedupeKey, job);
    if (!key) return;
    this.byKey.delete(key, job);
    this.pendingRuns.delete(job);
  }

  /** The state in which applications see a job. */
  listStateOf(job: StoredJob): JobListState {
    const state = stateOf(job);
    return this.isDelayed(job) || state === "parked" ? "delayed" : state === "detached" ? "running" : state;
  }

  isDelayed(job: StoredJob | undefined): boolean {
    return job?.list === this.delayed || job?.list === this.overdue;
  }

  /**
   * Makes delayed jobs overdue or waiting if they are due. One call moves a limited number of jobs, and
   * {@link nextDueAt} shows whether more are due.
   */
  promote(now: number, onDue?: (job: StoredJob) => void): void {
    for (let count = 0; count < promotionsMax && this.nextDueAt <= now; count++) {
      const job = this.delayed.first!;
      if (waitsForClaim(job)) this.markOverdue(job);
      else {
        this.markDue(job);
        onDue?.(job);
      }
    }
  }

  /** Makes one job wait for a worker, if it is delayed. */
  markDue(job: StoredJob): void {
    if (this.isDelayed(job)) this.#move(job, this.#dueListOf(job));
  }

  markOverdue(job: StoredJob): void {
    if (job.list === this.delayed) this.#move(job, this.overdue);
  }

  /** The job to start next. */
  next(allowsSuspect: boolean): StoredJob | undefined {
    const ready = this.ready.first;
    const suspect = allowsSuspect ? this.suspects.first : undefined;
    return suspect !== undefined && (ready === undefined || compareStarts(suspect, ready) < 0) ? suspect : ready;
  }

  #addCompleted(job: StoredJob): void {
    const keepMs = keepResultMsOf(job.record);
    if (keepMs === undefined) {
      this.#history?.add(job);
      return;
    }
    if (this.#history === undefined) {
      this.#history = new SortedList(compareEnds);
      for (const earlier of this.completed) this.#history.add(earlier);
    }
    this.keptResults.add({ job, until: job.state!.at + keepMs });
  }

  #removeCompleted(job: StoredJob): void {
    if (this.#history === undefined) return;
    const keepMs = keepResultMsOf(job.record);
    if (keepMs === undefined) this.#history.delete(job);
    else this.keptResults.delete({ job, until: job.state!.at + keepMs });
  }

  #move(job: StoredJob, list: SortedList<StoredJob>): void {
    job.list!.delete(job);
    job.list = list;
    list.add(job);
  }

  #dedupeMapOf({ state }: StoredJob): MultiMap<StoredJob> | undefined {
    const role = state?.extension?.dedupeRole ?? "holder";
    if (role === "none" || isFinished(state)) return undefined;
    return role === "parked" ? this.parkedByDedupeKey : this.byDedupeKey;
  }

  #dueListOf(job: StoredJob): SortedList<StoredJob> {
    return isSuspect(job) ? this.suspects : this.ready;
  }
}
