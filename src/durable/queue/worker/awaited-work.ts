/**
 * A drain stops all workers of a process at once. A running handler that awaits a job of another queue would then wait
 * for a stopped worker, and the drain for that handler. So the stopped worker names the awaited jobs to its leader,
 * which gives it those jobs and their siblings, and no others: see `machine/awaited.ts`.
 *
 * A wait counts only while a handler that the drain waits for may be its caller:
 *
 * - A job that the drain has started runs in a context, so its waits are known exactly. If such jobs counted for all
 *   waits, two workers would keep each other going while an HTTP server keeps adding and awaiting jobs.
 * - A job from before the drain has no context, because that would cost time at each job. It may be
 *   the caller of any wait for another queue that has begun after its start.
 * - A responder, a worker of `Peer.work` or a listener may be the caller of any wait that has begun while one was running.
 *
 * So a drain can start a job that only an HTTP request awaits. Such a job may finish, but never makes the drain fail.
 */
import type { Peer } from "../../../peer/api/peer.ts";
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { JobNumbers } from "../client/job-numbers.ts";
import type { JobWaits } from "../client/job-waits.ts";
import { currentWaitOrigin, type WaitOrigin } from "../client/wait-origin.ts";
import type { Group } from "../group/group.ts";
import type { AwaitedNames } from "../protocol/awaited.ts";
import type { Worker } from "./worker.ts";

/** Handlers and the jobs of other queues don't notify this queue's group when they end, so they are polled. */
const checkIntervalMs = 50;
/** BullMQ does not say when a wait ends. Its waits are kept while a handler may need them, up to this number. */
const notedWaitsMax = 100_000;
/** The leader looks up each named job, so a worker names only this many at a time. */
const namedMax = 1_000;
/**
 * Each wait that begins or ends causes a check, and listing all waits each time would take quadratic time. So a check
 * pays for listing this many, and a longer list is renewed only after several checks, or at the next poll.
 */
const waitsPerCheck = 64;

const noNames: AwaitedNames = { names: [] };

/** What {@link AwaitedWork} needs of its endpoint. */
export interface AwaitedWorkParts {
  readonly peer: Peer;
  readonly group: Group;
  readonly waits: JobWaits;
  readonly numbers: JobNumbers;
  readonly worker: Worker;
  /** The workers of the peer's other queues. */
  others(): Worker[];
}

/** A worker that a drain has stopped. */
export interface StoppedWorker {
  /** Lets it take the named jobs. @returns a function that undoes this */
  resume(): () => void;
  /** Whether it must take no more jobs. */
  isOver(): boolean;
}

/** Decides which jobs the stopped worker of one queue may start during a drain. */
export class AwaitedWork {
  readonly #parts: AwaitedWorkParts;
  /** The waits of BullMQ, by job name, oldest first. */
  readonly #notedWaits = new Map<string, WaitOrigin>();
  /** How many stopped workers are resumed. BullMQ can have several for one queue. */
  #resumed = 0;
  /** The number of the first job that this process adds during its drain. */
  #firstAdded = Number.MAX_SAFE_INTEGER;
  #awaited = noNames;
  /** How many checks may still use {@link #awaited} before the waits are listed again. */
  #checksLeft = 0;
  #hasWarned = false;

  constructor(parts: AwaitedWorkParts) {
    this.#parts = parts;
  }

  /** Notes that the jobs which this process adds from now on are added during its drain. */
  beginDrain(): void {
    this.#firstAdded = this.#parts.numbers.beginAscending();
  }

