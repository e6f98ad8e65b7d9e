/** The latest events of a queue. Listeners continue after the last ID that they have seen, with any leader. */

import type { JobListState } from "../types.ts";

/**
 * An event's ID is the queue's time multiplied by this, or the next free number. So a new leader's IDs are higher than
 * the old one's.
 */
export const idsPerMs = 1_000;

/** The head of an `EventRecord`. */
export interface EventHead {
  /** A state that a job has entered, or something else that has happened. */
  readonly type:
    | Exclude<JobListState, "doubtful">
    | "waiting-children"
    | "added"
    | "progress"
    | "removed"
    | "stalled"
    | "duplicated"
    | "deduplicated"
    | "paused"
    | "resumed"
    | "drained"
    | "custom";
  readonly id?: string;
  readonly key?: string | undefined;
  /** The state that the job has left. */
  readonly from?: JobListState | "waiting-children" | undefined;
  /** For `added`: the job's label. */
  readonly label?: string | undefined;
  /** For `delayed`: when the job is due, in milliseconds since 1970. */
  readonly dueAt?: number;
  /** For `failed`: the number of attempts, if a claimed job has used all of its attempts. */
  readonly attempts?: number | undefined;
  /** For `completed`: why the job's result could not be stored. */
  readonly lostResult?: string | undefined;
  /**
   * The job's `dedupeKey`, or for `deduplicated` the key that has caused the event. Files of release 0.8 have it only
   * for `deduplicated`.
   */
  readonly dedupeKey?: string;
  /** For `deduplicated`: the names of the job that stays and of the one that is dropped. */
  readonly kept?: string;
  readonly dropped?: string;
  /** For `removed`: the job's priority. */
  readonly priority?: number;
}
