/** Keeps the replicas of a data directory, or of a factory of BullMQ, in line with what the network asks for. */

import { lruSet } from "../../core/collections/lru.js";
import { isBinding } from "../consensus/voter-list.js";
import type { Standing } from "../group/members.js";
import { deletionOf } from "../model/deletion.js";
import type { History } from "../model/history.js";
import type { HostedReplica } from "../replica-slot.js";
import type { Published, QueueRequest, ReplicaOptions } from "../storage-requests.js";
import { EndingExchange } from "./ending-exchange.js";
import type { Endings } from "./endings.js";
import { Obliterations } from "./obliterations.js";
import { type StorageContext, StoredQueue } from "./stored-queue.js";

/** Within this time, the other replicas get the last changes, and see what this process has published. */
const settleMs = 1_000;
/** The same as the default timeout of a drain. */
const handoverTimeoutMs = 25_000;
const formerlyOpenedMax = 1_000;

/** What a policy knows of one queue. */
export interface QueueFacts {
  readonly name: string;
  readonly requests: readonly Published<QueueRequest>[];
  readonly standing: Standing;
  /** The options that its replica has now, or had last. */
  readonly options: ReplicaOptions;
}

/**
 * - `wanted`: the queue is stored.
 * - `none`: it is stored only if it already is, or has a file.
 * - `declined`: it is left to other replicas, if it has enough of them.
 * - `suspended`: it must not be served now. Its file stays for later.
 */
export type Interest = "wanted" | "none" | "declined" | "suspended";

/** Works on a folder's files while no replica has them open. */
export interface ClosedFiles {
  /** Called for a file that stays closed, because its queue is suspended. */
  suspended(queue: string): void;
  /** Whether a replica may start now. If not, this is asked again later. */
  mayOpen(queue: string): boolean;
  /** What must be done before the application opens a queue. Undefined if there is nothing. Never rejects. */
  prepare(queue: string): Promise<void> | undefined;
  /** Called after each attempt to start or configure a replica. */
  started(queue: StoredQueue): void;
  /** Called before the file of an obliterated queue is deleted. */
  obliterated(queue: string, history: History): void;
  /** Called when the folder has a new ending of a queue. */
  ended(queue: string): void;
}

/** Decides which queues are stored, and how. */
export interface StoragePolicy {
  readonly closedFiles?: ClosedFiles | undefined;
  interestIn(queue: QueueFacts): Interest;
  optionsOf(queue: QueueFacts): ReplicaOptions;
  /** The standing of a file that is there at the start. Undefined if it is opened only when a process asks for it. */
  standingOfFile(queue: string): Standing | undefined;
  /** Called when the application of this process first opens a queue. */
  opened?(queue: string): void;
  /** Whether another process of the same application has the queue open. */
  isOpenedBySibling?(requests: QueueFacts["requests"]): boolean;
}

/**
 * Whether a request needs replicas. The replicas of an obliterated queue must not keep each other running, so their
 * requests don't count.
 */
