/** Tells when the running replicas of a queue can't vouch for all of its jobs. */
import { isBinding, majorityOf } from "../consensus/voter-list.js";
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
 * Without binding voters, one replica that is opened alone with `copies: 1` continues, and looks like a complete queue.
 *
 * @param store - a copy into which those of all running replicas are merged
 * @param running - under a binding list, only voters count
 */
export function gapOf({ isCleared, replicaCount, voters }: Store, running: number, copies: number): Gap | undefined {
  const binds = isBinding(voters);
  const known = binds ? voters.voters.length : replicaCount;
  if (isCleared) return { cause: "handed-over", running, known };
  const isOutdated = binds ? running < majorityOf(voters) : known - running >= copies;
  return isOutdated ? { cause: "outdated", running, known } : undefined;
}
