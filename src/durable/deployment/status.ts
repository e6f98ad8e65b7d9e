/** What users see of a deployment in the status of each of its queues and stores. */

/** A `follower` holds a copy of the leader's jobs. A `standby` gets one when a follower is lost. */
export type ReplicaRole = "leader" | "follower" | "standby";

/** A process or data directory that stores a queue. */
export interface ReplicaStatus {
  /** Id of its peer. */
  readonly id: string;
  /** Address of its peer. */
  readonly address: string;
  /** Its role in the queue. */
  readonly role: ReplicaRole;
  /** Whether it stores the queue in a file, and not only in memory. */
  readonly hasFile: boolean;
  /** Whether it counts as a copy: it has caught up with the leader, and can write its file. */
  readonly isSynced: boolean;
  /** Whether its process is draining. */
  readonly isDraining: boolean;
  /**
   * Set if its file was found damaged, so that jobs may be missing: the paths of up to four copies that were set aside.
   * Each is listed until it is moved or deleted.
   */
  readonly damagedFiles?: readonly string[] | undefined;
  /** The services of its data directory, or else that of its peer, sorted. Left out if there is none. */
  readonly services?: readonly string[] | undefined;
  /**
   * Set for a data directory that is about to count as a voter: it is being filled or added, or the leader has yet to
   * decide whether it needs it.
   */
  readonly awaitsSeat?: boolean | undefined;
  /** Set for a data directory that is retiring: see `retireDirectory`. */
  readonly isRetiring?: boolean | undefined;
}

/** A copy whose vote counts. */
export interface VoterStatus {
  /** The ID of the copy. If the copy is on disk, its ID outlasts restarts and changes of address. */
  readonly id: string;
  /** Where it runs, or was last seen. */
  readonly address: string;
  /** Whether the leader can reach it. A voter that is not present may still run, beyond a partition. */
  readonly isPresent: boolean;
  /** Why it can't store the queue, although it runs. */
  readonly error?: string | undefined;
  /** See {@link ReplicaStatus.services}. Left out while it is missing. */
  readonly services?: readonly string[] | undefined;
}

/** Who votes in a queue, and how safe that makes it. */
export interface VotingStatus {
  /** All voters, including those that are missing. */
  readonly voters: readonly VoterStatus[];
  /**
   * Whether the queue waits without a majority. That is so if data directories store it with two or more copies. It is
   * false in memory, and with one copy.
   */
  readonly needsMajority: boolean;
  /** Whether the leader can reach a majority of the voters, counting itself. */
  readonly hasMajority: boolean;
  /** How many more replicas can fail at once without stopping the queue. */
  readonly failuresTolerated: number;
  /**
   * Set while the queue waits for a majority: the named services that have opened it. A recovery is their decision,
   * because only their operators know whether the missing machines return.
   */
  readonly services?: readonly string[] | undefined;
}

/** What `recoverQueue` has done. */
export interface RecoveryResult {
  /** The voters that were given up. Calls that only they had are lost, and jobs that they saw finish may run again. */
  readonly missing: readonly VoterStatus[];
  /** The voters from now on. Replicas that are still being filled are added later. */
  readonly voters: readonly VoterStatus[];
  /** The number of replicas that must have a job before `add` resolves. */
  readonly copies: number;
  /** How many more replicas must start before the queue continues. */
  readonly missingReplicas: number;
}

/** What `retireDirectory` has done. */
export interface RetirementResult {
  /** The directory's queues, sorted by name, each with the voters that continue it. */
  readonly queues: readonly { readonly name: string; readonly voters: readonly VoterStatus[] }[];
  /** Likewise its key-value stores, including those of shards and elections. */
  readonly stores: RetirementResult["queues"];
}

/** Why data directories may not begin a queue that they don't have. `recoverQueue` ends the wait with an empty queue. */
export interface FoundingWait {
  /**
   * - `unanswered`: they have no deployment yet, and some addresses in `peers` have not answered.
   * - `too-few`: they have no deployment yet, find each other through seeds or DNS, and are fewer than three.
   * - `no-majority`: most directories of their deployment are missing, or can't write their files.
   * - `elsewhere`: the queue exists on directories that are missing.
   * - `upgrade`: they have the files of an earlier release, and most directories that shared those are missing.
   */
  readonly cause: "unanswered" | "too-few" | "no-majority" | "elsewhere" | "upgrade";
  /** The addresses that are missing, as far as they are known. For `too-few`, those of the running directories. */
  readonly addresses: readonly string[];
}

/** The fields of a queue's status that come from its deployment. `QueueStatus` explains them. */
export interface ReplicationStatus {
  readonly leader: string;
  readonly format: number;
  readonly copies: number;
  readonly missingCopies: number;
  readonly replicas: readonly ReplicaStatus[];
  readonly voting?: VotingStatus | undefined;
  readonly founding?: FoundingWait | undefined;
}
