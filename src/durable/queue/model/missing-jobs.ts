/** Detects when the running replicas of a queue may be missing some of its jobs. */
import { isBinding, majorityOf } from "../consensus/voter-list.ts";
import type { Store } from "./store.ts";

/**
 * Why jobs may be missing. Replies carry it in their field `gap`.
 *
 * The causes:
 *
 * - `handed-over`: the copy was emptied because other replicas had the jobs, and none of those has returned.
 * - `outdated`: enough replicas are absent that they could have continued the queue by themselves. That
 *   includes the last of several data directories to shut down, which can't tell whether the others have run again since.
 */
export interface MissingJobs {
  readonly cause: "handed-over" | "outdated";
  /** The number of replicas that are running. */
  readonly running: number;
  /** The number of replicas that the queue has had. */
  readonly known: number;
}

/**
 * Returns the reason why jobs may be missing, if there is one. Unless the voter list is binding, a replica that is
 * opened alone with `copies: 1` continues the queue, and would otherwise appear to have all of its jobs.
 *
 * @param store - the merged copies of all running replicas
 * @param running - the number of running replicas. If the voter list is binding, only voters count
 */
export function missingJobsOf(
  { isCleared, replicaCount, voters }: Store,
  running: number,
  copies: number,
): MissingJobs | undefined {
  const binds = isBinding(voters);
  const known = binds ? voters.voters.length : replicaCount;
  if (isCleared) return { cause: "handed-over", running, known };
  const isOutdated = binds ? running < majorityOf(voters) : known - running >= copies;
  return isOutdated ? { cause: "outdated", running, known } : undefined;
}
