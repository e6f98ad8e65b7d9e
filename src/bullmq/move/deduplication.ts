/**
 * Decides between jobs of the two queues that share a deduplication ID, as one queue would have when the later of them
 * was added. Jobs of the same queue never compete, because that queue has accepted them all.
 */
import type { DeduplicationOptions, JobJson, JobType } from "bullmq";
import { listUnordered, readBatches } from "./listing.js";
import { isPending, type Side } from "./side.js";
import type { Follower } from "./storage/storage.js";
import type { DeduplicatedJob } from "./types.js";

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
  readonly beaten: readonly JobJson[];
  /** The options with which its copy takes the ID. They never replace a job that the application has just added. */
  readonly takes?: DeduplicationOptions | undefined;
  /** Its new due time, if one of the beaten jobs has `reschedule`. */
  readonly dueAt?: number | undefined;
  /** Removing the job from the source deletes this one too. */
  readonly follower?: Follower | undefined;
}

const scannedStates: JobType[] = ["waiting", "prioritized", "delayed", "active", "completed", "failed"];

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

/** Judges the jobs of one move, and lists those that it has dropped. */
export class Deduplication {
  readonly #source: Side;
  readonly #target: Side;
  readonly #dropped: DeduplicatedJob[];
  /** The copies that this move has given a deduplication ID. */
  readonly #copies = new Set<string>();
  #index: Promise<Map<string, string[]>> | undefined;

  constructor(source: Side, target: Side, dropped: DeduplicatedJob[]) {
    this.#source = source;
    this.#target = target;
    this.#dropped = dropped;
  }

  /** Changes nothing. @returns undefined for a job without a deduplication ID */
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
    const beaten: JobJson[] = [];
    for (const rival of await this.#rivalsOf(id, holderId)) {
      const isOlder = job.timestamp <= rival.job.timestamp;
      const loser = isOlder ? loserOf(own, rival) : loserOf(rival, own);
      if (loser === rival && isPending(rival.state)) beaten.push(rival.job);
      // A rival that has started can't be undone. While it holds the ID, it is the one run that the ID allows.
      else if (loser === own || (loser === rival && rival.isHolder))
        return { id, lostTo: rival.job.id, beaten: [], follower };
      else if (rival.isHolder && !isOlder) waitsForHolder = true;
      else if (rival.isHolder && follower !== undefined) {
        this.record(id, "source", follower.id, rival.job.id);
        follower = undefined;
      }
    }
    if (waitsForHolder) {
      const lostTo = (await this.#target.storage.followerOf(id))?.id;
      return { id, lostTo, beaten, follower, takes: { id, keepLastIfActive: true } };
    }
    const keepsHolder = holderId && !beaten.some((one) => one.id === holderId) && (await this.#target.read(holderId));
    const dueAt = await this.#rescheduledTo(own, beaten);
    if (!own.isHolder || keepsHolder) return { id, beaten, follower, dueAt };
    // If the holder has been deleted and its window is still open, the target drops the copy.
    this.#copies.add(copyId);
    const ttl = await this.#source.storage.windowLeftMs(job, id);
    return { id, beaten, follower, dueAt, takes: { id, ...(ttl !== undefined && { ttl }) } };
  }

  /** The job that waits for this one in the source. Only a job that has been active can have one. */
  async followerOf({ id: jobId, opts, attemptsStarted }: JobJson): Promise<Follower | undefined> {
    if (!opts.deduplication || !attemptsStarted) return undefined;
    const id = String(opts.deduplication.id);
    const isHolder = (await this.#source.backend.getDeduplicationJobId(id)) === jobId;
    return isHolder ? this.#source.storage.followerOf(id) : undefined;
  }

  /** Removes the beaten jobs. @returns the ID of one that has started meanwhile, and therefore wins */
  async evict({ id, beaten }: Verdict, copyId: string): Promise<string | undefined> {
    for (const job of beaten) {
      if (!(await this.#target.remove(job))) return job.id;
      this.record(id, "target", job.id, copyId);
    }
    return undefined;
  }

  record(deduplicationId: string, queue: DeduplicatedJob["queue"], id: string, keptId: string): void {
    this.#dropped.push({ queue, id, deduplicationId, keptId });
  }

  /** The due time that the latest of a job's duplicates would have given it. */
  async #rescheduledTo(own: Rival, beaten: readonly JobJson[]): Promise<number | undefined> {
    const latest = beaten
      .filter(({ opts: { deduplication } }) => deduplication?.reschedule && !deduplication.replace)
      .filter(({ timestamp }) => timestamp >= own.job.timestamp && wasDelayed(own, timestamp))
      .sort((one, other) => one.timestamp - other.timestamp)
      .at(-1);
    return latest && ((await this.#target.storage.dueTimeOf(latest)) ?? latest.timestamp + (latest.opts.delay ?? 0));
  }

  /** A job whose window has ended no longer holds the ID. Finding those takes one scan of the target per move. */
  async #rivalsOf(id: string, holderId: string | null): Promise<Rival[]> {
    this.#index ??= this.#scan();
    const ids = new Set([...((await this.#index).get(id) ?? []), ...(holderId ? [holderId] : [])]);
    const rivals: Rival[] = [];
    for (const one of ids) {
      const job = this.#copies.has(one) ? undefined : await this.#target.read(one);
      if (job) rivals.push({ job, state: await this.#target.backend.getState(one), isHolder: one === holderId });
    }
    return rivals;
  }

  /** The IDs of the target's jobs, by their deduplication ID. */
  async #scan(): Promise<Map<string, string[]>> {
    const index = new Map<string, string[]>();
    for (const state of scannedStates)
      for await (const jobs of readBatches(this.#target, await listUnordered(this.#target, state)))
        for (const { id, opts } of jobs) {
          if (!opts.deduplication) continue;
          const key = String(opts.deduplication.id);
          if (!index.get(key)?.push(id)) index.set(key, [id]);
        }
    return index;
  }
}
