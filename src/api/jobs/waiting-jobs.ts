/** The jobs that wait in one queue, and which workers may get them. A retry prefers workers that it has not tried. */
import { Heap } from "../../core/collections/heap.js";
import type { Provider } from "../calls/providers.js";
import { RetryBreaker } from "./retry-breaker.js";

/** What the queue needs of a job. Only `place` changes while it waits. */
export interface WaitingJob {
  /** Earlier jobs have lower numbers. */
  readonly number: number;
  /** The workers whose handlers have thrown an error for it. */
  readonly failedAt: readonly Provider[];
  readonly isLastAttempt: boolean;
  /** Its index in its heap; -1 if it does not wait. */
  place: number;
  /** Removes it from the queue, and sends it. */
  sendTo(worker: Provider): void;
}

/** Waiting jobs that are eligible for the same workers. Most jobs are in the group that has not failed anywhere. */
interface Line extends Pick<WaitingJob, "failedAt" | "isLastAttempt"> {
  /** Ordered by job number, so that a retry goes ahead of newer jobs. */
  readonly jobs: Heap<WaitingJob>;
  /** Since when it waits for an untried worker. Set on first use, because `add` can't ask the core for the time. */
  since: number | undefined;
}

/**
 * The waiting jobs of one queue, each in exactly one group. In all methods, `workers` are the topic's living workers.
 *
 * §Specification: docs/internals/protocol/Retrying.md, "a dispatched job".
 */
export class WaitingJobs {
  #size = 0;
  /** By {@link lineOf}. None of them is empty. */
  readonly #lines = new Map<string, Line>();
  readonly #breakers = new WeakMap<Provider, RetryBreaker>();

  /** Number of waiting jobs. */
  get size(): number {
    return this.#size;
  }

  add(job: WaitingJob): void {
    const { failedAt, isLastAttempt } = job;
    const line: Line = this.#lines.get(lineOf(job)) ?? {
      failedAt,
      isLastAttempt,
      jobs: new Heap((a, b) => a.number < b.number),
      since: undefined,
    };
    this.#lines.set(lineOf(job), line);
    line.jobs.add(job);
    this.#size++;
  }

  remove(job: WaitingJob): void {
    const { jobs } = this.#lines.get(lineOf(job))!;
    jobs.remove(job).place = -1;
    if (jobs.items.length === 0) this.#lines.delete(lineOf(job));
    this.#size--;
  }

  breakerOf(worker: Provider): RetryBreaker {
    if (!this.#breakers.has(worker)) this.#breakers.set(worker, new RetryBreaker());
    return this.#breakers.get(worker)!;
  }

  /** Number of jobs that a worker may get. */
  countFor(now: number, worker: Provider, workers: readonly Provider[]): number {
    return this.#linesFor(now, worker, workers).reduce((sum, { jobs }) => sum + jobs.items.length, 0);
  }

  /** The number of jobs in each group, and the workers that may get them. */
  demands(now: number, workers: readonly Provider[]): [jobs: number, workers: Provider[]][] {
    return Array.from(this.#lines.values(), (line) => [
      line.jobs.items.length,
      workers.filter((worker) => this.#admitsAt(now, line, worker, workers) <= now),
    ]);
  }

  /** When a further worker may get one of the jobs; Infinity if time changes nothing. */
  nextChangeAt(now: number, workers: readonly Provider[]): number {
    let next = Number.POSITIVE_INFINITY;
    for (const line of this.#lines.values()) {
      for (const worker of line.failedAt) {
        const at = this.#admitsAt(now, line, worker, workers);
        if (at > now) next = Math.min(next, at);
      }
    }
    return next;
  }

  /** Picks the oldest job that a worker may get. The caller must send it there. */
  pick(now: number, worker: Provider, workers: readonly Provider[]): WaitingJob | undefined {
    const lines = this.#linesFor(now, worker, workers);
    if (lines.length === 0) return undefined;
    const line = lines.reduce((one, other) => (headOf(other).number < headOf(one).number ? other : one));
    if (prefersOthers(line, worker, workers)) this.breakerOf(worker).probed(now);
    for (const one of lines) if (one.isLastAttempt && !one.failedAt.includes(worker)) one.since = now;
    return headOf(line);
  }

  #linesFor(now: number, worker: Provider, workers: readonly Provider[]): Line[] {
    return [...this.#lines.values()].filter((line) => this.#admitsAt(now, line, worker, workers) <= now);
  }

  #admitsAt(now: number, line: Line, worker: Provider, workers: readonly Provider[]): number {
    if (!prefersOthers(line, worker, workers)) return now;
    const breaker = this.breakerOf(worker);
    line.since ??= now;
    // A worker that seems broken is probed with jobs that can afford another failure.
    const hasSpare = ({ isLastAttempt, failedAt }: Line): boolean => !isLastAttempt && failedAt.includes(worker);
    const yields = line.isLastAttempt && breaker.isFailing && [...this.#lines.values()].some(hasSpare);
    return yields ? Number.POSITIVE_INFINITY : breaker.admitsAt(line.since, line.isLastAttempt);
  }
}

function prefersOthers({ failedAt }: Line, worker: Provider, workers: readonly Provider[]): boolean {
  return failedAt.includes(worker) && workers.some((other) => !failedAt.includes(other));
}

function headOf({ jobs }: Line): WaitingJob {
  return jobs.items[0]!;
}

function lineOf({ failedAt, isLastAttempt }: WaitingJob): string {
  if (failedAt.length === 0) return "";
  return [isLastAttempt, ...failedAt.map(({ peer }) => `${peer.id} ${peer.epoch}`).sort()].join();
}
