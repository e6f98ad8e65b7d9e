/**
 * The slots of one worker, which all dispatchers share. A dispatcher registers its demand, and gets credits as slots
 * become free. So a job travels once, and does not wait behind a long one while another worker is free.
 */
import type { Schedule } from "../scheduling/schedule.js";
import type { Isolation } from "./isolation.js";
import type { LiveQuestion, Worker } from "../calls/inbound-call.js";
import { HandlerCost } from "../calls/run-queue.js";
import type { Handler } from "../calls/runs.js";

/**
 * A paused dispatcher must not block slots, so an unused credit releases them after this time and becomes *overdue*. It
 * stays valid, and its jobs get the next free slots. This exceeds an intercontinental round trip.
 */
const creditHoldMs = 500;
/** A job from an overdue credit that finds no slot for this long is returned, if there are other workers. */
const lateJobMaxMs = 5_000;

/** What all workers of one peer share. */
export interface SharedByWorkers {
  readonly isolation: Isolation;
  /** The present worker of each topic. */
  readonly workers: ReadonlyMap<string, WorkerSlots>;
  /** The number of running jobs by topic. It includes those of an ended worker, which fill the slots of its successor. */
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
   * @param settle - to be called once, after these jobs have come, with the number of those that still wait; undefined
   *   if the dispatcher can't be reached
   */
  credit(count: number, settle: (jobs: number | undefined) => void): void;
  /** Tells the dispatcher that it gets no further credit for this demand. */
  end(): void;
}

