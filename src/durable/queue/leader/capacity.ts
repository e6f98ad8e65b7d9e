/** Decides whether something fits into a queue, and evicts its history to make space. */

import { resendMaxMs } from "../model/call-results.ts";
import { addTo, type Footprint, footprintOf, noFootprint, type Tier, tierOf } from "../model/footprint.ts";
import { type Allowance, producersMin } from "../model/heap-share.ts";
import type { StoredJob } from "../model/job-index.ts";
import { settingOf } from "../model/memory-limit.ts";
import { missingJobsOf } from "../model/missing-jobs.ts";
import { completionsMaxAgeMs } from "../model/store.ts";
import type { QueueStatus } from "../types.ts";
import type { JobWriter } from "./job-writer.ts";

/**
 * Running jobs may exceed the queue's capacity by this factor. Refusing their progress and log lines would fail the
 * very jobs that empty a full queue.
 */
export const runningReserve = 1.25;
/** The limit for the jobs that one call of `evictForHeap` evicts, so that it does not block the event loop. */
const evictionsMax = 8_192;
/**
 * While a replica is absent, no producer is forgotten early until the queue's usage exceeds this. It is below the usage
 * at which the queue warns that it is nearly full.
 */
const absenceShare = 0.75;
const history = ["completed", "failed"] as const;
const unlimited = Number.POSITIVE_INFINITY;
const nothing: Readonly<Footprint> = noFootprint();

const remedies = {
  completed: "keep fewer (keepResultMs, keepCompleted, or removeOnComplete in BullMQ)",
  failed: "fix what makes them fail, keep fewer (keepFailed, or removeOnFail in BullMQ)",
} as const;

/** A replica that has a copy, and so limits the queue. */
interface Holder {
  readonly allowance: Allowance | undefined;
}

/** Applies `maxJobs`, `maxBytes` and the heap allowances of all replicas that have a copy. */
export class Capacity {
  readonly #writer: JobWriter;
  readonly #followers: () => readonly Holder[];
  readonly #warned = new Set<string>();

  constructor(writer: JobWriter, followers: () => readonly Holder[]) {
    this.#writer = writer;
    this.#followers = followers;
  }

  /** The message for `busy`. Failed jobs can be the cause also if they are those of another queue in the same heap. */
  get whyFull(): string {
    const { copy, settings } = this.#writer.term;
    if (copy.store.index.failed.size === 0 && !settings.sharesHeap) return this.#usageAndLimits;
    const scope = settings.sharesHeap ? ", also those of other queues" : "";
    return `${this.#usageAndLimits}. Failed jobs take up capacity${scope}: retry or remove them, and keep fewer with keepFailed, or removeOnFail in BullMQ`;
  }

  /** Like {@link whyFull}, for a key-value store. */
  get whyStoreIsFull(): string {
    const { copy, settings } = this.#writer.term;
    const budget = settings.sharesHeap
      ? `the smallest heap among its replicas has ${this.status.maxBytes} bytes for it, which ${this.#setting} raises`
      : `maxBytes is ${settings.maxBytes}`;
    return `it has ${copy.store.keys.index.size} keys and ${copy.store.bytes} bytes, and ${budget}. Delete keys, or write them with ttlMs`;
  }

