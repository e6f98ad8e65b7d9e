/**
 * The jobs of one topic at their dispatcher. A job stays here until a worker gives a credit for it: see
 * `worker-slots.ts`. The queue tells its demand to as few workers as may cover it, and to more while these are full.
 */
import { Heap } from "../../core/heap.js";
import { PushedJobs } from "../../legacy/api/pushed-jobs.js";
import type { CallSources } from "./call.js";
import { contentOf } from "./control.js";
import type { Provider } from "./providers.js";

/** The pause after a worker has ended a demand. Some failures come at once, and would repeat without end. */
const againMs = 100;
/** A worker that has not reacted to a demand after this time may be blocked, so others are asked too. */
const reactionMs = 100;
/** Longer than most restarts of a worker. */
const noWorkerMs = 5_000;

/** What the queue needs of a job. */
export interface WaitingJob {
  /** Earlier jobs have lower numbers. */
  readonly number: number;
  /** The workers whose handlers have thrown an error for it. */
  readonly failedAt: readonly Provider[];
  /** Its index in its heap; -1 if it does not wait. */
  place: number;
  /** Removes it from the queue, and sends it. */
  sendTo(worker: Provider): void;
}

/** What this queue has with one worker. */
interface WorkerState {
  /** Its jobs there. */
  open: number;
  /** The number of waiting jobs that the worker was told last. */
  demand: number;
  /** The question that registers the demand. */
  token: number | undefined;
  /** False while a credit for the whole demand is expected at once. */
  isFull: boolean;
  isPaused: boolean;
  stopTimer: (() => void) | undefined;
  /** Only for a worker of release 0.3. */
  pushed: PushedJobs | undefined;
}

/** The waiting jobs that have failed at the same workers. Most have failed at none. */
interface Line {
  readonly failedAt: readonly Provider[];
  /** The oldest first, so a job that comes back is next. */
  readonly jobs: Heap<WaitingJob>;
}

/** The ordinary jobs of one topic, or the isolated ones. */
export class JobQueue {
  readonly isIsolated: boolean;
  readonly #goOnSoon: () => void;
  readonly #topic: string;
  readonly #sources: CallSources;
  readonly #states = new Map<Provider, WorkerState>();
  /** By {@link lineOf}. None of them is empty. */
  readonly #lines = new Map<string, Line>();
  /** Set while jobs wait and no worker exists. */
  #stopNotice: (() => void) | undefined;

  constructor(topic: string, isIsolated: boolean, sources: CallSources) {
    this.#topic = topic;
    this.isIsolated = isIsolated;
    this.#sources = sources;
    this.#goOnSoon = sources.schedule.once(() => this.goOn());
  }

