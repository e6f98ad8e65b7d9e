/** What Raft stores, and what it asks of the storage that its host gives it. */

/** Names a stored copy, and not a process. A copy that may have lost a synced write needs a new ID. */
export type ReplicaId = string;

/** A configuration. Learners receive the log, but count toward no majority. */
export interface Members {
  readonly voters: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
}

/** An entry of the log. One that has neither members nor data opens a term. */
export interface Entry {
  readonly term: number;
  readonly members?: Members;
  /** Commands for the state machine. Raft never looks into them. */
  readonly data?: Uint8Array;
}

/** The last entry that a snapshot covers, or that the log has dropped, with the members as of that entry. */
export interface Base {
  readonly index: number;
  readonly term: number;
  readonly members: Members;
}

/** The members as of some entry, and the index at which they took effect. That is the base's index, or a later one. */
export interface Configuration {
  readonly index: number;
  readonly members: Members;
}

/**
 * The term, the vote and the log of one replica.
 *
 * A change is visible to reads at once, but is durable only when the host says so. After a crash, the storage has all
 * changes up to some point, each whole, and that point is not before the last one that the host reported as synced.
 */
export interface RaftStorage {
  readonly term: number;
  readonly vote: ReplicaId | undefined;
  readonly base: Base;
  /** The index of the last entry, or of the base if there is none. */
  readonly lastIndex: number;
  /** @returns nothing for an index before the base, or after the last entry */
  termAt(index: number): number | undefined;
  /** @param index from the base's index to the last one */
  configurationAt(index: number): Configuration;
  /** The entries that follow `after`, as many as have `maxBytes` of data together, but at least one if there is any. */
  read(after: number, maxBytes: number): Entry[];
  saveVote(term: number, vote: ReplicaId | undefined): void;
  /** Replaces all entries that follow `after`. */
  append(after: number, entries: readonly Entry[]): void;
  /** Drops the entries up to and including `index`, which becomes the base. */
  compact(index: number): void;
}