  /** Notes a call of BullMQ's `waitUntilFinished`, which listens for events instead of calling `waitFor`. */
  beginWait(job: string): void {
    const { group, numbers } = this.#parts;
    const counts = this.#waitTest();
    for (const [name, origin] of this.#notedWaits) {
      if (counts(origin)) break;
      this.#notedWaits.delete(name);
    }
    lruSet(this.#notedWaits, job, currentWaitOrigin(group, numbers), notedWaitsMax);
    if (group.hooks.hasDrainBegun) group.changes.notify();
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

  /** Warns, once, that the drain has broken the queue's order. */
  warnOfOvertaking(): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const { hooks, queue } = this.#parts.group;
    hooks.warn(
      `the drain has started an awaited job of the queue ${JSON.stringify(queue)} ahead of earlier jobs, which stay in the queue for the next worker. If a handler's steps must run in order, await each step before you add the next`,
    );
  }

  /**
   * Lets a stopped worker run the awaited jobs, until it is over or the queue has ended. The worker stays resumed
   * between two waits of a handler, so that a draining leader stays for the second one.
   */
  async serve(stopped: StoppedWorker): Promise<void> {
    const { group, worker } = this.#parts;
    const isIdle = (): boolean => !this.areOthersRunning && worker.running === 0 && group.hooks.runningHandlers === 0;
    const isNeeded = (): boolean => !isIdle() && this.#awaitedJobs().names.length > 0;
    while ((await this.#until(() => stopped.isOver() || isNeeded())) && !stopped.isOver()) {
      const stop = stopped.resume();
      this.#resumed++;
      await this.#until(() => {
        if (stopped.isOver() || isIdle()) return true;
        const jobs = this.#awaitedJobs();
        worker.nameAwaited(jobs);
        return false;
      });
      if (--this.#resumed === 0) void this.#endNaming();
      stop();
    }
  }

  /**
   * Makes the drain wait for a job that it has started, and for that job's result. A handler that awaits the job holds
   * the drain itself. So the job is only a task, which the timeout hands back without making the drain fail.
   */
  holdDrain(job: string, isRunning: () => boolean): void {
    const { peer, group, worker } = this.#parts;
    const task = { name: `the awaited job ${job} of the queue ${JSON.stringify(group.queue)}` };
    const endTask = peer.onDrain({ tasks: () => [task] });
    void group.changes
      .until(() => !isRunning())
      .then(() => {
        // While a job from before the drain runs, the endpoint's hook waits for all results. More hooks would pile up.
        if (worker.busySince === Number.POSITIVE_INFINITY) peer.onDrain(() => this.finished());
        endTask();
      });
    group.changes.notify();
  }

  /**
   * Resolves when `isOver`, or when the peer's other queues run only jobs that the drain has started, and no responder
   * is running. A drain hook that waited for those jobs would make the drain fail at its timeout.
   */
  async untilOnlyTasksRun(isOver: () => boolean): Promise<void> {
    const { group, others } = this.#parts;
    const areTasks = (): boolean => others().every(({ busySince }) => busySince === Number.POSITIVE_INFINITY);
    await this.#until(() => isOver() || (this.areOthersRunning && areTasks() && group.hooks.runningResponders === 0));
  }

  /**
   * Like `Worker.finished`, but it also resolves while only awaited jobs run, which each hold the drain themselves. A
   * drain stops its listeners only after its earlier hooks have ended, and a listener may keep awaiting new jobs.
   */
  finished(): Promise<void> {
    const { worker } = this.#parts;
    return worker.finished(() => worker.running > 0 && worker.busySince === Number.POSITIVE_INFINITY);
  }

  /**
   * Tells the leader that no more jobs are awaited. The list stays empty while jobs run, because the leader's handover
   * would otherwise wait for them, and could time out.
   */
  async #endNaming(): Promise<void> {
    const { worker } = this.#parts;
    if (worker.running > 0) {
      worker.nameAwaited(noNames);
      await this.#until(() => worker.running === 0 || this.#resumed > 0);
    }
    if (this.#resumed === 0) worker.nameAwaited(undefined);
  }

  /** The result stays the same object until its content changes. */
  #awaitedJobs(): AwaitedNames {
    if (this.#hasOtherWorker) return noNames;
    if (this.#checksLeft-- > 0) return this.#awaited;
    const all = [...this.#notedWaits, ...this.#parts.waits.origins];
    this.#checksLeft = Math.floor(all.length / waitsPerCheck);
    const counts = this.#waitTest();
    const waits = all.filter(([, origin]) => counts(origin));
    const before = this.#awaited;
    const names = this.#namesOf(waits.map(([name]) => name));
    // Between two waits of a loop, the worker still accepts the siblings that are on their way.
    const lastBefore = before.added?.last ?? 0;
    const last = waits.length === 0 ? lastBefore : waits.reduce((max, [, one]) => Math.max(max, one.lastAdded), 0);
    const isSame = names.length === before.names.length && names.every((name, at) => name === before.names[at]);
    if (!isSame || last !== lastBefore) this.#awaited = { names, added: { first: this.#firstAdded, last } };
    return this.#awaited;
  }

  /**
   * The names that fit in a message, from both ends of the list. The oldest waits are for the jobs that come first. But
   * those of BullMQ may be for jobs that have finished in another process, so the newest are needed too.
   */
  #namesOf(all: readonly string[]): string[] {
    const names = new Set<string>();
    for (let count = 0, bytes = 0; count < all.length && names.size < namedMax; count++) {
      const name = all.at(count % 2 === 0 ? count / 2 : -(count + 1) / 2)!;
      if (names.has(name)) continue;
      bytes += Buffer.byteLength(JSON.stringify(name)) + 1;
      if (bytes > this.#parts.group.pageBytes) break;
      names.add(name);
    }
    return [...names];
  }

  /** Returns a function that tells whether a handler that is still running may have begun a given wait for a job. */
  #waitTest(): (origin: WaitOrigin) => boolean {
    const { group, others } = this.#parts;
    const oldestJobAt = Math.min(...others().map(({ busySince }) => busySince));
    const hasHandlers = group.hooks.runningHandlers > 0;
    return ({ context, begunAt, hadHandlers }) =>
      context?.isRunning === true || oldestJobAt <= begunAt || (hadHandlers && hasHandlers);
  }

  /** A worker that stays can't be cut off, so it gets the jobs. But a draining leader may start none there. */
  get #hasOtherWorker(): boolean {
    const { members, self, leader } = this.#parts.group;
    return !leader?.replica.isDraining && members.some(({ name, worker }) => worker === "active" && name !== self);
  }

  /** @returns false if the queue has ended */
  async #until(isMet: () => boolean): Promise<boolean> {
    const { changes } = this.#parts.group;
    while (!(await changes.until(isMet, checkIntervalMs))) {
      if (changes.isEnded) return false;
      this.#checksLeft = 0;
    }
    return true;
  }
}
