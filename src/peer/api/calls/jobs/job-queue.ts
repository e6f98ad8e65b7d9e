/**
 * The jobs of one topic at their dispatcher. A job stays here until a worker grants a credit for it: see
 * `worker-slots.ts`. The queue announces its *demand*, the number of waiting jobs, to as few workers as could cover it,
 * and to more if those turn out to be full.
 */
import type { CallSources } from "../call.ts";
import { contentOf } from "../control.ts";
import type { Provider } from "../providers.ts";
import { type WaitingJob, WaitingJobs } from "./waiting-jobs.ts";

/** Delay before renewing a demand that has ended. Some failures are immediate, and would cause a busy loop. */
const renewDelayMs = 100;
/** If a worker has not reacted to a demand after this time, it may be blocked, so other workers are asked too. */
const reactionMs = 100;
/** Delay of the `no-worker` event. It is longer than most restarts of a worker. */
const noWorkerMs = 5_000;

/** This queue's view of one worker. */
interface WorkerState {
  /** Number of this queue's jobs in flight at the worker. */
  open: number;
  /** The number of waiting jobs that was last reported to the worker. */
  demand: number;
  /** Token of the pending `demand` request. */
  token: number | undefined;
  /** Whether the worker seems to have no free slots. Otherwise a credit for the whole demand is expected promptly. */
  isFull: boolean;
  isPaused: boolean;
  stopTimer: (() => void) | undefined;
}

/**
 * The ordinary jobs of one topic, or the isolated ones. Each worker has no demand from this queue, is expected to grant
 * a credit, is full, or is paused after dropping a demand. It has at most one pending `demand` request, and gets a job
 * only against a credit.
 *
 * Specification: docs/internals/protocol/calls.md, "Job credits".
 */
export class JobQueue {
  readonly isIsolated: boolean;
  readonly #advanceSoon: () => void;
  readonly #topic: string;
  readonly #sources: CallSources;
  readonly #states = new Map<Provider, WorkerState>();
  readonly #jobs = new WaitingJobs();
  /** Cancels the timer for when a retry may return to a worker where it has failed. */
  #stopRetryTimer: (() => void) | undefined;
  /** Cancels the `no-worker` timer. Set while jobs are waiting and no worker exists. */
  #stopNoWorkerTimer: (() => void) | undefined;

  constructor(topic: string, isIsolated: boolean, sources: CallSources) {
    this.#topic = topic;
    this.isIsolated = isIsolated;
    this.#sources = sources;
    this.#advanceSoon = sources.schedule.once(() => this.advance());
  }

  /** Number of jobs that wait for a worker. */
  get waiting(): number {
    return this.#jobs.size;
  }

  add(job: WaitingJob): void {
    this.#jobs.add(job);
    this.#advanceSoon();
  }

  remove(job: WaitingJob): void {
    this.#jobs.remove(job);
    this.#advanceSoon();
  }

