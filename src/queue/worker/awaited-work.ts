/**
 * A drain stops all workers of a process at once. A running handler that awaits a job of another queue would then wait
 * for a stopped worker, and the drain for that handler. So such a worker resumes for as long as it is awaited.
 *
 * Only `AsyncLocalStorage` could tell which code has made a call, and it slows down every `await` before Node.js 24. So
 * a wait counts as that of any job that was running when it began. It may really be that of an HTTP request, and such a
 * mistake must neither keep the drain going nor make it cut off a job.
 */
import type { Peer } from "../../api/peer.js";
import { lruSet } from "../../core/collections/lru.js";
import type { JobWaits } from "../client/job-waits.js";
import type { Group } from "../group/group.js";
import type { Worker } from "./worker.js";

/** Handlers outside of a queue don't notify its group when they end, so they are checked at this interval. */
const checkIntervalMs = 50;
/** A worker's next job is expected to take at most this much longer than its longest one. */
const durationMargin = 1.25;
/** A job that finishes in another process is never taken off the list of BullMQ's waits, so only the latest are kept. */
const notedWaitsMax = 1_000;

/** What {@link AwaitedWork} needs of its endpoint. */
export interface AwaitedWorkParts {
  readonly peer: Peer;
  readonly group: Group;
  readonly waits: JobWaits;
  readonly worker: Worker;
  /** The workers of the peer's other queues. */
  others(): Worker[];
}

/** Decides when the stopped worker of one queue must work during a drain. */
export class AwaitedWork {
  readonly #parts: AwaitedWorkParts;
  /** By job, when BullMQ has begun to wait for it, by `schedule.clockMs`. */
  readonly #notedWaits = new Map<string, number>();
  /** When the drain has begun, by `schedule.clockMs`. */
  #begunAt = Number.POSITIVE_INFINITY;
  /** When a handler was last seen running that the drain has not started itself, by `schedule.clockMs`. */
  #originalSeenAt = Number.NEGATIVE_INFINITY;
  /** The greatest age that a job of this worker has reached during the drain. */
  #longestJobMs = 0;

  constructor(parts: AwaitedWorkParts) {
    this.#parts = parts;
  }

  /** Notes a call of BullMQ's `waitUntilFinished`, which listens for events instead of calling `waitFor`. */
  beginWait(job: string): void {
    const { schedule, changes, hooks } = this.#parts.group;
    lruSet(this.#notedWaits, job, schedule.clockMs(), notedWaitsMax);
    if (hooks.hasDrainBegun) changes.notify();
  }

  /** Notes that a job of BullMQ has finished. */
  endWait(job: string): void {
    const { changes, hooks } = this.#parts.group;
    if (this.#notedWaits.delete(job) && hooks.hasDrainBegun) changes.notify();
  }

  /** Whether the peer runs a job of another queue. */
  get areOthersRunning(): boolean {
    return this.#parts.others().some(({ running }) => running > 0);
  }

  /**
   * Resumes a worker whenever it is awaited, and makes the drain wait for the jobs that it then takes.
   *
   * @param resume - returns a function that stops the worker again
   * @param isOver - ends this before the queue does
   */
  async serve(resume: () => () => void, isOver = (): boolean => false): Promise<void> {
    const { peer, group, worker } = this.#parts;
    this.#begunAt = this.#originalSeenAt = group.schedule.clockMs();
    const isNeeded = (): boolean => this.#isAwaited && this.#hasTimeForJob;
    while ((await this.#until(() => isOver() || (isNeeded() && !this.#hasOtherWorker))) && !isOver()) {
      const stop = resume();
      const stopping = this.#until(() => !isNeeded()).then(stop);
      peer.onDrain(() => stopping.then(() => worker.finished()));
      await stopping;
    }
  }

  get #isAwaited(): boolean {
    const { group, waits, others } = this.#parts;
    if (waits.isBusy() && group.hooks.runningHandlers > 0) return true;
    const lastWaitAt = Math.max(waits.lastBegunAt, ...this.#notedWaits.values());
    // Waits may come from outside, as from HTTP requests. If those never stop, two resumed workers would keep each
    // other going for ever. A job that really waits grows old, whereas the others end. So a job that began some time
    // after the last handler from before the drain counts as waiting only once it has run for that much time.
    const halfwayAt = (this.#originalSeenAt + group.schedule.clockMs()) / 2;
    return others().some(({ busySince }) => busySince <= Math.min(lastWaitAt, halfwayAt));
  }

  get #hasTimeForJob(): boolean {
    const { schedule, hooks } = this.#parts.group;
    return schedule.now + durationMargin * this.#longestJobMs < hooks.drainDeadline;
  }

  /** A draining leader gives no jobs to the workers of other processes. */
  get #hasOtherWorker(): boolean {
    const { members, self, leader } = this.#parts.group;
    return !leader?.replica.isDraining && members.some(({ name, worker }) => worker === "active" && name !== self);
  }

  #observeHandlers(): void {
    const { group, worker, others } = this.#parts;
    const now = group.schedule.clockMs();
    const hasOriginalJob = [worker, ...others()].some(({ busySince }) => busySince <= this.#begunAt);
    if (hasOriginalJob || group.hooks.runningHandlers > 0) this.#originalSeenAt = now;
    this.#longestJobMs = Math.max(this.#longestJobMs, now - worker.busySince);
  }

  /** @returns false if the queue has ended */
  async #until(isMet: () => boolean): Promise<boolean> {
    const { changes } = this.#parts.group;
    const check = (): boolean => {
      this.#observeHandlers();
      return isMet();
    };
    while (!(await changes.until(check, checkIntervalMs))) if (changes.isEnded) return false;
    return true;
  }
}
