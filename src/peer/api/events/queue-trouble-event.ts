/** The event with which `hearsay/queue` reports a queue that needs an operator. */

/** Why a queue does not run its jobs, or soon will not accept more. */
export type QueueTroubleCause = "missing-copies" | "no-worker" | "nearly-full" | "paused";

/** A queue or store that this peer has open has had a problem for eight seconds, or has been free of it for eight seconds. */
export interface QueueTroubleEvent {
  readonly type: "queue-trouble";
  /** Name of the queue. For a store, it is `hearsay/keys/` and the store's name. */
  readonly queue: string;
  /** Name of the store, if the trouble is that of a store. Its cause is then `missing-copies` or `nearly-full`. */
  readonly store?: string | undefined;
  /** The kind of trouble. Match this rather than `message`. */
  readonly cause: QueueTroubleCause;
  /**
   * Set for a trouble that begins and ends independently of others with the same cause. `differing-copies`, with the
   * cause `missing-copies`: the replicas disagree about `copies`, so jobs may get fewer than some of them ask for.
   */
  readonly detail?: "differing-copies" | undefined;
  /** False when the trouble is reported, and true when it has ended. */
  readonly isResolved: boolean;
  /** A human-readable description of what is wrong, and what to do. */
  readonly message: string;
}
