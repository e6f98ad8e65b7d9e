/**
 * The *share*: the part of the heap that all queues of a process use together. A limit for each queue can't protect the
 * heap: forty queues would overflow it, and a single one would leave most of it unused.
 *
 * Pinned jobs get what they need, until the share is used up. History (evictable finished jobs) gets the rest. Whenever
 * the share is exceeded, the queues with the most history evict some of it.
 *
 * Jobs that were stored under a higher limit can exceed the share from the start. A script with a small heap would
 * delete them merely by reading. So loading evicts nothing, and failed jobs are later evicted only as new jobs arrive.
 *
 * Each process and thread assumes that it has its container to itself.
 */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import type { MemoryLimit } from "./memory-limit.ts";
import { idleProducerHeapBytes, type Store } from "./store.ts";

/**
 * The part of the heap for stored jobs. The rest is for the application, for calls in progress, and for the garbage
 * collector.
 */
const jobsShare = 0.4;
/** What Node.js, Hearsay and BullMQ take before the first job, which matters in a small heap. */
const baseBytes = 33_554_432;
/** The part of the heap for the keys of all stores. It is their own, so that a full store harms no queue. */
const keysShare = 1 / 8;
/** The part of the heap for events. They are only in memory, and any replica may drop them by itself. */
const eventsShare = 1 / 16;
/** The part of the heap for the results of calls, which any replica may also drop by itself. */
const callsShare = 1 / 32;
const callsReviewMs = 60_000;
/** The part of the share for producers without stored jobs. Each script that adds a job leaves one behind. */
const producersShare = 1 / 8;
/**
 * After an outage, the most recent senders of a queue may resend their calls, however long they have been silent. So
 * each queue remembers at least this many producers, and the results of about as many senders.
 */
export const producersMin = 32;
const callsMinBytes = 8_192;
/**
 * Dividing the space for history requires a pass over all queues, so eviction happens in steps of this fraction of the
 * share.
 */
const evictionStep = 1 / 128;
/** Jobs grow while they run. After loading, they may grow by this fraction of the share before anything is evicted. */
const growthShare = 1 / 16;
/** Leaders in other processes are told when the space for pinned jobs has changed by this part of the share. */
const newsStep = 1 / 16;
/**
 * A simulation must not depend on the machine, so each virtual peer has the heap that Node.js takes on a machine with 8
 * GB.
 */
const virtualHeapBytes = 2_147_483_648;
/**
 * The key is in the global symbol registry, because a process may load both the ES module and the CommonJS copy of this
 * file. Its version number prevents sharing the object with a release whose `HeapShare` has different methods.
 */
const shareKey = Symbol.for("hearsay.queues.heap.3");

/**
 * How many bytes of a replica's heap one queue may take, by tier. Evictable jobs have a limit only while they must
 * shrink.
 *
 * A follower can't refuse a job. So it sends its allowance with each reply to `append`, and asks its leader to call
 * when the allowance has changed. The leader admits and evicts jobs by the lowest allowance.
 */
export interface Allowance {
  /** The size of the share for all queues in the replica's heap. */
  readonly share: number;
  /** Set if the container's memory limit determines the size of the share. */
  readonly limitedBy?: "container" | undefined;
  readonly pinned: number;
  readonly failed?: number | undefined;
  readonly completed?: number | undefined;
  /** The maximum number of producers without stored jobs. Set only while the queue has too many. */
  readonly producers?: number | undefined;
}

/** A replica, as one user of the shared heap. */
export interface Tenant {
  readonly store: Store;
  /** Whether it is the replica of a key-value store. */
  readonly hasKeys: boolean;
  /** False if the replica has limits of its own. All its jobs then count as pinned. */
  readonly sharesHeap: boolean;
  /** Whether the replica is loading existing jobs, from its file or from another replica. */
  readonly isLoading: boolean;
  /** The heap that the staged pages of bulks take, whose jobs are not in the store yet. */
  readonly stagedBytes: number;
  /** The smallest heap share among its followers, if the replica leads. */
  readonly followerShare: number;
  /** The time by the machine's clock. */
  readonly clockMs: number;
  /** Called when the queue's leader must read this replica's {@link Allowance} again. */
  allowanceChanged(): void;
}

