/** Assembles the backend of one `Queue`, `Worker` or `QueueEvents`, and closes a worker when its peer ends. */

import { EventEmitter } from "node:events";
import type { IQueueBackend, QueueEventsOptions, StreamReadRaw, WorkerOptions } from "bullmq";
import { type Group, runInJobContext } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import { changing } from "./changing.ts";
import { Connection } from "./connection.ts";
import { parentCodes } from "./errors.ts";
import { EventStream, emitEvent } from "./events.ts";
import type { BullWorker } from "./fetcher.ts";
import { FlowAdder, tooManyChildrenError } from "./flow-adder.ts";
import { flows } from "./flows.ts";
import { countWorker } from "./last-worker.ts";
import type { PeerLease } from "./lease.ts";
import { awaitLoneLeader, failFastOf } from "./outage.ts";
import type { Queues } from "./queues.ts";
import { reading } from "./reading.ts";
import { redisAddressOf } from "./redis-address.ts";
import { schedulers } from "./schedulers.ts";
import { settings } from "./settings.ts";
import { type Sibling, Siblings } from "./siblings.ts";
import { clampedInteger } from "./translate.ts";
import { working } from "./working.ts";

type Options = Partial<WorkerOptions & QueueEventsOptions>;

const defaultPrefix = "bull";

/** Given only for the backend of a `Worker`. `worker` is undefined if a wrapper of the factory hides that object. */
interface Work {
  readonly worker: BullWorker | undefined;
}

/** Which queue a backend has, and for what. */
interface Role {
  readonly prefix: string;
  readonly name: string;
  readonly isWorker: boolean;
  readonly ownsSiblings: boolean;
}

/** The backend's methods for its connection, keys and events. {@link assemble} adds all the others. */
class BackendBase extends EventEmitter {
  readonly minimumBlockTimeout = 0.001;
  readonly keys = {};
  readonly qualifiedName: string;
  readonly #connection: Connection;
  readonly #name: string;
  readonly #prefix: string;
  readonly #stream: EventStream;
  readonly #siblings: Siblings;
  readonly #ownsSiblings: boolean;
  readonly #isWorker: boolean;
  readonly #afterClose: (() => Promise<void>) | undefined;
  #leading: Promise<unknown> | undefined;
  #releasing: Promise<void> | undefined;

  constructor(connection: Connection, siblings: Siblings, { prefix, name, isWorker, ownsSiblings }: Role) {
    super();
    this.#siblings = siblings;
    this.#ownsSiblings = ownsSiblings;
    this.#isWorker = isWorker;
    this.#afterClose = isWorker ? countWorker(connection) : undefined;
    this.qualifiedName = connection.plainName;
    this.#connection = connection;
    this.#prefix = prefix;
    this.#name = name;
    this.#stream = new EventStream(connection, (error) => this.emit("error", error));
  }

  get closing(): Promise<void> | undefined {
    return this.#connection.closing;
  }

