/** What Raft needs from its host, and the effects that it asks the host to carry out. */
import type { Random } from "../../protocol/core/random.ts";
import type { Message } from "./messages.ts";
import type { RaftStorage, ReplicaId } from "./types.ts";

/** Timeouts count ticks, so that a process that has stalled reads its messages before it blames anybody. */
export interface RaftSettings {
  /** A voter helps no other leader for this long after it has heard from one. It must not shrink in an upgrade. */
  readonly leaseMs: number;
  /** How long a request waits for its reply before it is repeated. */
  readonly resendTicks: number;
  /** How long a follower that doubts, a candidate, a transfer, or a leader with open work waits for answers. */
  readonly timeoutTicks: number;
  /** The entries' data in one AppendEntries. A larger entry travels alone. */
  readonly maxBytesPerMessage: number;
  /** The unacknowledged messages for one follower. One entry may exceed it. Further entries wait in the log. */
  readonly maxBytesInFlight: number;
  /** Compaction spares up to this many entries for a live follower. One that lags further gets a snapshot. */
  readonly maxLagEntries: number;
}

/** Settings for a host that ticks every 100 ms. */
export const defaultRaftSettings: RaftSettings = {
  leaseMs: 250,
  resendTicks: 2,
  timeoutTicks: 20,
  maxBytesPerMessage: 256 * 1024,
  maxBytesInFlight: 4 * 1024 * 1024,
  maxLagEntries: 100_000,
};

/** What a replica starts with. */
export interface RaftOptions extends RaftSettings {
  readonly id: ReplicaId;
  readonly storage: RaftStorage;
  /** The last entry that the host's state contains: from the storage's base to its last entry. */
  readonly appliedIndex: number;
  readonly random: Random;
  /** Monotonic milliseconds, which must keep counting while the machine sleeps. Only leases use them. */
  readonly now: () => number;
}

/** A learner is a follower. A pre-candidate asks for pre-votes, and has not raised its term. */
export type Role = "follower" | "preCandidate" | "candidate" | "leader";

/** Something that the host must do or know. */
export type Effect =
  /** The role, the leader or the term differs from the last such effect. */
  | { readonly type: "role"; readonly role: Role; readonly leader: ReplicaId | undefined; readonly term: number }
  /**
   * The entries up to `index` may be applied. They need not be durable here yet, so the host syncs the log before it
   * makes the resulting state durable.
   */
  | { readonly type: "commit"; readonly index: number }
  | { readonly type: "send"; readonly message: Message }
  /**
   * The host makes all changes of the storage durable, then checks that it still holds its directory, and then calls
   * `synced`. If either fails, it never does, and gives up this Raft. Numbers rise.
   */
  | { readonly type: "sync"; readonly number: number }
  /** The host checks that it still holds its directory, and answers from a state that has applied at least `index`. */
  | { readonly type: "read"; readonly id: number; readonly index: number }
  /** This replica does not lead, so the read must go to another. */
  | { readonly type: "readRefused"; readonly id: number }
  /** The host sends its state together with `describeSnapshot`, and calls `snapshotEnded` whatever happens. */
  | { readonly type: "sendSnapshot"; readonly to: ReplicaId }
  /**
   * This member has less than it has acknowledged, as after the restore of an old disk. It gets nothing and counts
   * toward nothing for the rest of the term. The host removes it, and refills it under a new ID.
   */
  | { readonly type: "entriesLost"; readonly member: ReplicaId }
  /**
   * This member has committed an entry that the leader lacks, as after the restore of a majority's disks. Raft treats
   * it like one that has lost entries, but it may have the only copy of confirmed data, so the host sets its files
   * aside.
   */
  | { readonly type: "diverged"; readonly member: ReplicaId };