/** A replica's heap usage in bytes. `producers` is a count instead, and their bytes are included in `pinned`. */
type Use = Record<"pinned" | "failed" | "completed" | "events" | "calls" | "producers" | "keys", number>;
type HistoryLimits = Pick<Allowance, "failed" | "completed">;

interface Account {
  use: Use;
  followerShare: number;
  /**
   * The number of jobs after loading. New jobs are detected by a higher count, so a job that replaces another, as a
   * schedule's run does at each start, does not count as new.
   */
  loadedJobs: number;
  limits: HistoryLimits | undefined;
  producersMax?: number | undefined;
}

const noUse: Use = { pinned: 0, failed: 0, completed: 0, events: 0, calls: 0, producers: 0, keys: 0 };

function useOf({ store, hasKeys, sharesHeap, stagedBytes }: Tenant): Use {
  if (hasKeys) return { ...noUse, calls: store.calls.bytes, keys: store.bytes };
  const pinned = store.footprint("pinned").heapBytes + stagedBytes;
  const failed = store.footprint("failed").heapBytes;
  const completed = store.footprint("completed").heapBytes;
  const events = store.events.bytes;
  const calls = store.calls.bytes;
  const producers = store.idleProducers;
  if (sharesHeap) return { pinned, failed, completed, events, calls, producers, keys: 0 };
  return { pinned: pinned + failed + completed, failed: 0, completed: 0, events, calls, producers, keys: 0 };
}

/**
 * The limit for each queue's amount that brings their sum down to `total`. Only the largest amounts exceed it.
 * Undefined if the sum fits already.
 */
function levelOf(amounts: number[], total: number): number | undefined {
  let left = Math.max(0, total);
  for (const [index, amount] of amounts.sort((one, other) => one - other).entries()) {
    const level = Math.floor(left / (amounts.length - index));
    if (amount > level) return level;
    left -= amount;
  }
  return undefined;
}

function exceeds({ failed, completed }: Use, limits: HistoryLimits): boolean {
  return failed > (limits.failed ?? failed) || completed > (limits.completed ?? completed);
}

/** Adds up what the replicas in one heap take, and gives each an {@link Allowance}. */
export class HeapShare {
  /** The heap limit, or a lower value if the container has too little memory for that heap. */
  heapBytes: number = virtualHeapBytes;
  limitedBy: MemoryLimit = "heap";
  readonly #accounts = new Map<Tenant, Account>();
  readonly #total: Use = { ...noUse };
  /** The value of `usedBytes` when the space for history was last divided. 0 once usage is within the share again. */
  #dividedAt = 0;
  /** Nothing is evicted until `usedBytes` exceeds this value. Loading sets it, and the first new job resets it to 0. */
  #toleratedBytes = 0;
  /**
   * The heap that pinned and failed jobs took when they were loaded. They may keep that much, even beyond the share. 0
   * once they have fitted into the share.
   */
  #inheritedBytes = 0;
  /** The lowest number of idle producers since their limit was last divided among the queues. */
  #producersDividedAt = 0;
  #callsReviewedAt = Number.NEGATIVE_INFINITY;
  #toldPinned = 0;
  #toldKeys = 0;
  #followerShare = Number.POSITIVE_INFINITY;

  /** The share of this thread, or that of a virtual peer. */
  static of({ runner }: Schedule): HeapShare {
    const owner = runner.isVirtual ? runner : globalThis;
    if (!(shareKey in owner)) Object.defineProperty(owner, shareKey, { value: new HeapShare() });
    return Reflect.get(owner, shareKey);
  }

  /** What this heap has for the jobs of all queues. */
  get ownBytes(): number {
    return Math.floor(jobsShare * (this.heapBytes - Math.min(baseBytes, this.heapBytes / 2)));
  }

