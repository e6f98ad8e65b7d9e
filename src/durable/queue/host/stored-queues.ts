/** Keeps the replicas of a data directory, or of a factory of BullMQ, in line with what the network asks for. */

import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { Standing } from "../group/members.ts";
import type { ReplicaOptions } from "../group/storage-requests.ts";
import type { Deletion } from "../model/deletion.ts";
import type { HostedReplica } from "../replica/replica-slot.ts";
import { handOver, passOn, settle, settleMs } from "./departure.ts";
import { FileDeletions } from "./file-deletions.ts";
import type { Interest, QueueFacts, StoragePolicy } from "./storage-policy.ts";
import { type StorageContext, StoredQueue } from "./stored-queue.ts";

const formerlyOpenedMax = 1_000;

/**
 * Starts and stops replicas as its policy says. It runs from {@link start} to {@link stop}, and may then be started
 * again.
 */
export class StoredQueues {
  readonly #context: StorageContext;
  readonly #policy: StoragePolicy;
  readonly #queues = new Map<string, StoredQueue>();
  /** The queues that had a file at the start, or have been stored since. They stay, even if no process has them open. */
  readonly #kept = new Set<string>();
  /** The queues that are about to be dropped. */
  readonly #leaving = new Set<string>();
  /** By queue. Default: `volunteer`. */
  readonly #standings = new Map<string, Standing>();
  /** The obliterated queues that a factory's application had opened. It is still their owner if a client returns. */
  readonly #formerlyOpened = new Map<string, Standing>();
  readonly #deletions: FileDeletions;
  #isRunning = false;
  #cancelReview: (() => void) | undefined;

