/** How a data directory, or a factory of BullMQ, tells `StoredQueues` what to store. */
import type { Standing } from "../group/members.js";
import type { Published, QueueRequest, ReplicaOptions } from "../group/storage-requests.js";
import type { History } from "../model/history.js";
import type { StoredQueue } from "./stored-queue.js";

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
 * - `suspended`: it must not be served now. Its file stays for later.
 */
export type Interest = "wanted" | "none" | "declined" | "suspended";

/** Works on a folder's files while no replica has them open. */
export interface ClosedFiles {
  /** Called for a file that stays closed, because its queue is suspended. */
  suspended(queue: string): void;
  /** Whether a replica may start now. If not, this is asked again later. */
  mayOpen(queue: string): boolean;
  /** What must be done before the application opens a queue. Undefined if there is nothing. Never rejects. */
  prepare(queue: string): Promise<void> | undefined;
  /** Called after each attempt to start or configure a replica. */
  started(queue: StoredQueue): void;
  /** Called before the file of an obliterated queue is deleted. */
  obliterated(queue: string, history: History): void;
  /** Called when the folder has a new tombstone of a queue. */
  gotTombstone(queue: string): void;
}

/** Decides which queues are stored, and how. */
export interface StoragePolicy {
  readonly closedFiles?: ClosedFiles | undefined;
  interestIn(queue: QueueFacts): Interest;
  optionsOf(queue: QueueFacts): ReplicaOptions;
  /** The standing of a file that is there at the start. Undefined if it is opened only when a process asks for it. */
  standingOfFile(queue: string): Standing | undefined;
  /** Called when the application of this process first opens a queue. */
  opened?(queue: string): void;
  /** Whether another process of the same application has the queue open. */
  isOpenedBySibling?(requests: QueueFacts["requests"]): boolean;
}

/**
 * Whether a request needs replicas. The replicas of an obliterated queue must not keep each other running, so their
 * requests don't count.
 */
export function needsReplicas({ use, stored }: QueueRequest): boolean {
  return use !== undefined || stored === "serving";
}