export function needsReplicas({ use, stored }: QueueRequest): boolean {
  return use !== undefined || stored === "serving";
}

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
  /** The queues that the application is about to open. Their files must not become dormant again meanwhile. */
  readonly #preparing = new Set<string>();
  /** By queue. Default: `volunteer`. */
  readonly #standings = new Map<string, Standing>();
  /** The obliterated queues that a factory's application had opened. It is still their owner if a client returns. */
  readonly #formerlyOpened = new Map<string, Standing>();
  readonly #exchange: EndingExchange;
  #obliterations = new Obliterations();
  #isRunning = false;
  #cancelReview: (() => void) | undefined;

  constructor(context: StorageContext, policy: StoragePolicy) {
    this.#context = context;
    this.#policy = policy;
    this.#exchange = new EndingExchange(context);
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

  get replicas(): HostedReplica[] {
    return [...this.#queues.values()].flatMap(({ replica }) => replica ?? []);
  }

  get endings(): Endings {
    return this.#obliterations.endings;
  }

  get(name: string): StoredQueue | undefined {
    return this.#queues.get(name);
  }

  /** Notes that the policy has created or deleted the closed file of a queue. */
  fileChanged(name: string, exists: boolean): void {
    if (exists) this.#kept.add(name);
    else this.#kept.delete(name);
  }

  /** Whether a file lacks what its replica has in memory. */
  get hasUnsavedJobs(): boolean {
    return [...this.#queues.values()].some(({ replica }) => replica?.copy.isOnDisk === false);
  }

  /** Opens all files, and the queues that are asked for. */
  start(): void {
    this.#isRunning = true;
    this.#obliterations = new Obliterations(this.#context.folder?.obliterated, (queues) => this.#ended(queues));
    this.#exchange.share(this.endings);
    for (const name of this.#context.folder?.queues() ?? []) {
      const standing = this.#policy.standingOfFile(name);
      if (standing === undefined) continue;
      this.#kept.add(name);
      if (!this.#standings.has(name)) this.#standings.set(name, standing);
    }
    this.#context.hooks.schedule.soon(() => this.changed(this.#names()));
  }

  /** Opens the files that have appeared since the start: from a backup, or from a holder of a deleted directory. */
  openNewFiles(): void {
    const isNew = (name: string): boolean =>
      !this.#kept.has(name) && !this.#leaving.has(name) && this.#policy.interestIn(this.#factsOf(name)) !== "declined";
    const names = this.#context.folder?.queues().filter(isNew) ?? [];
    for (const name of names) this.#kept.add(name);
    this.#review(names);
  }

  /**
   * Announces that {@link store} is about to follow. Reading a file takes a while, and a volunteer would otherwise
   * create the queue meanwhile.
   *
   * @returns a function that withdraws the announcement
   */
  announceOpening(name: string): () => void {
    const { requests } = this.#context;
    const owner = {};
    if (this.#queues.get(name)?.replica === undefined) requests.set(name, owner, { isOpening: true });
    return () => requests.set(name, owner, undefined);
  }

  /** Stores a queue for the application. @throws HearsayError as a rejection: see `openQueue` */
  async store(name: string): Promise<void> {
    const known = this.#queues.get(name);
    const isClosed = this.#isRunning && known?.replica === undefined && !known?.isBusy;
    const preparing = isClosed ? this.#policy.closedFiles?.prepare(name) : undefined;
    if (preparing !== undefined) {
      this.#preparing.add(name);
      await preparing;
      this.#preparing.delete(name);
    }
    if (!this.#isRunning) return;
    const { requests, peer } = this.#context;
    const queue = this.#queueOf(name);
    const others = (requests.byQueue.get(name) ?? []).filter(({ id }) => id !== peer.id);
    const own = { ...requests.own(name), id: peer.id, process: this.#context.hooks.dataDirectory?.self ?? "" };
    if (this.#standings.get(name) !== "opened") this.#policy.opened?.(name);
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
    await Promise.all([...this.#queues.values()].map((queue) => this.#handOver(queue)));
  }

  /** Ends all replicas without a handover, and closes their files. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    this.#exchange.share(undefined);
    this.#kept.clear();
    for (const name of this.#names()) this.#context.requests.set(name, this, undefined);
    await Promise.all([...this.#queues.values()].map((queue) => queue.stop()));
  }

  /** Resolves when the files are closed. It is for the end of the peer, whose endpoints end the replicas. */
  async close(): Promise<void> {
    this.#isRunning = false;
    await Promise.all([...this.#queues.values()].map((queue) => queue.whenClosed()));
  }

  #ended(queues: ReadonlySet<string>): void {
    if (!this.#isRunning) return;
    this.#exchange.share(this.endings);
    for (const name of queues) this.#policy.closedFiles?.ended(name);
    this.changed([...queues].filter((name) => this.#queues.has(name)));
  }

  async #start(queue: StoredQueue, options: ReplicaOptions, isAsked = false): Promise<void> {
    queue.standing = this.#factsOf(queue.name).standing;
    await queue.start(options, isAsked);
    this.#policy.closedFiles?.started(queue);
  }

  #factsOf(name: string): QueueFacts {
    const requests = this.#context.requests.byQueue.get(name) ?? [];
    const standing = this.#standings.get(name) ?? this.#formerlyOpened.get(name) ?? "volunteer";
    return { name, requests, standing, options: this.#queues.get(name)?.options ?? {} };
  }

  #queueOf(name: string): StoredQueue {
    if (!this.#queues.has(name))
      this.#queues.set(name, new StoredQueue(name, this.#context, () => this.#obliterations));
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
    return new Set([...this.#context.requests.byQueue.keys(), ...this.#kept, ...this.#queues.keys()]);
  }

  #review(names?: Iterable<string>): void {
    const { requests, hooks } = this.#context;
    if (!this.#isRunning || !requests.isReady) return;
    for (const name of names ?? this.#names()) {
      const known = this.#queues.get(name);
      if (this.#policy.isOpenedBySibling?.(requests.byQueue.get(name) ?? [])) this.#standings.set(name, "opened");
      if (known?.isBusy || this.#leaving.has(name)) {
        this.#reviewLater();
        continue;
      }
      const facts = this.#factsOf(name);
      const interest = this.#policy.interestIn(facts);
      this.#reviewObliteration(facts, interest);
      if (
        known?.replica === undefined &&
        interest === "suspended" &&
        this.#kept.has(name) &&
        !this.#preparing.has(name)
      )
        this.#policy.closedFiles?.suspended(name);
      if (known?.replica !== undefined) this.#reviewRunning(known, facts, interest);
      else if (interest === "wanted" || (this.#kept.has(name) && interest !== "suspended")) {
        const queue = this.#queueOf(name);
        const options = this.#policy.optionsOf(facts);
        const isDue = (queue.retryAt ?? 0) <= hooks.schedule.now || !areEqual(options, queue.options);
        if (!isDue || this.#policy.closedFiles?.mayOpen(name) === false) this.#reviewLater();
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

  /**
   * Publishes that this process has deleted an obliterated queue, if another replica is still waiting to hear that. The
   * obliteration is forgotten once the queue's name is in use again.
   */
  #reviewObliteration({ name, requests }: QueueFacts, interest: Interest): void {
    const queue = this.#queues.get(name);
    const isAbsent = queue?.replica === undefined && !this.#kept.has(name) && interest !== "wanted";
    const isReused = isAbsent
      ? requests.some(({ stored }) => stored === "serving")
      : queue?.replica !== undefined && !queue.isErased && !queue.isPristine;
    if (isReused) this.#obliterations.delete(name);
    const isDeleted = isAbsent && this.#obliterations.has(name) && requests.some(({ stored }) => stored === "erased");
    this.#context.requests.set(name, this, isDeleted ? { isDeleted } : undefined);
  }

  #reviewRunning(queue: StoredQueue, facts: QueueFacts, interest: Interest): void {
    const asked = facts.requests;
    const { settings, copy } = queue.replica!;
    const options = this.#policy.optionsOf(facts);
    this.#kept.add(queue.name);
    queue.publish();
    queue.hasMetOthers ||= asked.some(({ id, stored }) => stored !== undefined && id !== this.#context.peer.id);
    if (queue.hasYielded) void this.#drop(queue, () => false);
    else if (queue.isErased && !queue.isOpen) void this.#dropErased(queue, asked);
    else if (interest === "declined" && (queue.otherReplicas >= settings.copies || copy.store.isBlank))
      this.#makeWay(queue);
    else if (interest === "suspended") void this.#leave(queue, true);
    else if (!areEqual(options, queue.options) || facts.standing !== queue.standing || queue.lacksDeletions)
      void this.#start(queue, options);
  }

  /**
   * Deletes the file of an obliterated queue. The file records that the jobs are gone, and a replica that has missed
   * that would bring them back. So the files stay until all replicas have published that they know.
   */
  async #dropErased(queue: StoredQueue, asked: QueueFacts["requests"]): Promise<void> {
    const others = Math.max(queue.otherReplicas, queue.replica!.copy.store.replicaCount - 1);
    if (others > 0 && asked.filter(({ stored, isDeleted }) => stored === "erased" || isDeleted).length <= others)
      return;
    // The request of another process would start the replica again at once.
    if (asked.some((one) => needsReplicas(one) && one.id !== this.#context.peer.id)) return;
    this.#leaving.add(queue.name);
    if (others > 0) await this.#pause();
    const isUnused = (): boolean => queue.isErased && !queue.isOpen;
    if (this.#isRunning && isUnused()) {
      // A factory that has always been the only replica need not remember the deletion: no other replica will ask about
      // it, and no successor sees its requests.
      if (others > 0 || queue.mayHaveOtherFiles || !this.#context.isBullmq) this.#remember(queue);
      this.#policy.closedFiles?.obliterated(queue.name, queue.replica?.store.history ?? []);
      this.#announceDeletion(queue.name);
      await this.#drop(queue, isUnused);
    }
    this.#leaving.delete(queue.name);
  }

  #remember({ name, replica }: StoredQueue): void {
    const deletion = replica && deletionOf(replica.store);
    this.#obliterations.add(name);
    if (deletion !== undefined) this.endings.addDeleted(this.#context.hooks.schedule.clockMs(), name, deletion);
  }

  /**
   * A lone replica ends before its `erased` is published, so factories would remember its queue forever. The deletion
   * is therefore announced separately.
   */
  #announceDeletion(name: string): void {
    const { requests, hooks } = this.#context;
    const owner = {};
    requests.set(name, owner, { isDeleted: true });
    hooks.schedule.after(settleMs, () => requests.set(name, owner, undefined));
  }

  /**
   * Leaves the queue to the other replicas once they have its jobs. Leaving can't be undone, so if they ended first, as
   * in a crash loop, this replica would give the jobs to whichever process came next.
   */
  #makeWay(queue: StoredQueue): void {
    const { leader, store } = queue.replica!;
    if (store.size > 0 && leader?.handover.areSuccessorsFilled === false) this.#reviewLater();
    else void this.#leave(queue);
  }

  /** @param returns - whether a file that still has jobs is opened again once the policy allows it */
  async #leave(queue: StoredQueue, returns = false): Promise<void> {
    const { settings, copy } = queue.replica!;
    const { store } = copy;
    this.#leaving.add(queue.name);
    // A voter that vanished without a handover would be reported as missing, even if the queue has never had a job.
    const isSeated = store.voters.voters.some(({ id }) => id === store.vote.copyId);
    // A file that leaves for good is emptied, which would leave the only copy with a disk that may not last.
    const isForGood = !returns || settings.copies > 1;
    if (!store.isBlank || isSeated || isBinding(store.voters)) await this.#handOver(queue, isForGood);
    // The others may have gone meanwhile, and jobs in memory would end with this replica.
    while (this.#isRunning && queue.replica?.copy.isOnDisk === false && store.size > 0 && queue.otherReplicas === 0) {
      await this.#pause();
      await this.#handOver(queue, true);
    }
    // A file that still has jobs stays. It is merged at the next start, like that of any replica that returns.
    const hasOthers = queue.otherReplicas > 0;
    if (this.#isRunning) await this.#drop(queue, () => store.isBlank && (hasOthers || returns));
    if (returns && !store.isBlank && this.#context.folder !== undefined) this.#kept.add(queue.name);
    this.#leaving.delete(queue.name);
  }

  async #drop(queue: StoredQueue, deletesFile: () => boolean): Promise<void> {
    this.#kept.delete(queue.name);
    if (!queue.isAskedFor) this.#standings.delete(queue.name);
    await queue.stop(deletesFile);
    this.#reviewLater();
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.#context.hooks.schedule.after(settleMs, resolve));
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
  return (["copies", "asksForCopies", "openedBy", "isDedicated", "maxJobs", "maxBytes", "adoptFrom"] as const).every(
    (name) => JSON.stringify(one[name]) === JSON.stringify(other[name]),
  );
}