  /** Brings the demand at each worker up to date. */
  advance(): void {
    this.#stopRetryTimer?.();
    if (this.#jobs.size + this.#states.size === 0 && this.#stopNoWorkerTimer === undefined) return;
    const workers = this.#workers();
    const { schedule } = this.#sources;
    const { now } = schedule;
    const living = new Set(workers);
    for (const [worker, state] of this.#states) {
      const isWanted = living.has(worker) && this.#jobs.countFor(now, worker, workers) > 0;
      if (!isWanted && state.demand > 0) this.#demand(worker, 0);
      if (state.open === 0 && !living.has(worker)) this.#states.delete(worker);
    }
    for (const [jobs, eligible] of this.#jobs.demands(now, workers)) this.#spread(jobs, eligible);
    this.#stopRetryTimer = schedule.after(this.#jobs.nextChangeAt(now, workers) - now, () => this.advance());
    this.#watchForWorkers();
  }

  /** Sends up to `count` jobs to the worker that granted a credit. @returns the demand that remains registered there */
  credit(from: { readonly origin: string; readonly epoch: number }, count: number): number {
    const { now } = this.#sources.schedule;
    const workers = this.#workers();
    const worker = workers.find(({ peer }) => peer.id === from.origin && peer.epoch === from.epoch);
    this.#advanceSoon();
    if (worker === undefined) {
      // The credit is from a suspect or unknown worker, and answering 0 ends the demand there. End it here too, or it
      // would never be renewed if the worker recovers before the next update.
      for (const [{ peer }, state] of this.#states) if (peer.id === from.origin) this.#endDemand(state);
      return 0;
    }
    const state = this.#stateOf(worker);
    for (let sent = 0; sent < count; sent++) {
      const job = this.#jobs.pick(now, worker, workers);
      if (job === undefined) break;
      state.open++;
      job.sendTo(worker);
    }
    if (state.demand === 0) return 0;
    const left = this.#jobs.countFor(now, worker, workers);
    const isCovered = !state.isFull && count >= state.demand && left <= this.#expected(workers) - state.demand;
    state.stopTimer?.();
    if (left === 0 || isCovered) this.#endDemand(state);
    else Object.assign(state, { demand: left, isFull: true });
    return state.demand;
  }

  /** Records that a job is no longer in flight at this worker. */
  released(worker: Provider): void {
    this.#stateOf(worker).open--;
    this.#advanceSoon();
  }

  /** Records that a worker's handler has returned a result, or has thrown. */
  handled(worker: Provider, outcome: "succeeded" | "failed"): void {
    this.#jobs.breakerOf(worker)[outcome]();
  }

  #workers(): Provider[] {
    const { providers } = this.#sources;
    return providers.prepare() ? providers.workers(this.#topic).filter(({ peer }) => peer.status === "alive") : [];
  }

  /** The total demand at workers that are not full, which is how many slots they are expected to grant promptly. */
  #expected(workers: readonly Provider[]): number {
    return workers.reduce((sum, worker) => {
      const state = this.#states.get(worker);
      return state === undefined || state.isFull ? sum : sum + state.demand;
    }, 0);
  }

  /**
   * Spreads the demand for `jobs` over workers. Trying busy workers one by one would take many round trips, so each
   * full or paused worker raises the total demand by another `jobs`.
   */
  #spread(jobs: number, workers: readonly Provider[]): void {
    const { providers, random } = this.#sources;
    const usable = workers.filter((worker) => {
      const state = this.#states.get(worker);
      return state === undefined || !(state.isFull || state.isPaused);
    });
    let missing = jobs * (1 + workers.length - usable.length) - this.#expected(workers);
    if (missing <= 0) return;
    const shares = usable.map((worker) => {
      const { open = 0, demand = 0 } = this.#states.get(worker) ?? {};
      worker.joinRoundRobin(random);
      const slots = this.isIsolated ? 1 : worker.concurrency(this.#topic);
      return { worker, open, slots, before: demand, demand };
    });
    for (; missing > 0; missing--) {
      const best = leastLoaded(shares, jobs);
      if (best === undefined) break;
      best.demand++;
      best.worker.takeTurn(providers.nextTurn());
    }
    for (const { worker, before, demand } of shares) {
      if (demand > before) this.#demand(worker, demand);
      // Our own jobs already fill this worker. Register the demand anyway, to get its next free slot.
      else if (missing > 0 && demand === 0) this.#demand(worker, jobs, true);
    }
  }

  /** Tells a worker how many jobs are waiting. The request stays pending for as long as the demand is registered. */
  #demand(worker: Provider, jobs: number, isFull = false): void {
    const { unicast, schedule } = this.#sources;
    const state = this.#stateOf(worker);
    if (state.token !== undefined) unicast.forget(state.token);
    if (jobs === 0) this.#endDemand(state);
    else if (state.demand === 0 && !isFull) {
      state.stopTimer = schedule.after(reactionMs, () => {
        state.isFull = true;
        this.advance();
      });
    }
    Object.assign(state, { demand: jobs, isFull });
    const ended = (): void =>
      schedule.soon(() => {
        if (state.token !== token) return;
        this.#endDemand(state);
        this.#pause(state);
        this.advance();
      });
    const content = contentOf({ type: "demand", topic: this.#topic, jobs, isIsolated: this.isIsolated });
    const handler = { answered: ended, missing: ended };
    // Our reply to a credit also carries a demand, and is queued behind the jobs. Use the same ordering key, or that
    // stale demand could overwrite this one.
    const token = unicast.question(worker.peer.id, "job", content, Number.POSITIVE_INFINITY, handler);
    if (jobs > 0) state.token = token;
    else unicast.forget(token);
  }

  #endDemand(state: WorkerState): void {
    if (state.token !== undefined) this.#sources.unicast.forget(state.token);
    state.stopTimer?.();
    Object.assign(state, { demand: 0, token: undefined, isFull: false });
  }

  #pause(state: WorkerState): void {
    state.isPaused = true;
    this.#sources.schedule.after(renewDelayMs, () => {
      state.isPaused = false;
      this.advance();
    });
  }

  #stateOf(worker: Provider): WorkerState {
    let state = this.#states.get(worker);
    if (state === undefined) {
      state = { open: 0, demand: 0, isFull: false, isPaused: false, token: undefined, stopTimer: undefined };
      this.#states.set(worker, state);
    }
    return state;
  }

  #watchForWorkers(): void {
    const { providers, schedule, report } = this.#sources;
    const topic = this.#topic;
    if (this.#jobs.size === 0 || providers.workers(topic).length > 0) {
      this.#stopNoWorkerTimer?.();
      this.#stopNoWorkerTimer = undefined;
      return;
    }
    this.#stopNoWorkerTimer ??= schedule.after(noWorkerMs, () => {
      const message = `jobs on ${JSON.stringify(topic)} wait, but no peer works on this topic: check its name, or start a worker`;
      report({ type: "no-worker", topic, waitingJobs: this.waiting, message });
    });
  }
}

interface Share {
  readonly worker: Provider;
  readonly open: number;
  readonly slots: number;
  demand: number;
}

/** The worker with the fewest jobs per slot, with round robin among equals. Undefined if all are full. */
function leastLoaded(shares: readonly Share[], demandMax: number): Share | undefined {
  let best: Share | undefined;
  let bestLoad = 1;
  for (const share of shares) {
    const load = (share.open + share.demand) / share.slots;
    if (share.demand >= demandMax) continue;
    if (load < bestLoad || (load === bestLoad && best !== undefined && share.worker.turn < best.worker.turn)) {
      best = share;
      bestLoad = load;
    }
  }
  return best;
}
