/** Keeps the replicas of a data directory, or of a factory of BullMQ, in line with what the network asks for. */

import type { Published, QueueRequest, ReplicaOptions } from "./requests.js";
import { type StorageContext, StoredQueue } from "./stored-queue.js";

/** The other replicas get the last changes, and see what this one has published, well within this time. */
const settleMs = 1_000;
/** As for a drain. */
const handoverTimeoutMs = 25_000;

/** Decides which queues are stored, and how. */
export interface StoragePolicy {
  /** `declined`: its processes have opted out, so the queue is left to other replicas if it has enough of them. */
  interestIn(queue: string, requests: readonly Published<QueueRequest>[]): "wanted" | "declined" | "none";
  /** @param before - the options that the replica has now */
  optionsOf(requests: readonly Published<QueueRequest>[], before: ReplicaOptions): ReplicaOptions;
  /** Whether the file of a queue is opened although no process has asked for it. */
  opensFileOf(queue: string): boolean;
}

/** Whether a request needs replicas. Those of an obliterated queue must not keep each other running. */
export function needsReplicas({ use, stored }: QueueRequest): boolean {
  return use !== undefined || stored === "serving";
}

/** It runs from {@link start} to {@link stop}, and may then be started again. */
export class StoredQueues {
  readonly #context: StorageContext;
  readonly #policy: StoragePolicy;
  readonly #queues = new Map<string, StoredQueue>();
  /** The queues that had a file at the start, or have been stored since. They stay, even if no process has them open. */
  readonly #kept = new Set<string>();
  /** The queues that are about to be dropped. */
  readonly #leaving = new Set<string>();
  /** The queues that had a file at the last look. */
  #listed = new Set<string>();
  #isRunning = false;
  #cancelReview: (() => void) | undefined;

  constructor(context: StorageContext, policy: StoragePolicy) {
    this.#context = context;
    this.#policy = policy;
    context.requests.onChange(() => {
      this.#review();
      this.#reviewLater();
    });
    context.hooks.onClose(() => this.close());
  }

