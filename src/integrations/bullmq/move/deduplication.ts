/**
 * Decides between jobs of the two queues that share a deduplication ID, as one queue would have when the later of them
 * was added. Jobs of the same queue never compete, because that queue has accepted them all.
 */
import type { DeduplicationOptions, JobJson } from "bullmq";
import { copyOf, withDeduplication } from "./copies.ts";
import { DeduplicationIndex } from "./deduplication-index.ts";
import { isFull, isPending, type Side } from "./side.ts";
import type { Copy, Follower } from "./storage/storage.ts";
import type { DeduplicatedJob } from "./types.ts";

/** A job with its place in its queue. */
interface Rival {
  readonly job: JobJson;
  readonly state: string;
  readonly isHolder: boolean;
}

/** What becomes of a job of the source that has a deduplication ID. */
export interface Verdict {
  readonly id: string;
  /** The ID of the target's job for which it is dropped. */
  readonly lostTo?: string | undefined;
  /** The target's jobs that are dropped for it. */
  readonly beaten: readonly Rival[];
  /** The options with which its copy takes the ID. They never replace a job that the application has just added. */
  readonly takes?: DeduplicationOptions | undefined;
  /** Its new due time, if one of the beaten jobs has `reschedule`. */
  readonly dueAt?: number | undefined;
  /** Removing the job from the source deletes this one too. */
  readonly follower?: Follower | undefined;
}

/** Whether the older job held the ID when the newer one was added. */
function wasHolder({ job, isHolder }: Rival, at: number): boolean {
  if (isHolder) return true;
  const { ttl = 0, replace, extend, keepLastIfActive } = job.opts.deduplication ?? {};
  // The job's window has a known end, unless it has inherited that window, or its processor may have closed it.
  if (keepLastIfActive || (replace && !extend) || job.attemptsStarted > 0) return false;
  const endsAt = job.timestamp + ttl;
  // If the end is still ahead, the application has released the ID.
  return at < endsAt && endsAt <= Date.now();
}

function wasDelayed({ job: { timestamp, opts, attemptsStarted }, state }: Rival, at: number): boolean {
  const dueAt = timestamp + (opts.delay ?? 0);
  return state === "delayed" || (attemptsStarted === 0 && at < dueAt && dueAt <= Date.now());
}

/** The job that one queue would have dropped, if any. */
function loserOf(older: Rival, newer: Rival): Rival | undefined {
  const { timestamp, opts } = newer.job;
  if (!wasHolder(older, timestamp)) return undefined;
  if (opts.deduplication?.replace && wasDelayed(older, timestamp)) return older;
  const wasActive = older.state === "active" && (older.job.processedOn ?? 0) <= timestamp;
  return opts.deduplication?.keepLastIfActive && wasActive ? undefined : newer;
}

/** The options with which a copy holds the ID for as long as the job still would. */
async function holdOf({ storage }: Side, job: JobJson, id: string): Promise<DeduplicationOptions> {
  const ttl = await storage.windowLeftMs(job, id);
  return { id, ...(ttl !== undefined && { ttl }) };
}

/** Judges the jobs of one move, and lists those that it has dropped. */
export class Deduplication {
  readonly #source: Side;
  readonly #target: Side;
  readonly #dropped: DeduplicatedJob[];
  /** The copies that this move has given a deduplication ID. */
  readonly #copies = new Set<string>();
  /**
   * The target's jobs that a verdict has condemned, and those that it relies on. Windows can overlap in a chain, and a
   * job that is dropped must not also be the reason to drop another.
   */
  readonly #beaten = new Set<string>();
  readonly #kept = new Set<string>();
  /** The evicted jobs, until the copy that takes their place is stored. */
  readonly #backups = new WeakMap<Verdict, Copy[]>();
  readonly #index: DeduplicationIndex;

  constructor(source: Side, target: Side, dropped: DeduplicatedJob[]) {
    this.#source = source;
    this.#target = target;
    this.#dropped = dropped;
    this.#index = new DeduplicationIndex(target);
  }

