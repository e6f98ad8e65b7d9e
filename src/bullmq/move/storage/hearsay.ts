/** A move's access to a queue on Hearsay, whose backend has methods for it. */
import type { IQueueBackend } from "bullmq";
import type { MoveReads } from "../../reading.js";
import { defaultLockMs, type Storage, unknownStorage } from "./storage.js";

/** The storage of a queue on Hearsay. Its `addJobs` stores the `moved` fields of a copy. */
export function hearsayStorage(backend: IQueueBackend & MoveReads): Storage {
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
    followerOf: (id) => backend.getFollower(id),
    hasGeneratedId: ({ id }) => backend.hasGeneratedId(id),
  };
}
