/**
 * The slots of one worker, which all dispatchers share. A dispatcher registers its demand, and gets credits as slots
 * become free. So a job travels once, and does not wait behind a long one while another worker is free.
 */

import type { Schedule } from "../../scheduling/schedule.ts";
import type { InboundCall, Worker } from "../inbound-call.ts";
import type { Handler } from "../run.ts";
import { HandlerCost } from "../run-queue.ts";
import type { Isolation } from "./isolation.ts";

/**
 * A paused dispatcher must not block slots, so an unused credit releases its slots after this time and becomes
 * *overdue*. The credit stays valid, and its jobs get the next free slots. The time exceeds an intercontinental round
 * trip.
 */
const creditHoldMs = 500;
/**
 * If a job arrives on an overdue credit and finds no slot for this long, it is returned to its dispatcher, provided
 * that there are other workers.
 */
const lateJobMaxMs = 5_000;

/** What all workers of one peer share. */
export interface SharedByWorkers {
  readonly isolation: Isolation;
  /** The current worker of each topic. */
  readonly workers: ReadonlyMap<string, WorkerSlots>;
  /**
   * The number of running jobs by topic. Jobs of a worker that was removed still count, so they occupy slots of the
   * topic's next worker.
   */
  readonly running: Map<string, number>;
}

/** The waiting jobs of one dispatcher. */
export interface Demand {
  /** Names the dispatcher's process. */
  readonly dispatcher: string;
  readonly jobs: number;
  /** Whether each job must run alone, because it may crash the process. */
  readonly isIsolated: boolean;
  /**
   * Lets the dispatcher send `count` jobs. 0 tells it that this worker is full.
   *
   * @param settle - must be called once, after these jobs have arrived, with the number of jobs that still wait at the
   *   dispatcher, or with undefined if the dispatcher can't be reached
   */
  credit(count: number, settle: (jobs: number | undefined) => void): void;
  /** Tells the dispatcher that it gets no further credit for this demand. */
  end(): void;
}

/** A registered demand, with its state in the fair queue. */
interface QueuedDemand {
  demand: Demand;
  jobs: number;
  /** Slots granted to the dispatcher by credits that it has not answered yet. */
  credited: number;
  /** Number of credits unanswered after {@link creditHoldMs}. While there are any, this demand gets no new credit. */
  overdue: number;
  /** The round of this demand's next turn. A credit for n slots costs it n rounds, as in fair queuing. */
  round: number;
  /** Whether the dispatcher has yet to hear from this worker. */
  isNew: boolean;
  /** When the peer began to hold back other jobs, so that this demand's isolated job can run alone. */
  emptyingSince: number | undefined;
}

/**
 * The slots of one call of `peer.work`. Each is free, held by a credit, or running a job. Overdue credits can bring
 * more jobs than there are slots, but never more than `concurrency` run. No method may be called during a core input.
 *
 * Specification: docs/internals/protocol/calls.md, "Job credits".
 */
export class WorkerSlots implements Handler {
  readonly kind = "work";
  readonly topic: string;
  readonly handle: Worker;
  readonly concurrency: number;
  readonly cost = new HandlerCost();
  readonly #schedule: Schedule;
  readonly #isolation: Isolation;
  readonly #shared: SharedByWorkers;
  readonly #grantSoon: () => void;
  /** Waits a turn of the event loop before granting, so that the slots of jobs that end together share one credit. */
  readonly #grantAfterTurn: () => void;
  /** The registered demands by {@link keyOf}. Within a round, they are served in insertion order. */
  readonly #demands = new Map<string, QueuedDemand>();
  /** Jobs that have come on overdue credits, with the functions that start them. */
  readonly #waiting = new Map<InboundCall, () => void>();
  /**
   * Dispatchers that had a job returned because it arrived too late for its slot. Their next credit never becomes
   * overdue. Otherwise the job could travel back and forth forever.
   */
  readonly #slow = new Set<string>();
  /** Number of slots reserved by outstanding credits. */
  #held = 0;
  #round = 0;

  constructor(
    work: Pick<WorkerSlots, "topic" | "handle" | "concurrency">,
    schedule: Schedule,
    shared: SharedByWorkers,
  ) {
    this.topic = work.topic;
    this.handle = work.handle;
    this.concurrency = work.concurrency;
    this.#schedule = schedule;
    this.#isolation = shared.isolation;
    this.#shared = shared;
    this.#grantSoon = schedule.once(() => this.#grantSlots());
    this.#grantAfterTurn = schedule.once(this.#grantSoon, (run) => schedule.runner.nextTurn().then(run));
  }

  /** Number of slots that are neither taken by a job nor reserved by a credit. */
  get free(): number {
    return this.concurrency - this.#running - this.#waiting.size - this.#held;
  }

