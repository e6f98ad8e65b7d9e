/** A move's access to a queue on Hearsay, whose backend has methods for it. */
import type { IQueueBackend } from "bullmq";
import type { MoveWrites } from "../../flows.ts";
import type { MoveReads } from "../../reading.ts";
import { defaultLockMs, type Storage, unknownStorage } from "./storage.ts";

/**
 * A backlog that does not fit fills only this share of the capacity. The application that starts after the move needs
 * the rest, or its own `add` and `upsertJobScheduler` would reject.
 */
const partialBacklogShare = 0.9;

/** The storage of a queue on Hearsay. Its `addJobs` stores the `moved` fields of a copy. */
export function hearsayStorage(backend: IQueueBackend & MoveReads & MoveWrites): Storage {
  return {
    ...unknownStorage,
    hasOrderedBulks: true,
    storesMovedFields: true,
    judgesStalls: true,
    keepsOverdueRuns: true,
    dueTimeOf: ({ id }) => backend.getDueTime(id),
    // An expired lock is valid until a stalled check takes the job away, and the job then waits.
    lockLeftMs: async ({ id }) => (await backend.getLastClaim(id))?.leaseMs || defaultLockMs,
    hasJustStalled: async ({ id, stalledCounter = 0 }) =>
      stalledCounter > 0 && (await backend.getLastClaim(id))?.hasStalled === true,
    restoreChildren: (id, children) => backend.restoreChildren(id, children),
    followerOf: (id) => backend.getFollower(id),
    hasGeneratedId: ({ id }) => backend.hasGeneratedId(id),

    async spaceFor(backlog) {
      const { usage, perJob } = await backend.getUsage();
      const fitting = (share: number): number => Math.max(0, Math.round((share - usage) / perJob));
      return fitting(1) >= backlog ? Number.POSITIVE_INFINITY : fitting(partialBacklogShare);
    },

    fitsAll: (batches) => backend.hasSpaceFor(batches),
  };
}