  /** What the queue holds, and its limits. The limit that it is nearest to comes first. */
  get #usageAndLimits(): string {
    const { copy, settings } = this.#writer.term;
    const { size, bytes, index } = copy.store;
    const has = `it has ${size} jobs (${index.failed.size} failed) and ${bytes} bytes`;
    const limits = `maxJobs is ${settings.maxJobs}, and maxBytes is ${settings.maxBytes}`;
    const { jobs, heapBytes } = copy.store.footprint("pinned");
    if (!settings.sharesHeap || jobs >= settings.maxJobs) return `${has}; ${limits}`;
    const heapMax = this.#heapMax("pinned");
    const heap = `the smallest heap among its replicas has ${heapMax} bytes for it, which ${this.#setting} raises`;
    return jobs / settings.maxJobs > heapBytes / heapMax ? `${has}; ${limits}; ${heap}` : `${has}; ${heap}; ${limits}`;
  }

  get status(): Required<
    Pick<QueueStatus, "maxJobs" | "maxBytes" | "sharesHeap" | "limitedBy" | "usage" | "ownUsage">
  > {
    const { copy, settings } = this.#writer.term;
    const { maxJobs, maxBytes, sharesHeap } = settings;
    const { jobs, bytes, heapBytes } = copy.store.footprint("pinned");
    const heapMax = Math.max(1, this.#heapMax("pinned"));
    const fitting = jobs === 0 ? unlimited : Math.ceil((jobs * heapMax) / heapBytes);
    const smallest = this.#smallest;
    const share = Math.max(1, smallest?.share ?? unlimited);
    const ownUsage = Math.max(jobs / maxJobs, bytes / maxBytes, heapBytes / share);
    // The part of the share beyond this queue's allowance is in use by other queues.
    const sharedUsage = smallest === undefined ? 0 : (share - this.#heapMax("pinned") + heapBytes) / share;
    return {
      maxJobs: Math.min(maxJobs, fitting),
      maxBytes: Math.min(maxBytes, heapMax),
      sharesHeap,
      limitedBy: smallest && (smallest.limitedBy ?? "heap"),
      usage: Math.max(ownUsage, sharedUsage),
      ownUsage,
    };
  }

  /** Whether this much more would fit once all history is evicted. */
  fits(more: Readonly<Footprint>): boolean {
    const { copy } = this.#writer.term;
    if (this.#fitsWithin(more, 1)) return true;
    copy.store.entries.expire(copy.now);
    return this.#fitsWithin(more, 1);
  }

  /** Whether a running job may write this much, even if it does not fit. */
  hasReserve(more: Readonly<Footprint>): boolean {
    return this.#fitsWithin(more, runningReserve);
  }

  /** Whether the pinned jobs and `more` together stay within this share of the capacity. */
  staysWithin(share: number, more: Readonly<Footprint>): boolean {
    return this.#fitsWithin(more, share);
  }

  /** Evicts history until this much more fits. @returns false, and evicts nothing, if it can't fit */
  makeSpace(more: Readonly<Footprint>): boolean {
    if (!this.fits(more)) return false;
    this.#evict(more, nothing);
    return true;
  }

  /** Evicts history for a job that was added without regard to the limits. */
  evictForAdded(job: Readonly<Footprint>): void {
    this.#evict(nothing, job);
  }

  /** Evicts history for the result or the error of a job, which can't be refused. */
  evictForFinished(job: StoredJob): void {
    const growth =
      tierOf(job) === "failed" ? addTo(footprintOf(job), footprintOf({ record: job.record }), -1) : nothing;
    this.#evict(nothing, growth);
  }

  /**
   * Evicts the oldest completed jobs, and then the oldest failed ones, until `more` fits into `maxJobs` and `maxBytes`.
   *
   * A queue that was stored under higher limits exceeds them from the start, and one call must not delete all of that
   * excess. So only as many failed jobs are evicted as the new job needs.
   *
   * @param added - the footprint of a new job or error that has already been stored
   */
  #evict(more: Readonly<Footprint>, added: Readonly<Footprint>): void {
    const { copy, settings } = this.#writer.term;
    const { store } = copy;
    const exceeds = (jobs: number, bytes: number): boolean =>
      store.size + more.jobs > jobs || store.bytes + more.bytes > bytes;
    if (!exceeds(settings.maxJobs, settings.maxBytes)) return;
    const raise = "raise maxJobs and maxBytes";
    const jobsMax = Math.max(settings.maxJobs, store.size - added.jobs);
    const bytesMax = Math.max(settings.maxBytes, store.bytes - added.bytes);
    store.entries.expire(copy.now);
    while (exceeds(settings.maxJobs, settings.maxBytes) && this.#evictOldest("completed", raise));
    if (more.jobs <= 0 && added === nothing && bytesMax > settings.maxBytes) return;
    while (exceeds(jobsMax, bytesMax) && this.#evictOldest("failed", raise));
  }

  /** Evicts the history that exceeds a replica's heap allowance. @returns whether more is left to evict */
  evictForHeap(): boolean {
    const { store } = this.#writer.term.copy;
    let count = 0;
    for (const tier of history) {
      const maxBytes = this.#heapMax(tier);
      if (maxBytes === unlimited) continue;
      const raise = `raise ${this.#setting} on all replicas`;
      while (store.footprint(tier).heapBytes > maxBytes) {
        if (++count > evictionsMax) return true;
        if (!this.#evictOldest(tier, raise)) break;
      }
    }
    return false;
  }

  /**
   * Forgets the producers without stored jobs that exceed a replica's allowance.
   *
   * That raises the horizon, so the finished jobs in the file of an absent replica would come back as doubtful. While a
   * replica is absent, producers are therefore forgotten early only if the queue is nearly full. If the absent replicas
   * may have jobs that this copy lacks, even jobs that have never run would become doubtful, so then nothing is
   * forgotten early.
   *
   * @param links - to all other running replicas
   * @returns when it must be called again
   */
  forgetProducers(now: number, links: readonly { readonly isReconciled: boolean }[]): number {
    const { term } = this.#writer;
    const { store } = term.copy;
    if (store.idleProducers <= producersMin || store.isCleared) return unlimited;
    let kept = term.replica.producersMax ?? unlimited;
    for (const { allowance } of this.#followers()) kept = Math.min(kept, allowance?.producers ?? unlimited);
    if (store.idleProducers <= kept) return unlimited;
    const merged = 1 + links.filter(({ isReconciled }) => isReconciled).length;
    const isComplete = merged > links.length && merged >= store.replicaCount;
    const isEarly = isComplete || (this.status.usage > absenceShare && !missingJobsOf(store, merged, term.copies));
    const ageMs = isEarly ? resendMaxMs : completionsMaxAgeMs;
    for (const record of store.expirations(now, { kept, ageMs })) term.write(record);
    return store.idleProducers > kept ? store.idleSince + ageMs : unlimited;
  }

  #fitsWithin(more: Readonly<Footprint>, factor: number): boolean {
    const { copy, settings } = this.#writer.term;
    const { jobs, bytes, heapBytes } = addTo(copy.store.footprint("pinned"), more);
    return (
      (more.jobs <= 0 || jobs <= settings.maxJobs) &&
      bytes <= factor * settings.maxBytes &&
      heapBytes <= factor * this.#heapMax("pinned")
    );
  }

  /**
   * The lowest allowance for a tier. Only the leader's options apply, so a follower's heap counts only if the leader
   * has no limits of its own.
   */
  #heapMax(tier: Tier): number {
    const own = this.#writer.term.replica.allowance;
    if (own === undefined) return unlimited;
    let least = own[tier] ?? unlimited;
    for (const { allowance } of this.#followers()) least = Math.min(least, allowance?.[tier] ?? unlimited);
    return least;
  }

  /** The allowance of the replica with the smallest share. Undefined if the leader has limits of its own. */
  get #smallest(): Allowance | undefined {
    let smallest = this.#writer.term.replica.allowance;
    if (smallest === undefined) return undefined;
    for (const { allowance } of this.#followers())
      if (allowance && allowance.share < smallest.share) smallest = allowance;
    return smallest;
  }

  get #setting(): string {
    return settingOf(this.#smallest?.limitedBy);
  }

  /** Evicts one job, and warns once for each tier. @returns false if the tier has no job to evict */
  #evictOldest(tier: (typeof history)[number], raise: string): boolean {
    const { copy, group, changes, totals } = this.#writer.term;
    const { index } = copy.store;
    // A caller may still ask for a result that has `keepResultMs`, so those go last.
    const job = tier === "failed" ? index.evictable.first : (index.history.first ?? index.completed.first);
    if (job === undefined || changes.isEnded) return false;
    this.#writer.discard(job);
    totals.evicted[tier]++;
    if (this.#warned.has(tier)) return true;
    this.#warned.add(tier);
    const message = `the queue ${JSON.stringify(group.queue)} is full, so its oldest ${tier} jobs${tier === "failed" ? " from schedules" : ""} are deleted: ${remedies[tier]}, or ${raise}`;
    group.schedule.soon(() => group.hooks.emit({ type: "storage", code: "jobs-evicted", path: "", message }));
    return true;
  }
}
