/**
 * The jobs of one topic at their dispatcher. A job stays here until a worker has finished it. It goes to a worker only
 * if that has a free slot: see `worker-slots.ts`.
 */
import { Heap } from "../../core/heap.js";
import type { CallSources } from "./call.js";
import { contentOf, readControl } from "./control.js";
import type { Provider } from "./providers.js";

/** The pause after a question for room has failed. */
const againMs = 100;
/** A question for room is asked again after this time. A worker forgets it if it takes this peer for dead. */
const ticketMs = 5_000;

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

/** What this peer knows of one worker's slots. */
interface Slots {
  /** Its jobs there. */
  open: number;
  /** How many more it may send now. */
  room: number;
  hasTicket: boolean;
}

/** The waiting jobs that have failed at the same workers. Most have failed at none. */
interface Line {
  readonly failedAt: readonly Provider[];
  /** The oldest first, so a job that comes back is next. */
  readonly jobs: Heap<WaitingJob>;
}

/** One topic's jobs. */
export class JobQueue {
  readonly goOnSoon: () => void;
  readonly #topic: string;
  readonly #sources: CallSources;
  readonly #slots = new WeakMap<Provider, Slots>();
  /** By {@link lineOf}. None of them is empty. */
  readonly #lines = new Map<string, Line>();

  constructor(topic: string, sources: CallSources) {
    this.#topic = topic;
    this.#sources = sources;
    this.goOnSoon = sources.schedule.once(() => this.goOn());
  }

  /** Number of jobs that wait for a worker. */
  get waiting(): number {
    return [...this.#lines.values()].reduce((sum, { jobs }) => sum + jobs.items.length, 0);
  }

  add(job: WaitingJob): void {
    const { failedAt } = job;
    const line: Line = this.#lines.get(lineOf(job)) ?? { failedAt, jobs: new Heap((a, b) => a.number < b.number) };
    this.#lines.set(lineOf(job), line);
    line.jobs.add(job);
    this.goOnSoon();
  }

  remove(job: WaitingJob): void {
    const { jobs } = this.#lines.get(lineOf(job))!;
    jobs.remove(job).place = -1;
    if (jobs.items.length === 0) this.#lines.delete(lineOf(job));
  }

  /** Sends waiting jobs as long as a worker has room. */
  goOn(): void {
    const { providers } = this.#sources;
    if (this.#lines.size === 0 || !providers.prepare()) return;
    const workers = providers.workers(this.#topic).filter(({ peer }) => peer.status === "alive");
    const lines = [...this.#lines.values()].sort((a, b) => a.jobs.items[0]!.number - b.jobs.items[0]!.number);
    for (const { failedAt, jobs } of lines) {
      // A broken worker always has a free slot, and would use up all attempts.
      const untried = workers.filter((worker) => !failedAt.includes(worker));
      const wanted = untried.length > 0 ? untried : workers;
      while (jobs.items.length > 0) {
        const worker = this.#choose(wanted);
        if (worker === undefined) break;
        const slots = this.#slotsOf(worker);
        slots.open++;
        slots.room--;
        worker.turn = ++providers.turns;
        jobs.items[0]!.sendTo(worker);
      }
      if (jobs.items.length > 0) for (const worker of wanted) this.#askForRoom(worker);
    }
  }

  /** A job is no longer at a worker. `isFree`: its slot is still this peer's. */
  released(worker: Provider, isFree: boolean): void {
    const slots = this.#slotsOf(worker);
    slots.open--;
    if (isFree) this.#addRoom(worker, 1);
    this.goOnSoon();
  }

  /** A worker has refused a job. */
  refused(worker: Provider): void {
    this.#slotsOf(worker).room = 0;
  }

  /** The one with the fewest jobs for its size. Among equals they take turns. */
  #choose(workers: readonly Provider[]): Provider | undefined {
    let best: { worker: Provider; load: number; turn: number } | undefined;
    for (const worker of workers) {
      const { open, room } = this.#slotsOf(worker);
      const { turn } = worker;
      const load = open / worker.concurrency(this.#topic);
      if (room <= 0 || load >= 1) continue;
      if (best === undefined || load < best.load || (load === best.load && turn < best.turn))
        best = { worker, load, turn };
    }
    return best?.worker;
  }

  #slotsOf(worker: Provider): Slots {
    let slots = this.#slots.get(worker);
    if (slots === undefined) {
      slots = { open: 0, room: worker.concurrency(this.#topic), hasTicket: false };
      this.#slots.set(worker, slots);
    }
    return slots;
  }

  #addRoom(worker: Provider, more: number): void {
    const slots = this.#slotsOf(worker);
    slots.room = Math.max(0, Math.min(slots.room + more, worker.concurrency(this.#topic) - slots.open));
  }

  #askForRoom(worker: Provider): void {
    const slots = this.#slotsOf(worker);
    if (slots.hasTicket || slots.open >= worker.concurrency(this.#topic)) return;
    slots.hasTicket = true;
    const { requests, schedule } = this.#sources;
    const ended = (): void => {
      slots.hasTicket = false;
      this.goOnSoon();
    };
    requests.question(worker.peer.id, contentOf({ type: "room", topic: this.#topic }), ticketMs, {
      answered: (payload) => {
        this.#addRoom(worker, Number(readControl(payload)) || 0);
        ended();
      },
      // Some failures come at once, and would repeat without end.
      missing: () => schedule.soon(() => schedule.after(againMs, ended)),
    });
  }
}

function lineOf({ failedAt }: WaitingJob): string {
  return failedAt
    .map(({ peer }) => `${peer.id} ${peer.epoch}`)
    .sort()
    .join();
}
