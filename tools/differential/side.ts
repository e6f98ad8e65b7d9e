/** One queue on one backend, with the objects through which a program uses it. */
import {
  type IQueueBackend,
  type Job,
  type JobJson,
  type JobSchedulerJson,
  type Processor,
  Queue,
  type RepeatOptions,
  Worker,
  type WorkerOptions,
} from "bullmq";
import type { Backend } from "./backends.ts";
import { type Clock, dayMs, hourMs } from "./clock.ts";

/** BullMQ's states, apart from those of flows. */
export const states = ["waiting", "prioritized", "delayed", "active", "completed", "failed"] as const;
/** One of {@link states}. */
export type State = (typeof states)[number];
/** The deduplication IDs that programs use. */
export const dedupeIds = ["d1", "d2"] as const;
/** The name of a side's queue, unless it has several. Sides differ in their prefix. */
export const queueName = "mail";

/** The data of a job. `n` is unique in its program, and `does` tells the processor what to do. */
export interface Data {
  readonly n?: number;
  readonly does?: "throw" | "throwOnce" | "giveUp" | "postpone" | "report" | "limit";
  readonly [more: string]: unknown;
}

/** A queue on either backend. */
export type AnyQueue = Queue<Data, unknown, string, Data, unknown, string, IQueueBackend>;
/** A worker on either backend. */
export type AnyWorker = Worker<Data, unknown, string, IQueueBackend>;

/** The fields of a job that an application can compare. */
export type JobView = Omit<JobJson, "data"> & {
  readonly data: Data;
  readonly opts: { readonly repeat?: RepeatOptions };
};

/** Names a job by its state and its index there, which wraps around. So any part of a program is a program too. */
export type Place = readonly [state: State | "gone", index: number];

/** All that the getters of a queue show. */
export interface Snapshot extends Readonly<Record<State, readonly JobView[]>> {
  readonly schedulers: readonly JobSchedulerJson[];
  /** By deduplication ID. */
  readonly holders: Readonly<Record<string, string | null>>;
  readonly meta: Awaited<ReturnType<Queue["getMeta"]>>;
  /** How many delayed jobs are due. They are the first ones. */
  readonly overdue: number;
  /** The rest of the rate limit's window. */
  readonly window: { readonly leftMs: number };
}

/** Copies a job, without the fields that name its backend or its lock. */
export function viewOf(job: Job<Data, unknown>): JobView {
  const { token: _token, queueQualifiedName: _name, toKey: _toKey, ...fields }: Record<string, unknown> = job.toJSON();
  return structuredClone(fields) as unknown as JobView;
}

let sidesOpened = 0;

/** A new, empty queue. */
export class Side {
  readonly backend: Backend;
  readonly clock: Clock;
  readonly name: string;
  readonly prefix: string;
  readonly queue: AnyQueue;
  /** Fetches jobs when a program says so, and checks for stalled ones. */
  readonly hand: AnyWorker;
  /** How often a processor has started each job, by its `n`. */
  readonly starts = new Map<number | undefined, number>();
  /** What BullMQ's objects have emitted as `error`. */
  readonly errors: string[] = [];
  #jobs = new Map<Place[0], Job<Data, unknown>[]>();

  constructor(backend: Backend, clock: Clock, name = queueName, prefix = `side${++sidesOpened}`) {
    this.name = name;
    this.prefix = prefix;
    this.backend = backend;
    this.clock = clock;
    this.queue = new Queue(name, { ...this.options, settings: { backoffStrategy } as object }, backend.factory);
    this.queue.on("error", this.onError);
    this.hand = this.worker(null, { stalledInterval: 1 });
  }

  get options(): { connection: object; prefix: string } {
    return { connection: { ...this.backend.address }, prefix: this.prefix };
  }

  readonly onError = ({ message }: Error): void => void this.errors.push(message);

  /** A new worker, whose locks outlast any program. The caller closes it. */
  worker(processor: Processor<Data, unknown> | null, options: Partial<WorkerOptions>): AnyWorker {
    const defaults = { name: "w", lockDuration: 20 * dayMs, skipStalledCheck: true, settings: { backoffStrategy } };
    const worker = new Worker(this.name, processor, { ...this.options, ...defaults, ...options }, this.backend.factory);
    // The listener of `failed` keeps Hearsay from warning about unheard failures.
    return worker.on("error", this.onError).on("failed", () => {});
  }

  /** The job at a place in the last snapshot, if there is any in that state. */
  jobAt([state, index]: Place): Job<Data, unknown> | undefined {
    const jobs = this.#jobs.get(state) ?? [];
    return jobs[index % jobs.length];
  }

  async snapshot(): Promise<Snapshot> {
    const { queue } = this;
    const [lists, schedulers, holders, meta, overdue, leftMs] = await Promise.all([
      Promise.all(states.map((state) => queue.getJobs([state], 0, -1, true))),
      queue.getJobSchedulers(),
      Promise.all(dedupeIds.map(async (id) => [id, await queue.getDeduplicationJobId(id)] as const)),
      queue.getMeta(),
      queue.getDelayedCount(Date.now() + 1),
      queue.getRateLimitTtl(1),
    ]);
    const ids = new Set(lists.flat().map(({ id }) => id));
    const gone = [...this.#jobs.values()].flat().filter(({ id }) => !ids.has(id));
    this.#jobs = new Map([["gone", gone], ...states.map((state, index) => [state, lists[index]!] as const)]);
    const views = Object.fromEntries(states.map((state, index) => [state, lists[index]!.map(viewOf)]));
    schedulers.sort((one, other) => one.key.localeCompare(other.key));
    const rest = { schedulers, holders: Object.fromEntries(holders), meta, overdue, window: { leftMs } };
    return { ...(views as Record<State, JobView[]>), ...rest };
  }

  /** After `obliterate`, Redis uses the IDs of deleted jobs again. */
  forgetJobs(): void {
    this.#jobs.clear();
  }

  async close(): Promise<void> {
    await this.hand.close(true);
    await this.queue.obliterate({ force: true });
    await this.queue.close();
  }
}

function backoffStrategy(attempts: number): number {
  return attempts > 2 ? -1 : 3 * attempts * hourMs;
}