  constructor(context: StorageContext, policy: StoragePolicy) {
    this.#context = context;
    this.#policy = policy;
    this.#deletions = new FileDeletions(context, (queues) => this.#gotTombstones(queues));
    let isFirst = true;
    context.requests.onChange((queues) => {
      // The files may have been listed before the requests were known.
      this.changed(isFirst ? this.#names() : queues);
      isFirst = false;
    });
    context.hooks.onClose(() => this.close());
  }

  /** Asks the policy about these queues again, because something that it reads has changed. */
  changed(queues: Iterable<string>): void {
    this.#review(queues);
    this.#reviewLater();
  }

  /** Asks the policy about one queue. Unlike {@link changed}, it leads to no review of the others. */
  reconsider(name: string): void {
    this.#review([name]);
  }

  get replicas(): HostedReplica[] {
    return [...this.#queues.values()].flatMap(({ replica }) => replica ?? []);
  }

  /** The queues whose files have been read, with their replicas. */
  get open(): [queue: string, replica: HostedReplica][] {
    return [...this.#queues].flatMap(([name, { replica }]) => (replica === undefined ? [] : [[name, replica]]));
  }

  /** The queues whose files could not be opened. Undefined until each file has been tried. */
  get unreadable(): string[] | undefined {
    const closed = [...this.#kept].filter((name) => this.#queues.get(name)?.replica === undefined);
    return closed.every((name) => this.#queues.get(name)?.retryAt !== undefined) ? closed : undefined;
  }

  /** The deletions of a queue that the folder has tombstones of. */
  deletionsOf(name: string): Deletion[] {
    return this.#deletions.obliterations.tombstones.deletionsOf(name);
  }

  get(name: string): StoredQueue | undefined {
    return this.#queues.get(name);
  }

  /** Whether the file of an obliterated queue is about to be deleted. */
  isDeleting(name: string): boolean {
    const queue = this.#queues.get(name);
    return this.#leaving.has(name) && queue?.isErased === true && !queue.isOpen;
  }

  /** Whether a file lacks what its replica has in memory. */
  get hasUnsavedJobs(): boolean {
    return [...this.#queues.values()].some(({ replica }) => replica?.copy.isOnDisk === false);
  }

  /** Opens the queues that are asked for, and all files unless they are only inspected. */
  start(): void {
    this.#isRunning = true;
    this.#deletions.start();
    for (const name of this.#context.folder?.queues() ?? []) {
      this.#deletions.found(name);
      if (this.#context.isInspected) continue;
      this.#kept.add(name);
      if (!this.#standings.has(name)) this.#standings.set(name, "found");
    }
    this.#context.hooks.schedule.soon(() => this.changed(this.#names()));
  }

  /** Opens the files that have appeared since the start: from a backup, or from a holder of a deleted directory. */
  openNewFiles(): void {
    const isNew = (name: string): boolean =>
      !this.#kept.has(name) && !this.#leaving.has(name) && this.#policy.interestIn(this.#factsOf(name)) !== "declined";
    const names = this.#context.folder?.queues().filter(isNew) ?? [];
    for (const name of names) {
      this.#deletions.found(name);
      this.#kept.add(name);
    }
    this.#review(names);
  }

  /** Stores a queue for the application. @throws HearsayError as a rejection: see `openQueue` */
  async store(name: string): Promise<void> {
    if (!this.#isRunning) return;
    const { requests, peer } = this.#context;
    const queue = this.#queueOf(name);
    const others = (requests.byQueue.get(name) ?? []).filter(({ id }) => id !== peer.id);
    const own = { ...requests.own(name), id: peer.id, process: this.#context.hooks.dataDirectory?.self ?? "" };
    this.#standings.set(name, "opened");
    await this.#start(queue, this.#policy.optionsOf({ ...this.#factsOf(name), requests: [own, ...others] }), true);
    if (queue.replica !== undefined) this.#kept.add(name);
  }

  /** Checks whether files were deleted or replaced, which an idle replica would not notice. */
  checkFiles(): void {
    for (const { replica } of this.#queues.values()) replica?.copy.journal?.checkFile();
  }

  /** Waits until other directories have the jobs, as far as they need to. */
  async handOver(): Promise<void> {
    await Promise.all([...this.#queues.values()].map((queue) => handOver(queue, this.#context)));
  }

  /** Ends all replicas without a handover, and closes their files. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    this.#deletions.stop();
    this.#kept.clear();
    for (const name of this.#names()) this.#deletions.withdraw(name);
    await Promise.all([...this.#queues.values()].map((queue) => queue.stop()));
  }

  /** Resolves when the files are closed. It is for the end of the peer, whose endpoints end the replicas. */
  async close(): Promise<void> {
    this.#isRunning = false;
    await Promise.all([...this.#queues.values()].map((queue) => queue.whenClosed()));
  }

  #gotTombstones(queues: ReadonlySet<string>): void {
    if (!this.#isRunning) return;
    for (const name of queues) if (!this.#leaving.has(name)) this.#queues.get(name)?.replica?.votingChanged();
  }

  async #start(queue: StoredQueue, options: ReplicaOptions, isAsked = false): Promise<void> {
    queue.standing = this.#factsOf(queue.name).standing;
    await queue.start(options, isAsked);
  }

  #factsOf(name: string): QueueFacts {
    const requests = this.#context.requests.byQueue.get(name) ?? [];
    const standing = this.#standings.get(name) ?? this.#formerlyOpened.get(name) ?? "volunteer";
    return { name, requests, standing, options: this.#queues.get(name)?.options ?? {} };
  }

  #queueOf(name: string): StoredQueue {
    if (!this.#queues.has(name)) this.#queues.set(name, new StoredQueue(name, this.#context, this.#deletions));
    return this.#queues.get(name)!;
  }

  #reviewLater(): void {
    if (!this.#isRunning) return;
    this.#cancelReview ??= this.#context.hooks.schedule.after(settleMs, () => {
      this.#cancelReview = undefined;
      this.#review();
    });
  }

  #names(): Set<string> {
    const own = this.#policy.ownQueues?.() ?? [];
    return new Set([...this.#context.requests.byQueue.keys(), ...own, ...this.#kept, ...this.#queues.keys()]);
  }

  #review(names?: Iterable<string>): void {
    const { requests, hooks } = this.#context;
    if (!this.#isRunning || !requests.isReady) return;
    for (const name of names ?? this.#names()) {
      const known = this.#queues.get(name);
      if (this.#policy.isOpenedBySibling?.(this.#factsOf(name))) this.#standings.set(name, "opened");
      if (known?.isBusy || this.#leaving.has(name)) {
        this.#reviewLater();
        continue;
      }
      const facts = this.#factsOf(name);
      const interest = this.#policy.interestIn(facts);
      this.#deletions.review(facts, known, this.#kept.has(name) || interest === "wanted");
      if (known?.replica !== undefined) this.#reviewRunning(known, facts, interest);
      else if (interest === "wanted" || this.#kept.has(name)) {
        const queue = this.#queueOf(name);
        const options = this.#policy.optionsOf(facts);
        const isDue = (queue.retryAt ?? 0) <= hooks.schedule.now || !areEqual(options, queue.options);
        if (!isDue) this.#reviewLater();
        else void this.#start(queue, options).then(() => queue.retryAt !== undefined && this.#reviewLater());
      } else if (known?.retryAt !== undefined) void known.stop();
      else this.#forget(facts);
    }
  }

  #forget({ name, standing }: QueueFacts): void {
    this.#queues.delete(name);
    if (this.#kept.has(name) || !this.#standings.delete(name)) return;
    if (this.#context.isBullmq && standing === "opened")
      lruSet(this.#formerlyOpened, name, standing, formerlyOpenedMax);
  }

  #reviewRunning(queue: StoredQueue, facts: QueueFacts, interest: Interest): void {
    const asked = facts.requests;
    const { settings, copy } = queue.replica!;
    const options = this.#policy.optionsOf(facts);
    this.#kept.add(queue.name);
    queue.publish();
    queue.hasMetOthers ||= asked.some(({ id, stored }) => stored !== undefined && id !== this.#context.peer.id);
    if (queue.isErased && !queue.isOpen) void this.#dropErased(queue, asked);
    else if (interest === "declined" && (queue.otherReplicas >= settings.copies || copy.store.isBlank))
      this.#makeWay(queue);
    else if (!areEqual(options, queue.options) || facts.standing !== queue.standing) void this.#start(queue, options);
  }

  /** Ends the replica of an obliterated queue and deletes its file, unless the queue is used again meanwhile. */
  async #dropErased(queue: StoredQueue, asked: QueueFacts["requests"]): Promise<void> {
    const others = queue.otherWitnesses;
    if (!this.#deletions.mayDelete(others, asked)) return;
    this.#leaving.add(queue.name);
    if (others > 0) await settle(this.#context);
    const isUnused = (): boolean => queue.isErased && !queue.isOpen;
    if (this.#isRunning && isUnused()) {
      this.#deletions.record(queue, others > 0);
      await this.#drop(queue, isUnused);
    }
    this.#leaving.delete(queue.name);
  }

  /**
   * Leaves the queue to the other replicas once they have its jobs. Leaving can't be undone, so if they ended first, as
   * in a crash loop, this replica would give the jobs to whichever process came next.
   */
  #makeWay(queue: StoredQueue): void {
    const { leader, store } = queue.replica!;
    if (store.hasData && leader?.handover.areSuccessorsFilled === false) this.#reviewLater();
    else void this.#leave(queue);
  }

  async #leave(queue: StoredQueue): Promise<void> {
    const { store } = queue.replica!;
    this.#leaving.add(queue.name);
    await passOn(queue, this.#context, () => this.#isRunning);
    // A file that still has jobs stays. It is merged at the next start, like that of any replica that returns.
    const hasOthers = queue.otherReplicas > 0;
    if (this.#isRunning) await this.#drop(queue, () => store.isBlank && hasOthers);
    this.#leaving.delete(queue.name);
  }

  async #drop(queue: StoredQueue, deletesFile: () => boolean): Promise<void> {
    this.#kept.delete(queue.name);
    if (!queue.isAskedFor) this.#standings.delete(queue.name);
    await queue.stop(deletesFile);
    this.#reviewLater();
  }
}

function areEqual(one: ReplicaOptions, other: ReplicaOptions): boolean {
  return (["copies", "asksForCopies", "openedBy", "isDedicated", "maxJobs", "maxBytes", "adoptFrom"] as const).every(
    (name) => JSON.stringify(one[name]) === JSON.stringify(other[name]),
  );
}