  /** Number of jobs that wait for a worker. */
  get waiting(): number {
    return sizeOf([...this.#lines.values()]);
  }

  add(job: WaitingJob): void {
    const { failedAt } = job;
    const line: Line = this.#lines.get(lineOf(job)) ?? { failedAt, jobs: new Heap((a, b) => a.number < b.number) };
    this.#lines.set(lineOf(job), line);
    line.jobs.add(job);
    this.#goOnSoon();
  }

  remove(job: WaitingJob): void {
    const { jobs } = this.#lines.get(lineOf(job))!;
    jobs.remove(job).place = -1;
    if (jobs.items.length === 0) this.#lines.delete(lineOf(job));
    this.#goOnSoon();
  }

  /** Brings the demand at each worker up to date. */
  goOn(): void {
    if (this.#lines.size + this.#states.size === 0 && this.#stopNotice === undefined) return;
    const workers = this.#workers();
    const living = new Set(workers);
    for (const [worker, state] of this.#states) {
      const isWanted = living.has(worker) && this.#linesFor(worker, workers).length > 0;
      if (!isWanted && state.demand > 0) this.#demand(worker, 0);
      if (state.open === 0 && !living.has(worker)) this.#states.delete(worker);
    }
    for (const line of this.#lines.values()) this.#spread(line.jobs.items.length, workersFor(line, workers));
    this.#watchForWorkers();
  }

  /** Sends up to `count` jobs to a process. @returns the demand that it has from now on */
  credit(from: { readonly origin: string; readonly epoch: number }, count: number): number {
    const workers = this.#workers();
    const worker = workers.find(({ peer }) => peer.id === from.origin && peer.epoch === from.epoch);
    this.#goOnSoon();
    if (worker === undefined) {
      // The answer ends the demand, also if this worker is no suspect any more when the queue goes on.
      for (const [{ peer }, state] of this.#states) if (peer.id === from.origin) this.#endDemand(state);
      return 0;
    }
    const state = this.#stateOf(worker);
    for (let sent = 0; sent < count; sent++) {
      const heads = this.#linesFor(worker, workers).map(({ jobs }) => jobs.items[0]!);
      if (heads.length === 0) break;
      state.open++;
      heads.reduce((one, other) => (other.number < one.number ? other : one)).sendTo(worker);
    }
    if (state.demand === 0) return 0;
    const left = sizeOf(this.#linesFor(worker, workers));
    const isCovered = !state.isFull && count >= state.demand && left <= this.#expected(workers) - state.demand;
    state.stopTimer?.();
    if (left === 0 || isCovered) this.#endDemand(state);
    else Object.assign(state, { demand: left, isFull: true });
    return state.demand;
  }

  /** A job is no longer at a worker. `slot` matters to a worker without credits: see {@link PushedJobs.released}. */
  released(worker: Provider, slot: "kept" | "lost" | "refused"): void {
    const state = this.#stateOf(worker);
    state.open--;
    state.pushed?.released(slot);
    this.#goOnSoon();
  }

  #workers(): Provider[] {
    const { providers } = this.#sources;
    return providers.prepare() ? providers.workers(this.#topic).filter(({ peer }) => peer.status === "alive") : [];
  }

  #linesFor(worker: Provider, workers: readonly Provider[]): Line[] {
    return [...this.#lines.values()].filter(
      (line) => !line.failedAt.includes(worker) || workersFor(line, workers).includes(worker),
    );
  }

  /** The number of credits that these workers should give at once. */
  #expected(workers: readonly Provider[]): number {
    return workers.reduce((sum, worker) => {
      const state = this.#states.get(worker);
      return state === undefined || state.isFull ? sum : sum + state.demand;
    }, 0);
  }

  /** Asks for credits for so many jobs. Each full worker widens the search, so it takes few round trips. */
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
      // Dispatchers that start together must not all begin with the same worker.
      worker.turn ||= -1 - random.below(2 ** 30);
      const slots = this.isIsolated ? 1 : worker.concurrency(this.#topic);
      return { worker, open, slots, before: demand, demand };
    });
    for (; missing > 0; missing--) {
      const best = leastLoaded(shares, jobs);
      if (best === undefined) break;
      best.demand++;
      best.worker.turn = ++providers.turns;
    }
    for (const { worker, before, demand } of shares) {
      if (demand > before) this.#demand(worker, demand);
      // This peer's own jobs fill that worker.
      else if (missing > 0 && demand === 0) this.#demand(worker, jobs, true);
    }
  }

  /** Tells a worker the number of waiting jobs. The question stays open as long as the worker knows of them. */
  #demand(worker: Provider, jobs: number, isFull = false): void {
    const { requests, schedule } = this.#sources;
    const state = this.#stateOf(worker);
    if (state.token !== undefined) requests.forget(state.token);
    if (jobs === 0) this.#endDemand(state);
    else if (state.demand === 0 && !isFull) {
      state.stopTimer = schedule.after(reactionMs, () => {
        state.isFull = true;
        this.goOn();
      });
    }
    Object.assign(state, { demand: jobs, isFull });
    if (worker.hasNoCredits) {
      this.#pushedTo(worker, state).goOnSoon();
      return;
    }
    const ended = (reason?: string): void =>
      schedule.soon(() => {
        if (state.token !== token) return;
        this.#endDemand(state);
        if (reason === "no-handler") worker.hasNoCredits = true;
        else this.#pause(state);
        this.goOn();
      });
    const content = contentOf({ type: "demand", topic: this.#topic, jobs, isIsolated: this.isIsolated });
    const asked = { answered: () => ended(), missing: ended };
    // The answer to a credit states the demand too, and waits behind its jobs. A newer demand must not overtake it.
    const token = requests.question(worker.peer.id, content, Number.POSITIVE_INFINITY, asked, "job");
    if (jobs > 0) state.token = token;
    else requests.forget(token);
  }

  #endDemand(state: WorkerState): void {
    if (state.token !== undefined) this.#sources.requests.forget(state.token);
    state.stopTimer?.();
    Object.assign(state, { demand: 0, token: undefined, isFull: false });
  }

  #pause(state: WorkerState): void {
    state.isPaused = true;
    this.#sources.schedule.after(againMs, () => {
      state.isPaused = false;
      this.goOn();
    });
  }

  #pushedTo(worker: Provider, state: WorkerState): PushedJobs {
    const credit = (count: number): void =>
      void this.credit({ origin: worker.peer.id, epoch: worker.peer.epoch }, count);
    state.pushed ??= new PushedJobs({ topic: this.#topic, worker, state, credit }, this.#sources);
    return state.pushed;
  }

  #stateOf(worker: Provider): WorkerState {
    let state = this.#states.get(worker);
    if (state === undefined) {
      const unset = { token: undefined, stopTimer: undefined, pushed: undefined };
      state = { open: 0, demand: 0, isFull: false, isPaused: false, ...unset };
      this.#states.set(worker, state);
    }
    return state;
  }

  #watchForWorkers(): void {
    const { providers, schedule, report } = this.#sources;
    const topic = this.#topic;
    if (this.#lines.size === 0 || providers.workers(topic).length > 0) {
      this.#stopNotice?.();
      this.#stopNotice = undefined;
      return;
    }
    this.#stopNotice ??= schedule.after(noWorkerMs, () => {
      const message = `jobs on ${JSON.stringify(topic)} wait, but no peer works on this topic: check its name, or start a worker`;
      report({ type: "no-worker", topic, waitingJobs: this.waiting, message });
    });
  }
}

/** A broken worker always has a free slot, and would use up all attempts. */
function workersFor({ failedAt }: Line, workers: readonly Provider[]): readonly Provider[] {
  const untried = failedAt.length === 0 ? workers : workers.filter((worker) => !failedAt.includes(worker));
  return untried.length > 0 ? untried : workers;
}

interface Share {
  readonly worker: Provider;
  readonly open: number;
  readonly slots: number;
  demand: number;
}

/** The one with the fewest jobs for its size. Among equals they take turns. */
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

function sizeOf(lines: readonly Line[]): number {
  return lines.reduce((sum, { jobs }) => sum + jobs.items.length, 0);
}

function lineOf({ failedAt }: WaitingJob): string {
  if (failedAt.length === 0) return "";
  return failedAt
    .map(({ peer }) => `${peer.id} ${peer.epoch}`)
    .sort()
    .join();
}