  admit(job: InboundCall, start: () => void, refuse: () => void): void {
    if (job.credit === "isolated") this.#isolation.begin(job);
    this.#isolation.occupy(1);
    this.#waiting.set(job, start);
    this.#startWaiting();
    if (this.#waiting.has(job)) this.#returnLater(job, refuse);
  }

  /** Frees a job's slot. */
  ended(job: InboundCall): void {
    if (!this.#waiting.delete(job)) this.#countRunning(-1);
    this.#isolation.occupy(-1);
    this.#startWaiting();
    const successor = this.#shared.workers.get(this.topic);
    if (successor !== undefined && successor !== this) {
      successor.#startWaiting();
      successor.#grantSoon();
    }
    if (this.#demands.size === 0) return;
    if (this.#running > 0) this.#grantAfterTurn();
    // Defer the grant after an isolated job, so that the workers of other topics, which it has blocked, go first.
    else if (job.credit !== "credited" || this.#schedule.isEnded) this.#grantSoon();
    // The worker is idle until the next job arrives, so send the credit ahead of the result.
    else this.#grantSlots();
  }

  /**
   * Ends an isolation once the job's reply is acknowledged or lost. If it ended earlier, the next job could crash the
   * process before that reply is delivered.
   */
  settled(job: InboundCall): void {
    this.#isolation.end(job);
  }

  /** Adds or updates a dispatcher's demand, which keeps its queue position. A demand for 0 jobs is removed. */
  register(demand: Demand): void {
    const key = keyOf(demand);
    const { jobs } = demand;
    const queued = this.#demands.get(key);
    if (jobs === 0) this.#demands.delete(key);
    else if (queued !== undefined) Object.assign(queued, { demand, jobs, isNew: true });
    else {
      const round = this.#round + 1;
      this.#demands.set(key, { demand, jobs, credited: 0, overdue: 0, round, isNew: true, emptyingSince: undefined });
    }
    this.#grantSoon();
  }

  /** Drops the demands of matching dispatchers. Pass `notifies: false` if they have left, and need no reply. */
  dismiss(matches: (dispatcher: string) => boolean, notifies = true): void {
    for (const dispatcher of this.#slow) if (matches(dispatcher)) this.#slow.delete(dispatcher);
    for (const [key, { demand }] of this.#demands) {
      if (matches(demand.dispatcher) && this.#demands.delete(key) && notifies) demand.end();
    }
    this.#grantSoon();
  }

  get #running(): number {
    return this.#shared.running.get(this.topic) ?? 0;
  }

  #countRunning(step: 1 | -1): void {
    const count = this.#running + step;
    if (count > 0) this.#shared.running.set(this.topic, count);
    else this.#shared.running.delete(this.topic);
  }

  /**
   * Sends a job back to its dispatcher if no slot frees up in time. Otherwise it could wait here for hours while
   * another worker is idle.
   */
  #returnLater(job: InboundCall, refuse: () => void): void {
    this.#schedule.after(lateJobMaxMs, () => {
      if (!this.#waiting.has(job)) return;
      if (!this.#hasOtherWorkers()) return this.#returnLater(job, refuse);
      this.#slow.add(job.process);
      refuse();
    });
  }

  #hasOtherWorkers(): boolean {
    if (this.#shared.workers.get(this.topic) !== this) return true;
    return this.#schedule.runner.call((core) =>
      core.peers().some(({ id, epoch, status, isSelf }) => {
        if (isSelf || id === undefined || status !== "alive") return false;
        return (core.topics.of(id, epoch)?.match("works", this.topic) ?? 0) > 0;
      }),
    );
  }

  #startWaiting(): void {
    for (const [job, start] of this.#waiting) {
      if (this.#running >= this.concurrency || this.#schedule.isEnded) return;
      this.#waiting.delete(job);
      this.#countRunning(1);
      start();
    }
  }

  /** The next dispatcher gets all the free slots that it can use, so that quick jobs travel in groups. */
  #grantSlots(): void {
    const isolation = this.#isolation;
    const wake = this.#grantSoon;
    isolation.withdraw(wake);
    while (this.free > 0) {
      const queued = this.#nextDemand();
      if (queued === undefined || isolation.holdsBack(wake)) break;
      if (queued.demand.isIsolated) {
        queued.emptyingSince ??= this.#schedule.now;
        if (!isolation.reserve(queued.demand.dispatcher, queued.emptyingSince, wake)) break;
        queued.emptyingSince = undefined;
        this.#credit(queued, 1);
      } else this.#credit(queued, Math.min(queued.jobs - queued.credited, this.free));
    }
    for (const queued of this.#demands.values()) if (queued.isNew) this.#credit(queued, 0);
  }

  #nextDemand(): QueuedDemand | undefined {
    let next: QueuedDemand | undefined;
    for (const queued of this.#demands.values()) {
      if (queued.jobs <= queued.credited || queued.overdue > 0) continue;
      if (queued.demand.isIsolated && this.#isolation.isTaken(this.#grantSoon)) continue;
      if (next === undefined || queued.round < next.round) next = queued;
    }
    return next;
  }

  #credit(queued: QueuedDemand, count: number): void {
    const { demand } = queued;
    const key = keyOf(demand);
    const hold = (step: 1 | -1): void => {
      this.#held += step * count;
      this.#isolation.occupy(step * count);
    };
    let isOverdue = false;
    const holdMs = count === 0 || this.#slow.delete(demand.dispatcher) ? Number.POSITIVE_INFINITY : creditHoldMs;
    const stopTimer = this.#schedule.after(holdMs, () => {
      isOverdue = true;
      queued.overdue++;
      hold(-1);
      this.#grantSoon();
    });
    hold(1);
    queued.credited += count;
    queued.isNew = false;
    if (count > 0 && this.#demands.delete(key)) {
      this.#demands.set(key, queued);
      this.#round = Math.max(this.#round, queued.round);
      queued.round = this.#round + count;
    }
    demand.credit(count, (jobs) => {
      stopTimer();
      if (isOverdue) queued.overdue--;
      else hold(-1);
      if (demand.isIsolated && count > 0) this.#isolation.end(undefined);
      queued.credited -= count;
      // The reply describes the dispatcher's current demand, which may have replaced the one that was credited.
      const present = this.#demands.get(key);
      if (jobs === undefined) present?.demand.end();
      if (!jobs) this.#demands.delete(key);
      else if (present !== undefined) present.jobs = jobs;
      this.#grantSoon();
    });
  }
}

function keyOf({ dispatcher, isIsolated }: Demand): string {
  return isIsolated ? `${dispatcher} isolated` : dispatcher;
}