  async waitUntilReady(): Promise<void> {
    // A `FlowProducer` has no queue.
    if (this.#name === "") return;
    const { endpoint } = await this.#connection.ready();
    if (this.#isWorker) this.#leading ??= this.#prepareLoneQueue(endpoint.group);
    await this.#leading;
    await this.#stream.ready();
  }

  /** A new queue must also record its database. If that fails, the worker's first call fails too, and reports it. */
  async #prepareLoneQueue(group: Group): Promise<void> {
    if (await awaitLoneLeader(group)) await Promise.allSettled([this.#connection.queueForWorker(() => true)]);
  }

  close(isForced = false): Promise<void> {
    return this.#close(isForced, isForced);
  }

  /** Aborts the calls in progress. Every `QueueEvents` closes like this, so it must not force the peer's shutdown. */
  disconnect(): Promise<void> {
    return this.#close(true, false);
  }

  async #close(abortsCalls: boolean, isForced: boolean): Promise<void> {
    const wasOpen = this.closing === undefined;
    try {
      // The calls in progress may still need other queues.
      await this.#connection.close(abortsCalls).finally(() => this.#ownsSiblings && this.#siblings.close(abortsCalls));
      await this.#afterClose?.();
    } finally {
      this.#releasing ??= this.#connection.lease.release(isForced);
      await this.#releasing;
    }
    if (wasOpen) this.emit("close");
  }

  forQueue(name: string, prefix: string = this.#prefix): IQueueBackend {
    return this.#siblings.of(`${prefix}:${name}`).backend;
  }

  /** The queue of the first job takes the whole flow. As on Redis, a job that its parent refuses gets a code. */
  async addFlow(entries: Parameters<IQueueBackend["addFlow"]>[0]): ReturnType<IQueueBackend["addFlow"]> {
    const jobs = entries.map(({ jobData: job, jobId, prefix, queueName, parentKeyOpts }) => ({
      job,
      jobId,
      plainName: `${prefix}:${queueName}`,
      hasChildren: parentKeyOpts.addToWaitingChildren,
    }));
    const results = jobs.length === 0 ? [] : await this.#siblings.of(jobs[0]!.plainName).addFlow(jobs);
    return results.map((result, index) => {
      if (typeof result === "string") return [null, result];
      // BullMQ has no code for this, and looks only at the result of the first job.
      if (result.refusal === "full-parent") throw tooManyChildrenError(jobs[index]!.job.parentKey!);
      return [null, parentCodes[result.refusal]];
    });
  }

  toKey(type: string): string {
    return `${this.qualifiedName}:${type}`;
  }

  clientName(suffix = ""): string {
    return `${this.#prefix}:${Buffer.from(this.#name).toString("base64")}${suffix}`;
  }

  async setName(name: string): Promise<void> {
    this.#connection.announce(name);
  }

  /** In the form of Redis's `CLIENT LIST`, where a name has no spaces. */
  async getClientList(): Promise<string[]> {
    const clients = await this.#connection.clients();
    return [
      clients
        .map(
          ({ id, address, client, ageS }) => `id=${id} addr=${address} name=${client.replace(/\s/g, "_")} age=${ageS}`,
        )
        .join("\n"),
    ];
  }

  readEvents(id: string): Promise<StreamReadRaw> {
    return this.#stream.read(id);
  }

  publishEvent(fields: Record<string, string | number>): Promise<string> {
    return emitEvent(this.#connection, fields);
  }

  async trimEvents(maxLength: number): Promise<number> {
    return (await this.#connection.send("trimEvents", { keep: clampedInteger("maxLength", maxLength) })).value!;
  }

  /** On Redis, this method and the next delete leftover keys, and return their number. A queue has no leftovers. */
  async removeOrphanedJobs(): Promise<number> {
    return 0;
  }

  async removeDeprecatedPriorityKey(): Promise<number> {
    return 0;
  }
}

/** BullMQ's prefix, a colon, and its name for the queue. */
export function qualifiedNameOf(name: string, { prefix = defaultPrefix }: Options): string {
  return `${prefix}:${name}`;
}

/** @param shared - the siblings of the backend that has asked for this one */
function assemble(
  lease: PeerLease,
  name: string,
  options: Options,
  work: Work | undefined,
  shared?: Siblings,
): Sibling & { backend: EventEmitter } {
  const { prefix = defaultPrefix } = options;
  const connection = new Connection(
    lease,
    qualifiedNameOf(name, options),
    redisAddressOf(options.connection),
    work === undefined ? failFastOf(options) : "never",
  );
  // The siblings close with this backend, which then releases the lease for all.
  const borrowed: PeerLease = { ...lease, release: async () => {} };
  const siblings: Siblings =
    shared ?? new Siblings((name, prefix) => assemble(borrowed, name, { ...options, prefix }, undefined, siblings));
  const connectionOf = (plainName: string): Connection =>
    plainName === connection.plainName ? connection : siblings.of(plainName).connection;
  const isWorker = work !== undefined;
  const base = new BackendBase(connection, siblings, { prefix, name, isWorker, ownsSiblings: shared === undefined });
  const { addFlow, ...changes } = changing(connection, new FlowAdder(connection, connectionOf), isWorker);
  const backend = Object.assign(base, {
    ...reading(connection),
    ...changes,
    ...working(connection, options, work?.worker, (error) => base.emit("error", error)),
    ...schedulers(connection),
    ...settings(connection),
    ...flows(connection, connectionOf, isWorker),
  });
  return { backend, connection, addFlow };
}

/**
 * Closes a worker during a drain. `worker.close()` does not wait for jobs that were fetched with `getNextJob`, and once
 * it has begun, it can't be forced when the drain times out. So the worker is paused first, and closed only after its
 * claims have ended. It also stays open for responders and the jobs of other queues, which may await one of its own.
 */
async function closeGracefully(worker: BullWorker, connection: Connection, { peer, hooks }: Queues): Promise<void> {
  const wasWorking = worker.isRunning() && !worker.isPaused();
  await worker.pause(true);
  const endpoint = connection.queue?.endpoint;
  // Listeners don't keep the worker open, because the drain stops them only after this hook.
  const isOver = (): boolean =>
    worker.closing !== undefined || (!endpoint?.awaitedWork.areOthersRunning && hooks.runningResponders === 0);
  const { schedule, drainDeadline } = hooks;
  const close = (): Promise<void> => worker.close(schedule.isEnded || schedule.now >= drainDeadline);
  if (endpoint === undefined) return close();
  const { awaitedWork, group } = endpoint;
  let isServing = wasWorking;
  const serve = async (): Promise<void> => {
    if (wasWorking) await awaitedWork.serve({ resume: () => resume(worker, connection, hooks), isOver });
    isServing = false;
    group.changes.notify();
  };
  const serving = serve();
  await awaitedWork.untilOnlyTasksRun(() => !isServing);
  await awaitedWork.finished();
  if (!isServing && endpoint.worker.running === 0) return close();
  // Only jobs that the drain has started are left, in this queue or in another. They must not keep this hook open: see
  // `AwaitedWork.holdDrain`. Once they have ended, a task keeps the drain from ending before the worker is closed.
  const task = { name: `the worker of the queue ${JSON.stringify(group.queue)}` };
  const hasJobs = (): boolean => awaitedWork.areOthersRunning || endpoint.worker.running > 0;
  const endTask = peer.onDrain({ tasks: () => (hasJobs() ? [] : [task]) });
  void serving
    .then(() => endpoint.worker.finished())
    .then(() => {
      peer.onDrain(close);
      endTask();
    });
}

/** Lets a worker take awaited jobs during a drain. @returns a function that pauses it again */
function resume(worker: BullWorker, connection: Connection, { schedule }: Queues["hooks"]): () => void {
  // BullMQ has no public hook around a processor. Without this method, the jobs run without a context.
  const { callProcessJob } = worker as { callProcessJob?: (...parameters: unknown[]) => unknown };
  if (callProcessJob !== undefined) {
    const inContext = (...parameters: unknown[]): unknown =>
      runInJobContext(schedule, () => callProcessJob.apply(worker, parameters));
    Object.assign(worker, { callProcessJob: inContext });
  }
  connection.isResumed = true;
  worker.resume();
  return () => {
    connection.isResumed = false;
    if (callProcessJob !== undefined) Object.assign(worker, { callProcessJob });
    void worker.pause(true);
  };
}

/** Closes a worker gracefully when the peer drains, and by force when the peer closes. */
function closeWithPeer(worker: BullWorker, backend: IQueueBackend, connection: Connection, queues: Queues): void {
  connection.onClose(queues.peer.onDrain(() => closeGracefully(worker, connection, queues)));
  // Without a peer the worker can't store results, and its timers would keep the process alive.
  connection.onClose(
    queues.hooks.schedule.whenEnded(() =>
      queueMicrotask(() => void Promise.allSettled([worker.close(true), backend.close(true)])),
    ),
  );
}

/** Makes a backend, and begins to open its queue. @throws HearsayError `bad-option` for a worker on an observer */
export function createBackend(lease: PeerLease, name: string, options: Options, work: Work | undefined): IQueueBackend {
  if (work !== undefined && lease.queues?.hooks.peer(lease.queues.peer.id)?.isObserver)
    throw new HearsayError("bad-option", "an observer can't run a worker");
  const { backend, connection } = assemble(lease, name, options, work);
  const worker = work?.worker;
  if (worker !== undefined) connection.onStart((queues) => closeWithPeer(worker, backend, connection, queues));
  backend
    .waitUntilReady()
    .then(() => {
      if (work !== undefined) connection.announce(backend.clientName(options.name ? `:w:${options.name}` : ""));
      backend.emit("ready");
    })
    .catch((error) => {
      // Closing the backend aborts the start of the peer, which is not an error.
      const isAbandoned = connection.closing !== undefined && error?.code === "closed";
      if (!isAbandoned && backend.listenerCount("error") > 0) backend.emit("error", error);
    });
  return backend;
}
