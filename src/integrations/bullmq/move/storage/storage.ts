/** What a move needs beyond BullMQ's interface for backends, and therefore does differently on each of them. */
import type { JobJson } from "bullmq";
import { HearsayError } from "../../../../peer/api/errors.ts";
import type { FinishedChild } from "../../flows.ts";
import type { NewJob } from "../../translate.ts";

/** A job as the target gets it. */
export type Copy = JobJson & NewJob;

/** A job that `keepLastIfActive` holds back until the holder of its deduplication ID has finished. */
export type Follower = Pick<JobJson, "id" | "name" | "data" | "opts">;

/** Direct access to the data of one queue. */
export interface Storage {
  /** Whether `addJobs` stores its last job only if it has stored the others, even if the caller crashes. */
  readonly hasOrderedBulks: boolean;
  /** Whether a copy gets its `moved` fields, from `addJobs` or from `completeCopy`. */
  readonly storesMovedFields: boolean;
  /** Whether workers compare a job's stalls with their `maxStalledCount` when they start it. */
  readonly judgesStalls: boolean;
  /** Whether an upsert with an unchanged pattern keeps a run that is overdue. */
  readonly keepsOverdueRuns: boolean;
  /**
   * When a delayed job is due, in milliseconds since 1970. Undefined if it is no longer delayed. The job itself has only
   * its latest delay, but not the time of the failure or the `changeDelay` from which that delay counts.
   */
  dueTimeOf(job: JobJson): Promise<number | undefined>;
  /** The longest that an active job's lock can last without a renewal. It is 0 if the job has no valid lock. */
  lockLeftMs(job: JobJson): Promise<number>;
  /** Whether a waiting job's last attempt has stalled, and the limit for stalls has yet to be applied. */
  hasJustStalled(job: JobJson): Promise<boolean>;
  /** For how much longer a job holds its deduplication ID. Undefined if it does so until it has finished. */
  windowLeftMs(job: JobJson, deduplicationId: string): Promise<number | undefined>;
  followerOf(deduplicationId: string): Promise<Follower | undefined>;
  /** Whether this queue has chosen the job's ID, so that the job can't be a copy. */
  hasGeneratedId(job: JobJson): Promise<boolean>;
  /** Stores what `addJobs` has ignored: the copy's `moved` fields and its `deferredFailure`. */
  completeCopy(copy: Pick<Copy, "id" | "moved" | "deferredFailure">): Promise<void>;
  /** Gives the copy of a parent the children that have finished. */
  restoreChildren(id: string, children: readonly FinishedChild[]): Promise<void>;
  /** Called before the backend's `remove`. */
  prepareRemoval(job: JobJson): Promise<void>;
  /** Removes an ID from the lists of unfinished jobs, if the job itself is lost. @returns whether it was listed */
  removeEvicted(id: string): Promise<boolean>;
  /** How many jobs of a backlog this queue should get next, at most. It is 0 if the queue is too full. */
  spaceFor(backlog: number): Promise<number>;
  /** Whether this queue is known to have space for all of these jobs. It stops reading them once they don't fit. */
  fitsAll(batches: AsyncIterable<readonly Copy[]>): Promise<boolean>;
}

/** An active job of an unknown backend counts as locked for BullMQ's default `lockDuration`. */
export const defaultLockMs = 30_000;

/** The estimates for a third-party backend. */
export const unknownStorage: Storage = {
  hasOrderedBulks: false,
  storesMovedFields: false,
  judgesStalls: false,
  keepsOverdueRuns: false,
  dueTimeOf: async (job) => (job.processedOn ?? job.timestamp) + (job.delay ?? 0),
  lockLeftMs: async () => defaultLockMs,
  hasJustStalled: async ({ deferredFailure }) => Boolean(deferredFailure),
  async windowLeftMs({ timestamp, opts: { deduplication } }) {
    if (!deduplication?.ttl || deduplication.keepLastIfActive) return undefined;
    const leftMs = timestamp + deduplication.ttl - Date.now();
    // A window that is still open after its first end has been extended.
    return leftMs > 0 ? Math.min(leftMs, deduplication.ttl) : deduplication.ttl;
  },
  followerOf: async () => undefined,
  hasGeneratedId: async ({ id }) => /^\d+$/.test(id),
  completeCopy: async () => {},
  restoreChildren: () =>
    Promise.reject(
      new HearsayError("bad-option", "the target's backend can't be given the results of finished children"),
    ),
  prepareRemoval: async () => {},
  removeEvicted: async () => false,
  spaceFor: async () => Number.POSITIVE_INFINITY,
  fitsAll: async () => false,
};
