/** Tells when the running replicas of a queue can't vouch for all of its jobs. */
import type { Store } from "./store.js";

/**
 * Why jobs may be missing:
 *
 * - `handed-over`: the copy was emptied because other replicas had the jobs, and none of those has returned.
 * - `outdated`: the replicas that are absent are enough to have continued the queue.
 */
export interface Gap {
  readonly cause: "handed-over" | "outdated";
  /** How many replicas run, and how many the queue has had. */
  readonly running: number;
  readonly known: number;
}

/**
 * A leader answers reads once it has `copies` replicas. But `copies` is not stored, so one directory of a replicated
 * queue that is opened without peers looks like a complete queue with one copy.
 *
 * @param store - a copy into which those of all running replicas are merged
 */
export function gapOf({ isCleared, replicaCount: known }: Store, running: number, copies: number): Gap | undefined {
  if (isCleared) return { cause: "handed-over", running, known };
  return known - running >= copies ? { cause: "outdated", running, known } : undefined;
}