  /** Changes neither queue. @returns undefined for a job without a deduplication ID */
  async judge(job: JobJson, state: string, copyId: string): Promise<Verdict | undefined> {
    const options = job.opts.deduplication;
    if (!options) return undefined;
    const id = String(options.id);
    const isHolder = (await this.#source.backend.getDeduplicationJobId(id)) === job.id;
    // A job that has stalled has been active until now, as far as its duplicates are concerned.
    const own = { job, state: (await this.#source.storage.hasJustStalled(job)) ? "active" : state, isHolder };
    const holderId = await this.#target.backend.getDeduplicationJobId(id);
    let follower = await this.followerOf(job);
    let waitsForHolder = false;
    const beaten: Rival[] = [];
    for (const rival of await this.#rivalsOf(own, id, holderId)) {
      if (this.#beaten.has(rival.job.id)) continue;
      const isOlder = job.timestamp <= rival.job.timestamp;
      const loser = isOlder ? loserOf(own, rival) : loserOf(rival, own);
      if (loser === rival && this.#kept.has(rival.job.id)) continue;
      // A later job that has started can't be undone, even if it now waits for a retry or for its next step. While it
      // holds the ID, it is the one run that the ID allows.
      if (loser === rival && isPending(rival.state) && !(isOlder && rival.job.attemptsStarted > 0)) beaten.push(rival);
      else if (loser === own || (loser === rival && rival.isHolder)) {
        this.#kept.add(rival.job.id);
        return { id, lostTo: rival.job.id, beaten: [], follower };
      } else if (rival.isHolder && !isOlder) waitsForHolder = true;
      else if (rival.isHolder && follower !== undefined) {
        this.record(id, "source", follower.id, rival.job.id);
        follower = undefined;
      }
    }
    for (const rival of beaten) this.#beaten.add(rival.job.id);
    if (waitsForHolder) {
      const lostTo = (await this.#target.storage.followerOf(id))?.id;
      return { id, lostTo, beaten, follower, takes: { id, keepLastIfActive: true } };
    }
    const keepsHolder = holderId && !this.#beaten.has(holderId) && (await this.#target.read(holderId));
    const dueAt = await this.#rescheduledTo(own, beaten);
    if (!own.isHolder || keepsHolder) return { id, beaten, follower, dueAt };
    // If the holder has been deleted and its window is still open, the target drops the copy.
    this.#copies.add(copyId);
    return { id, beaten, follower, dueAt, takes: await holdOf(this.#source, job, id) };
  }

  /** The job that waits for this one in the source. Only a job that has been active can have one. */
  async followerOf({ id: jobId, opts, attemptsStarted }: JobJson): Promise<Follower | undefined> {
    if (!opts.deduplication || !attemptsStarted) return undefined;
    const id = String(opts.deduplication.id);
    const isHolder = (await this.#source.backend.getDeduplicationJobId(id)) === jobId;
    return isHolder ? this.#source.storage.followerOf(id) : undefined;
  }

  /**
   * Removes the beaten jobs, which must not start once the copy is stored.
   *
   * @returns the ID of one that has started meanwhile, and therefore wins
   */
  async evict(verdict: Verdict): Promise<string | undefined> {
    const backups: Copy[] = [];
    this.#backups.set(verdict, backups);
    for (const rival of verdict.beaten) {
      const backup = await this.#backupOf(rival, verdict.id);
      if (!(await this.#target.remove(rival.job))) return rival.job.id;
      backups.push(backup);
    }
    return undefined;
  }

  /** Lists the evicted jobs, once the target has the job that takes their place. */
  confirm(verdict: Verdict, keptId: string): void {
    for (const { id } of this.#backups.get(verdict) ?? []) this.record(verdict.id, "target", id, keptId);
  }

  /**
   * Adds the evicted jobs again, because the target has refused the copy that should take their place. If producers have
   * taken their space, the source's job remains as the one run.
   */
  async restore(verdict: Verdict): Promise<void> {
    for (const job of this.#backups.get(verdict) ?? []) {
      await this.#target.backend.addJobs([{ job, jobId: job.id }]).catch((error) => {
        if (!isFull(error)) throw error;
      });
      if (job.moved) await this.#target.storage.completeCopy(job);
      this.#beaten.delete(job.id);
      this.#kept.add(job.id);
    }
  }

  record(deduplicationId: string, queue: DeduplicatedJob["queue"], id: string, keptId: string): void {
    this.#dropped.push({ queue, id, deduplicationId, keptId });
  }

  /** The due time that the latest of a job's duplicates would have given it. */
  async #rescheduledTo(own: Rival, beaten: readonly Rival[]): Promise<number | undefined> {
    const latest = beaten
      .map(({ job }) => job)
      .filter(({ opts: { deduplication } }) => deduplication?.reschedule && !deduplication.replace)
      .filter(({ timestamp }) => timestamp >= own.job.timestamp && wasDelayed(own, timestamp))
      .sort((one, other) => one.timestamp - other.timestamp)
      .at(-1);
    return latest && ((await this.#target.storage.dueTimeOf(latest)) ?? latest.timestamp + (latest.opts.delay ?? 0));
  }

  /** The holder of the ID in the target, and the jobs there whose time with that ID can overlap that of `own`. */
  async #rivalsOf(own: Rival, id: string, holderId: string | null): Promise<Rival[]> {
    const { timestamp, opts } = own.job;
    const until = own.isHolder ? Number.POSITIVE_INFINITY : timestamp + (opts.deduplication?.ttl ?? 0);
    const ids = new Set([...(await this.#index.between(id, timestamp, until)), ...(holderId ? [holderId] : [])]);
    const rivals: Rival[] = [];
    for (const one of ids) {
      const job = this.#copies.has(one) ? undefined : await this.#target.read(one);
      if (job === undefined) continue;
      const rival = { job, state: await this.#target.backend.getState(one), isHolder: one === holderId };
      if (!(await this.#mayShareOrigin(own, rival))) rivals.push(rival);
    }
    return rivals;
  }

  /**
   * Whether one queue may have accepted both jobs, before an interrupted move in either direction separated them. The
   * older one has then given up the ID, and the newer one is a copy.
   */
  async #mayShareOrigin(own: Rival, rival: Rival): Promise<boolean> {
    if (own.job.timestamp <= rival.job.timestamp)
      return !own.isHolder && !(await this.#target.storage.hasGeneratedId(rival.job));
    return !rival.isHolder && !(await this.#source.storage.hasGeneratedId(own.job));
  }

  /** What adds a job of the target again, after it has been removed. */
  async #backupOf({ job, state, isHolder }: Rival, id: string): Promise<Copy> {
    const { storage } = this.#target;
    const copy = copyOf(job, job.id, state === "delayed" ? await storage.dueTimeOf(job) : undefined);
    return withDeduplication(copy, job, isHolder ? await holdOf(this.#target, job, id) : undefined);
  }
}
