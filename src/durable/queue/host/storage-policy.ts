/** How a data directory, or a factory of BullMQ, tells `StoredQueues` what to store. */
import type { Standing } from "../group/members.ts";
import type { Published, QueueRequest, ReplicaOptions } from "../group/storage-requests.ts";

/** What a policy knows of one queue. */
export interface QueueFacts {
  readonly name: string;
  readonly requests: readonly Published<QueueRequest>[];
  readonly standing: Standing;
  /** The options that its replica has now, or had last. */
  readonly options: ReplicaOptions;
}

/**
 * - `wanted`: the queue is stored.
 * - `none`: it is stored only if it already is, or has a file.
 * - `declined`: it is left to other replicas, if it has enough of them.
 */
export type Interest = "wanted" | "none" | "declined";

/** Decides which queues are stored, and how. */
export interface StoragePolicy {
  interestIn(queue: QueueFacts): Interest;
  optionsOf(queue: QueueFacts): ReplicaOptions;
  /** The queues to ask {@link interestIn} about, even if they have neither a file nor a request. */
  ownQueues?(): string[];
  /** Whether another process of the same application has the queue open. */
  isOpenedBySibling?(queue: QueueFacts): boolean;
}

/**
 * Whether a request needs replicas. The replicas of an obliterated queue must not keep each other running, so their
 * requests don't count.
 */
export function needsReplicas({ use, stored }: QueueRequest): boolean {
  return use !== undefined || stored === "serving";
}