  /**
   * The limit for the jobs of all queues. A follower usually stores all queues of this process, and learns of new jobs
   * too late to refuse them. So if a follower has a smaller heap, its share is the limit here too.
   */
  get maxBytes(): number {
    return Math.min(this.ownBytes, this.#followerShare);
  }

  get usedBytes(): number {
    const { pinned, failed, completed } = this.#total;
    return pinned + failed + completed;
  }

  /**
   * Updates the memory limit. A container's limit can be lowered at run time. The stored jobs are then treated as if
   * the process had restarted and loaded them under the lower limit.
   */
  setLimit({ heapBytes, limitedBy }: Pick<HeapShare, "heapBytes" | "limitedBy">): void {
    const isLower = heapBytes < this.heapBytes;
    this.heapBytes = heapBytes;
    this.limitedBy = limitedBy;
    if (isLower && this.usedBytes > 0) this.#inherit();
  }

  enter(tenant: Tenant): void {
    this.#accounts.set(tenant, {
      use: noUse,
      loadedJobs: 0,
      followerShare: Number.POSITIVE_INFINITY,
      limits: undefined,
    });
  }

  leave(tenant: Tenant): void {
    const account = this.#accounts.get(tenant);
    if (!this.#accounts.delete(tenant)) return;
    this.#follow(account!, Number.POSITIVE_INFINITY);
    this.#book(account!, noUse);
    if (tenant.hasKeys) this.#tellStores(tenant);
    else this.#enforce(account!);
  }

  /** Records what a replica holds now. @returns its allowance, or undefined if it does not share the heap */
  update(tenant: Tenant): Allowance | undefined {
    const account = this.#accounts.get(tenant);
    if (account === undefined) return undefined;
    if (tenant.hasKeys) return this.#updateKeys(tenant, account);
    const { maxBytes, usedBytes } = this;
    this.#follow(account, tenant.sharesHeap ? tenant.followerShare : Number.POSITIVE_INFINITY);
    this.#book(account, useOf(tenant));
    if (this.maxBytes < maxBytes || (this.usedBytes > usedBytes && tenant.isLoading)) this.#inherit();
    else if (tenant.store.size > account.loadedJobs && !tenant.isLoading) this.#toleratedBytes = 0;
    this.#enforce(account);
    if (this.#total.calls > callsShare * this.heapBytes) this.#shrinkCalls(tenant.clockMs);
    if (!tenant.sharesHeap) return undefined;
    const pinned = Math.max(0, this.maxBytes - this.#total.pinned + account.use.pinned);
    const limitedBy = this.limitedBy === "container" ? this.limitedBy : undefined;
    return { share: this.ownBytes, limitedBy, pinned, producers: account.producersMax, ...account.limits };
  }

  /** See {@link Allowance.producers}. This limit also applies to a replica that has its own limits for jobs. */
  producersMaxOf(tenant: Tenant): number | undefined {
    return this.#accounts.get(tenant)?.producersMax;
  }

  get #keysBytes(): number {
    return Math.floor(keysShare * this.heapBytes);
  }

  #updateKeys(tenant: Tenant, account: Account): Allowance | undefined {
    this.#book(account, useOf(tenant));
    this.#tellStores(tenant);
    if (this.#total.calls > callsShare * this.heapBytes) this.#shrinkCalls(tenant.clockMs);
    if (!tenant.sharesHeap) return undefined;
    const pinned = Math.max(0, this.#keysBytes - this.#total.keys + account.use.keys);
    return { share: this.#keysBytes, limitedBy: this.limitedBy === "container" ? this.limitedBy : undefined, pinned };
  }

  /** Notifies the other stores if the space for keys has changed much. */
  #tellStores(changed: Tenant): void {
    if (Math.abs(this.#total.keys - this.#toldKeys) <= newsStep * this.#keysBytes) return;
    this.#toldKeys = this.#total.keys;
    for (const tenant of this.#accounts.keys()) if (tenant !== changed && tenant.hasKeys) tenant.allowanceChanged();
  }

  #follow(account: Account, followerShare: number): void {
    if (account.followerShare === followerShare) return;
    account.followerShare = this.#followerShare = followerShare;
    for (const other of this.#accounts.values())
      this.#followerShare = Math.min(this.#followerShare, other.followerShare);
  }

  #book(account: Account, use: Use): void {
    const total = this.#total;
    total.pinned += use.pinned - account.use.pinned;
    total.failed += use.failed - account.use.failed;
    total.completed += use.completed - account.use.completed;
    total.events += use.events - account.use.events;
    total.calls += use.calls - account.use.calls;
    total.producers += use.producers - account.use.producers;
    total.keys += use.keys - account.use.keys;
    account.use = use;
    if (use.producers <= (account.producersMax ?? -1)) account.producersMax = undefined;
    if (account.limits !== undefined && !exceeds(use, account.limits)) account.limits = undefined;
  }

  #inherit(): void {
    for (const [{ store }, account] of this.#accounts) account.loadedJobs = store.size;
    this.#inheritedBytes = this.#total.pinned + this.#total.failed;
    this.#toleratedBytes = this.usedBytes + growthShare * this.maxBytes;
  }

  /** Enforces the limits after an account has changed, and notifies the tenants whose allowance is affected. */
  #enforce(account: Account): void {
    const total = this.#total;
    const { maxBytes } = this;
    if (total.pinned + total.failed <= maxBytes) this.#inheritedBytes = 0;
    if (total.events > eventsShare * this.heapBytes) this.#shrinkEvents();
    this.#divideProducers();
    if (this.usedBytes <= Math.max(maxBytes, this.#toleratedBytes)) this.#dividedAt = 0;
    else if (this.usedBytes > this.#dividedAt + evictionStep * maxBytes) this.#divideHistory();
    else this.#dividedAt = Math.min(this.#dividedAt, this.usedBytes);
    if (Math.abs(total.pinned - this.#toldPinned) <= newsStep * maxBytes) return;
    this.#toldPinned = total.pinned;
    for (const [tenant, other] of this.#accounts) if (other !== account && tenant.sharesHeap) tenant.allowanceChanged();
  }

  #levelOf(part: keyof Use, total: number): number | undefined {
    return levelOf(
      Array.from(this.#accounts.values(), ({ use }) => use[part]),
      total,
    );
  }

  #divideHistory(): void {
    const { pinned, failed } = this.#total;
    const taken = pinned + evictionStep * this.maxBytes;
    const limits = {
      failed: this.#levelOf("failed", Math.max(this.maxBytes, this.#inheritedBytes) - taken),
      completed: this.#levelOf("completed", this.maxBytes - taken - failed),
    };
    this.#dividedAt = this.usedBytes;
    for (const [tenant, account] of this.#accounts) {
      account.limits = exceeds(account.use, limits) ? limits : undefined;
      if (account.limits !== undefined) tenant.allowanceChanged();
    }
  }

  #divideProducers(): void {
    const { producers } = this.#total;
    const fitting = this.maxBytes / idleProducerHeapBytes;
    // Like loaded jobs, loaded producers are tolerated until a new job arrives. They still get only half of the share,
    // because otherwise they could leave no space for that job.
    const mostShare = this.usedBytes <= this.#toleratedBytes ? 1 / 2 : producersShare;
    this.#producersDividedAt = Math.min(this.#producersDividedAt, producers);
    if (producers <= Math.max(mostShare * fitting, this.#producersDividedAt + evictionStep * fitting)) return;
    this.#producersDividedAt = producers;
    const level = Math.max(producersMin, this.#levelOf("producers", (producersShare - evictionStep) * fitting)!);
    for (const [tenant, account] of this.#accounts) {
      account.producersMax = account.use.producers > level ? level : undefined;
      if (account.producersMax !== undefined) tenant.allowanceChanged();
    }
  }

  #shrinkCalls(now: number): void {
    if (Math.abs(now - this.#callsReviewedAt) < callsReviewMs) return;
    this.#callsReviewedAt = now;
    const level = Math.max(callsMinBytes, this.#levelOf("calls", callsShare * this.heapBytes)!);
    for (const [{ store }, account] of this.#accounts) {
      store.calls.shrink(level, now);
      this.#book(account, { ...account.use, calls: store.calls.bytes });
    }
  }

  #shrinkEvents(): void {
    const level = this.#levelOf("events", (1 - newsStep) * eventsShare * this.heapBytes)!;
    this.#total.events = 0;
    for (const [{ store }, account] of this.#accounts) {
      store.events.shrink(level);
      account.use = { ...account.use, events: store.events.bytes };
      this.#total.events += store.events.bytes;
    }
  }
}