/** A registered demand, with its state in the fair queue. */
interface Place {
  demand: Demand;
  jobs: number;
  /** Slots of its unsettled credits. */
  credited: number;
  /** Number of its credits that are overdue. It gets no others meanwhile. */
  overdue: number;
  /** The round of its next turn. A credit for n slots costs it n rounds, as in fair queuing. */
  round: number;
  /** Whether its dispatcher has yet to hear from this worker. */
  isNew: boolean;
  /** Since when slots stay empty for its isolated job. */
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
  readonly #handOutSoon: () => void;
  /** Waits a turn of the event loop before granting, so that the slots of jobs that end together share one credit. */
  readonly #handOutAfterTurn: () => void;
  /** The registered demands by {@link keyOf}. Within a round, they are served in insertion order. */
  readonly #line = new Map<string, Place>();
  /** Jobs that have come on overdue credits, with the functions that start them. */
  readonly #waiting = new Map<LiveQuestion, () => void>();
  /**
   * Dispatchers whose late job was returned. Their next credit never becomes overdue, or the job could bounce forever.
   */
  readonly #slow = new Set<string>();
  /** Slots that credits hold. */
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
    this.#handOutSoon = schedule.once(() => this.#handOut());
    this.#handOutAfterTurn = schedule.once(this.#handOutSoon, (run) => schedule.runner.nextTurn().then(run));
  }

  /** Slots that neither a job nor a credit has. */
  get free(): number {
    return this.concurrency - this.#running - this.#waiting.size - this.#held;
  }

  admit(job: LiveQuestion, start: () => void, refuse: () => void): void {
    if (job.credit === "isolated") this.#isolation.begin(job);
    this.#isolation.occupy(1);
    this.#waiting.set(job, start);
    this.#startWaiting();
    if (this.#waiting.has(job)) this.#returnLater(job, refuse);
  }

  /**
   * Frees a job's slot. A dispatcher on release 0.3 would reuse it, so that one is told `full` if others are waiting.
   */
  ended(job: LiveQuestion): "full" | undefined {
    if (!this.#waiting.delete(job)) this.#countRunning(-1);
    this.#isolation.occupy(-1);
    this.#startWaiting();
    const successor = this.#shared.workers.get(this.topic);
    if (successor !== undefined && successor !== this) {
      successor.#startWaiting();
      successor.#handOutSoon();
    }
    if (this.#line.size === 0) return undefined;
    if (this.#running > 0) this.#handOutAfterTurn();
    // Defer the grant after an isolated job, so that the workers of other topics, which it has blocked, go first.
    else if (job.credit !== "credited" || this.#schedule.isEnded) this.#handOutSoon();
    // The worker is idle until the next job arrives, so send the credit ahead of the result.
    else this.#handOut();
    return job.credit === undefined ? "full" : undefined;
  }

  /** The next job may crash this process, so it must not start while the reply to an isolated one is on its way. */
  settled(job: LiveQuestion): void {
    this.#isolation.end(job);
  }

  /** Replaces the earlier demand of that dispatcher, and keeps its place. Without jobs, it ends that demand. */
  register(demand: Demand): void {
    const key = keyOf(demand);
    const { jobs } = demand;
    const place = this.#line.get(key);
    if (jobs === 0) this.#line.delete(key);
    else if (place !== undefined) Object.assign(place, { demand, jobs, isNew: true });
    else {
      const round = this.#round + 1;
      this.#line.set(key, { demand, jobs, credited: 0, overdue: 0, round, isNew: true, emptyingSince: undefined });
    }
    this.#handOutSoon();
  }

  /** Drops the demands of matching dispatchers. Pass `notifies: false` if they have left, and need no reply. */
  dismiss(isMeant: (dispatcher: string) => boolean, tells = true): void {
    for (const dispatcher of this.#slow) if (isMeant(dispatcher)) this.#slow.delete(dispatcher);
    for (const [key, { demand }] of this.#line) {
      if (isMeant(demand.dispatcher) && this.#line.delete(key) && tells) demand.end();
    }
    this.#handOutSoon();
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
   * Returns a job that still has no slot after a while. The running jobs may take hours, while another worker is idle.
   */
  #returnLater(job: LiveQuestion, refuse: () => void): void {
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
  #handOut(): void {
    const isolation = this.#isolation;
    const wake = this.#handOutSoon;
    isolation.withdraw(wake);
    while (this.free > 0) {
      const place = this.#nextPlace();
      if (place === undefined || isolation.holdsBack(wake)) break;
      if (place.demand.isIsolated) {
        place.emptyingSince ??= this.#schedule.now;
        if (!isolation.reserve(place.demand.dispatcher, place.emptyingSince, wake)) break;
        place.emptyingSince = undefined;
        this.#credit(place, 1);
      } else this.#credit(place, Math.min(place.jobs - place.credited, this.free));
    }
    for (const place of this.#line.values()) if (place.isNew) this.#credit(place, 0);
  }

  #nextPlace(): Place | undefined {
    let next: Place | undefined;
    for (const place of this.#line.values()) {
      if (place.jobs <= place.credited || place.overdue > 0) continue;
      if (place.demand.isIsolated && this.#isolation.isTaken(this.#handOutSoon)) continue;
      if (next === undefined || place.round < next.round) next = place;
    }
    return next;
  }

  #credit(place: Place, count: number): void {
    const { demand } = place;
    const key = keyOf(demand);
    const hold = (step: 1 | -1): void => {
      this.#held += step * count;
      this.#isolation.occupy(step * count);
    };
    let isOverdue = false;
    const holdMs = count === 0 || this.#slow.delete(demand.dispatcher) ? Number.POSITIVE_INFINITY : creditHoldMs;
    const stopTimer = this.#schedule.after(holdMs, () => {
      isOverdue = true;
      place.overdue++;
      hold(-1);
      this.#handOutSoon();
    });
    hold(1);
    place.credited += count;
    place.isNew = false;
    if (count > 0 && this.#line.delete(key)) {
      this.#line.set(key, place);
      this.#round = Math.max(this.#round, place.round);
      place.round = this.#round + count;
    }
    demand.credit(count, (jobs) => {
      stopTimer();
      if (isOverdue) place.overdue--;
      else hold(-1);
      if (demand.isIsolated && count > 0) this.#isolation.end(undefined);
      place.credited -= count;
      // The reply describes the dispatcher's current demand, which may have replaced the one that was credited.
      const present = this.#line.get(key);
      // In release 0.4, a later demand can overtake this answer. A dispatcher that still waits must then ask again.
      const mayBeStale = jobs === 0 && present?.demand !== demand;
      if (jobs === undefined || mayBeStale) present?.demand.end();
      if (!jobs) this.#line.delete(key);
      else if (present !== undefined) present.jobs = jobs;
      this.#handOutSoon();
    });
  }
}

function keyOf({ dispatcher, isIsolated }: Demand): string {
  return isIsolated ? `${dispatcher} isolated` : dispatcher;
}
