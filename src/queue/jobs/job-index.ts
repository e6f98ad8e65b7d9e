/** Orders the stored jobs by state. Followers keep it up to date too, so a new leader has nothing to sort. */
import { Heap } from "../../core/collections/heap.js";
import type { JobKey, JobRecord, StateRecord } from "../records.js";
import type { QueueCounts } from "../types.js";
import { stateOf } from "./life-cycle.js";
import { SortedList } from "./sorted-list.js";

/** A job at a replica. */
export interface StoredJob {
  readonly record: JobRecord;
  /** Undefined until its first attempt. */
  state: StateRecord | undefined;
  /** Order of arrival, which breaks ties. */
  readonly order: number;
  /** The collection that has it. Undefined once it is deleted. */
  list: Heap<StoredJob> | Set<StoredJob> | SortedList<StoredJob> | undefined;
  place: number;
}

/** One lost worker is usually no fault of the job. */
const suspectCrashes = 2;
/** Jobs that become due in one turn of the event loop. */
const promotionsMax = 8_192;

/** Whether the job may be what crashes its workers. */
export function isSuspect({ state }: StoredJob): boolean {
  return state !== undefined && state.crashes >= suspectCrashes;
}

/** When a job is or was due. */
export function dueAtOf({ state, record }: StoredJob): number {
  return state === undefined ? record.dueAt : state.at;
}

function compareStarts(one: StoredJob, other: StoredJob): number {
  return one.record.priority - other.record.priority || dueAtOf(one) - dueAtOf(other) || one.order - other.order;
}

/** The order of the failed list, which is the same at all replicas. */
export function compareFailures(one: JobKey & { at: number }, other: JobKey & { at: number }): number {
  return (
    one.at - other.at ||
    (one.producer === other.producer ? one.seq - other.seq : one.producer < other.producer ? -1 : 1)
  );
}

/** The index of one replica. A job must be removed while its state changes. */
export class JobIndex {
  readonly running = new Set<StoredJob>();
  /** Oldest failure first. */
  readonly failed = new SortedList<StoredJob>((one, other) => compareFailures(one.state!, other.state!));
  readonly doubtful = new SortedList<StoredJob>((one, other) => compareFailures(one.state!, other.state!));
  readonly #ready = new SortedList(compareStarts);
  readonly #suspects = new SortedList(compareStarts);
  readonly #delayed = new Heap<StoredJob>((one, other) => dueAtOf(one) < dueAtOf(other));
  /** A merge or a `retry` can give one key several jobs. */
  readonly #byDedupeKey = new Map<string, StoredJob[]>();

  get waiting(): number {
    return this.#ready.size + this.#suspects.size;
  }

  get counts(): QueueCounts {
    const { waiting, running, failed } = this;
    return { waiting, delayed: this.#delayed.items.length, running: running.size, failed: failed.size };
  }

  /** When the next delayed job is due. Infinity if there is none. */
  get nextDueAt(): number {
    const job = this.#delayed.items[0];
    return job === undefined ? Number.POSITIVE_INFINITY : dueAtOf(job);
  }

  /** When the oldest waiting job became due. Infinity if there is none. */
  get oldestDueAt(): number {
    let oldest = Number.POSITIVE_INFINITY;
    for (const block of [...this.#ready.blocks, ...this.#suspects.blocks]) {
      // Each `counts` and `status` reads this, so it must not visit every job. Within a priority, the first is the oldest.
      const hasOnePriority = block[0]!.record.priority === block.at(-1)!.record.priority;
      for (const job of hasOnePriority ? [block[0]!] : block) oldest = Math.min(oldest, dueAtOf(job));
    }
    return oldest;
  }

  add(job: StoredJob): void {
    const { dedupeKey, addedAt } = job.record;
    const state = stateOf(job);
    if (state !== "waiting") job.list = this[state === "detached" ? "running" : state];
    // No clock is read, so clock skew can't hold back a job without a delay.
    else job.list = dueAtOf(job) > addedAt ? this.#delayed : this.#dueListOf(job);
    job.list.add(job);
    if (dedupeKey === "" || state === "failed" || state === "doubtful") return;
    const same = this.#byDedupeKey.get(dedupeKey);
    if (same === undefined) this.#byDedupeKey.set(dedupeKey, [job]);
    else same.push(job);
  }

  remove(job: StoredJob): void {
    const { list, record } = job;
    if (list instanceof Heap) list.remove(job);
    else list!.delete(job);
    job.list = undefined;
    if (record.dedupeKey === "" || list === this.failed || list === this.doubtful) return;
    const same = this.#byDedupeKey.get(record.dedupeKey)!;
    if (same.length === 1) this.#byDedupeKey.delete(record.dedupeKey);
    else same.splice(same.indexOf(job), 1);
  }

  withDedupeKey(key: string): StoredJob | undefined {
    return this.#byDedupeKey.get(key)?.[0];
  }

  /** Makes delayed jobs wait for a worker if they are due. It may need several calls: see {@link nextDueAt}. */
  promote(now: number): void {
    for (let count = 0; count < promotionsMax && this.nextDueAt <= now; count++) {
      const job = this.#delayed.remove(this.#delayed.items[0]!);
      job.list = this.#dueListOf(job);
      job.list.add(job);
    }
  }

  /** The job to start next. */
  next(allowsSuspect: boolean): StoredJob | undefined {
    const ready = this.#ready.first;
    const suspect = allowsSuspect ? this.#suspects.first : undefined;
    return suspect !== undefined && (ready === undefined || compareStarts(suspect, ready) < 0) ? suspect : ready;
  }

  #dueListOf(job: StoredJob): SortedList<StoredJob> {
    return isSuspect(job) ? this.#suspects : this.#ready;
  }
}
