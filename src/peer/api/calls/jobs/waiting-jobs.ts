/** The jobs that wait in one queue, and which workers may get them. A retry prefers workers that it has not tried. */
import { Heap } from "../../../../protocol/core/collections/heap.ts";
import type { Provider } from "../providers.ts";
import { RetryBreaker } from "./retry-breaker.ts";

/** What the queue needs of a job. Only `place` changes while the job waits. */
export interface WaitingJob {
  /** Earlier jobs have lower numbers. */
  readonly number: number;
  /** The workers whose handlers have thrown an error for this job. */
  readonly failedAt: readonly Provider[];
  readonly isLastAttempt: boolean;
  /** The job's index in its group's heap, or -1 if it is not queued. */
  place: number;
  /** Removes the job from the queue, and sends it to the worker. */
  sendTo(worker: Provider): void;
}

/** Waiting jobs that are eligible for the same workers. Most jobs are in the group that has not failed anywhere. */
interface JobGroup extends Pick<WaitingJob, "failedAt" | "isLastAttempt"> {
  /** Ordered by job number, so that a retry goes ahead of newer jobs. */
  readonly jobs: Heap<WaitingJob>;
  /**
   * Since when the group has waited for an untried worker. Set on first use, because `add` can't ask the core for the
   * time.
   */
  since: number | undefined;
}

/**
 * The waiting jobs of one queue, each in exactly one group. In all methods, `workers` are the topic's live workers.
 */
export class WaitingJobs {
  #size = 0;
  /** The groups by {@link groupKeyOf}. None of them is empty. */
  readonly #groups = new Map<string, JobGroup>();
  readonly #breakers = new WeakMap<Provider, RetryBreaker>();

  /** Number of waiting jobs. */
  get size(): number {
    return this.#size;
  }

  add(job: WaitingJob): void {
    const { failedAt, isLastAttempt } = job;
    const group: JobGroup = this.#groups.get(groupKeyOf(job)) ?? {
      failedAt,
      isLastAttempt,
      jobs: new Heap((a, b) => a.number < b.number),
      since: undefined,
    };
    this.#groups.set(groupKeyOf(job), group);
    group.jobs.add(job);
    this.#size++;
  }

  remove(job: WaitingJob): void {
    const { jobs } = this.#groups.get(groupKeyOf(job))!;
    jobs.remove(job).place = -1;
    if (jobs.items.length === 0) this.#groups.delete(groupKeyOf(job));
    this.#size--;
  }

  breakerOf(worker: Provider): RetryBreaker {
    if (!this.#breakers.has(worker)) this.#breakers.set(worker, new RetryBreaker());
    return this.#breakers.get(worker)!;
  }

  /** Number of jobs that a worker may get. */
  countFor(now: number, worker: Provider, workers: readonly Provider[]): number {
    return this.#groupsFor(now, worker, workers).reduce((sum, { jobs }) => sum + jobs.items.length, 0);
  }

  /** The number of jobs in each group, and the workers that may get them. */
  demands(now: number, workers: readonly Provider[]): [jobs: number, workers: Provider[]][] {
    return Array.from(this.#groups.values(), (group) => [
      group.jobs.items.length,
      workers.filter((worker) => this.#admitsAt(now, group, worker, workers) <= now),
    ]);
  }

  /** The next time at which a retry becomes eligible for a worker where it has failed. Infinity if there is none. */
  nextChangeAt(now: number, workers: readonly Provider[]): number {
    let next = Number.POSITIVE_INFINITY;
    for (const group of this.#groups.values()) {
      for (const worker of group.failedAt) {
        const at = this.#admitsAt(now, group, worker, workers);
        if (at > now) next = Math.min(next, at);
      }
    }
    return next;
  }

  /** Picks the oldest job that a worker may get. The caller must send it there. */
  pick(now: number, worker: Provider, workers: readonly Provider[]): WaitingJob | undefined {
    const groups = this.#groupsFor(now, worker, workers);
    if (groups.length === 0) return undefined;
    const group = groups.reduce((one, other) => (headOf(other).number < headOf(one).number ? other : one));
    if (prefersOthers(group, worker, workers)) this.breakerOf(worker).probed(now);
    for (const one of groups) if (one.isLastAttempt && !one.failedAt.includes(worker)) one.since = now;
    return headOf(group);
  }

  #groupsFor(now: number, worker: Provider, workers: readonly Provider[]): JobGroup[] {
    return [...this.#groups.values()].filter((group) => this.#admitsAt(now, group, worker, workers) <= now);
  }

  #admitsAt(now: number, group: JobGroup, worker: Provider, workers: readonly Provider[]): number {
    if (!prefersOthers(group, worker, workers)) return now;
    const breaker = this.breakerOf(worker);
    group.since ??= now;
    // A worker that seems broken is probed with jobs that can afford another failure.
    const hasSpare = ({ isLastAttempt, failedAt }: JobGroup): boolean => !isLastAttempt && failedAt.includes(worker);
    const yields = group.isLastAttempt && breaker.isFailing && [...this.#groups.values()].some(hasSpare);
    return yields ? Number.POSITIVE_INFINITY : breaker.admitsAt(group.since, group.isLastAttempt);
  }
}

function prefersOthers({ failedAt }: JobGroup, worker: Provider, workers: readonly Provider[]): boolean {
  return failedAt.includes(worker) && workers.some((other) => !failedAt.includes(other));
}

function headOf({ jobs }: JobGroup): WaitingJob {
  return jobs.items[0]!;
}

function groupKeyOf({ failedAt, isLastAttempt }: WaitingJob): string {
  if (failedAt.length === 0) return "";
  return [isLastAttempt, ...failedAt.map(({ peer }) => `${peer.id} ${peer.epoch}`).sort()].join();
}