  /** Whether a file lacks what its replica has in memory. */
  get hasUnsavedJobs(): boolean {
    return [...this.#queues.values()].some(({ replica }) => replica?.copy.isOnDisk === false);
  }

  /** Opens all files, and the queues that are asked for. */
  start(): void {
    this.#isRunning = true;
    this.#listed = new Set(this.#context.folder?.queues());
    for (const name of this.#listed) if (this.#policy.opensFileOf(name)) this.#kept.add(name);
    this.#context.hooks.schedule.soon(() => this.#review());
  }

  /** Opens the files that another process has created since the last look. */
  openNewFiles(): void {
    const before = this.#listed;
    this.#listed = new Set(this.#context.folder?.queues());
    for (const name of this.#listed) if (!before.has(name) && !this.#leaving.has(name)) this.#kept.add(name);
    this.#review();
  }

  /** Stores a queue for the application. @throws HearsayError as a rejection: see `openQueue` */
  async store(name: string): Promise<void> {
    if (!this.#isRunning) return;
    const { requests, peer } = this.#context;
    const queue = this.#queueOf(name);
    const others = (requests.byQueue.get(name) ?? []).filter(({ id }) => id !== peer.id);
    const own = { ...requests.own(name), id: peer.id, process: this.#context.hooks.dataDirectory?.self ?? "" };
    await queue.start(this.#policy.optionsOf([own, ...others], queue.options), true);
    if (queue.replica !== undefined) this.#kept.add(name);
  }

  /** Notices files that were deleted, which an idle replica would not. */
  checkFiles(): void {
    for (const { replica } of this.#queues.values()) replica?.copy.journal?.checkFile();
  }

  /** Waits until other directories have the jobs, as far as they need to. */
  async handOver(): Promise<void> {
    await Promise.all([...this.#queues.values()].map((queue) => this.#handOver(queue)));
  }

  /** Ends all replicas without a handover, and closes their files. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    this.#kept.clear();
    await Promise.all([...this.#queues.values()].map((queue) => queue.stop()));
  }

  /** The peer closes, and its endpoints end the replicas. Resolves when their files are closed. */
  async close(): Promise<void> {
    this.#isRunning = false;
    await Promise.all([...this.#queues.values()].map((queue) => queue.whenClosed()));
  }

  #queueOf(name: string): StoredQueue {
    if (!this.#queues.has(name)) this.#queues.set(name, new StoredQueue(name, this.#context));
    return this.#queues.get(name)!;
  }

  #reviewLater(): void {
    if (!this.#isRunning) return;
    this.#cancelReview ??= this.#context.hooks.schedule.after(settleMs, () => {
      this.#cancelReview = undefined;
      this.#review();
    });
  }

  #review(): void {
    const { requests, hooks } = this.#context;
    if (!this.#isRunning || !requests.isReady) return;
    for (const name of new Set([...requests.byQueue.keys(), ...this.#kept, ...this.#queues.keys()])) {
      const known = this.#queues.get(name);
      if (known?.isBusy || this.#leaving.has(name)) {
        this.#reviewLater();
        continue;
      }
      const asked = requests.byQueue.get(name) ?? [];
      const interest = this.#policy.interestIn(name, asked);
      if (known?.replica !== undefined) this.#reviewRunning(known, asked, interest);
      else if (interest === "wanted" || this.#kept.has(name)) {
        const queue = this.#queueOf(name);
        const options = this.#policy.optionsOf(asked, queue.options);
        const isDue = (queue.retryAt ?? 0) <= hooks.schedule.now || !areEqual(options, queue.options);
        if (!isDue) this.#reviewLater();
        else void queue.start(options, false).then(() => queue.retryAt !== undefined && this.#reviewLater());
      } else if (known?.retryAt !== undefined) void known.stop();
      else this.#queues.delete(name);
    }
  }

  #reviewRunning(queue: StoredQueue, asked: readonly Published<QueueRequest>[], interest: string): void {
    const { settings, copy } = queue.replica!;
    const options = this.#policy.optionsOf(asked, queue.options);
    this.#kept.add(queue.name);
    queue.publish();
    if (queue.isErased && !asked.some(({ use }) => use !== undefined)) void this.#dropErased(queue, asked);
    else if (interest === "declined" && (queue.otherReplicas >= settings.copies || copy.store.isBlank))
      void this.#leave(queue);
    else if (!areEqual(options, queue.options)) void queue.start(options, false);
  }

  /**
   * The file records that the jobs are gone. A replica that has missed that would bring them back, so the files stay
   * until all replicas have said that they know.
   */
  async #dropErased(queue: StoredQueue, asked: readonly QueueRequest[]): Promise<void> {
    const { requests, hooks } = this.#context;
    const others = Math.max(queue.otherReplicas, queue.replica!.copy.store.replicaCount - 1);
    if (others > 0 && asked.filter(({ stored }) => stored === "erased").length <= others) return;
    this.#leaving.add(queue.name);
    if (others > 0) await new Promise<void>((resolve) => hooks.schedule.after(settleMs, resolve));
    const isUnused = (): boolean => queue.isErased && !requests.byQueue.get(queue.name)?.some(({ use }) => use);
    if (this.#isRunning && isUnused()) await this.#drop(queue, isUnused);
    this.#leaving.delete(queue.name);
  }

  async #leave(queue: StoredQueue): Promise<void> {
    const { store } = queue.replica!.copy;
    this.#leaving.add(queue.name);
    if (!store.isBlank) await this.#handOver(queue, true);
    // A file that still has jobs stays. It is merged at the next start, like that of any replica that returns.
    const hasHeirs = queue.otherReplicas > 0;
    if (this.#isRunning) await this.#drop(queue, () => store.isBlank && hasHeirs);
    this.#leaving.delete(queue.name);
  }

  async #drop(queue: StoredQueue, deletesFile: () => boolean): Promise<void> {
    this.#kept.delete(queue.name);
    await queue.stop(deletesFile);
    this.#reviewLater();
  }

  #handOver({ replica }: StoredQueue, isForced = false): Promise<void> {
    const { schedule } = this.#context.hooks;
    return new Promise((resolve) => {
      const cancel = schedule.after(handoverTimeoutMs, resolve);
      void Promise.resolve(replica?.handOver(schedule.now + handoverTimeoutMs, isForced))
        .then(cancel)
        .then(resolve);
    });
  }
}

function areEqual(one: ReplicaOptions, other: ReplicaOptions): boolean {
  return (["copies", "maxJobs", "maxBytes", "adoptFrom"] as const).every((name) => one[name] === other[name]);
}
