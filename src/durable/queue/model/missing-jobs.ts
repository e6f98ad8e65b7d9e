/** Detects when the running replicas of a queue may be missing some of its jobs. */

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
