/**
 * The messages between replicas. Section numbers are those of Diego Ongaro's dissertation, "Consensus: Bridging Theory
 * and Practice" (2014). Any message may be lost, delayed, reordered or duplicated.
 */
import type { Base, Entry, ReplicaId } from "./types.ts";

/** What every message has. */
export interface Header {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's current term. */
  readonly term: number;
}

/** Asks whether the receiver would vote for the sender in the next term (§9.6). The answer promises nothing. */
export interface PreVote extends Header {
  readonly type: "PreVote";
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
}

/** Asks for a vote in this term (§3.4). */
export interface RequestVote extends Header {
  readonly type: "RequestVote";
  readonly lastLogIndex: number;
  readonly lastLogTerm: number;
  /** The leader has asked for this election, and has given up its lease. */
  readonly isTransfer: boolean;
}

/** Answers a {@link PreVote} or a {@link RequestVote}. */
export interface VoteReply extends Header {
  readonly type: "PreVoteReply" | "RequestVoteReply";
  readonly isGranted: boolean;
}

/** Replicates entries (§3.5). Without entries, it is a probe, and tells the commit index. */
export interface AppendEntries extends Header {
  readonly type: "AppendEntries";
  readonly prevLogIndex: number;
  readonly prevLogTerm: number;
  readonly entries: readonly Entry[];
  readonly leaderCommit: number;
  /** The last entry that the receiver had acknowledged when this message was made. */
  readonly matchIndex: number;
  /** How often a rejection has made the leader go back in this receiver's log. */
  readonly rewindCount: number;
  /** The leader's latest round of ReadIndex (§6.4). */
  readonly readRound: number;
  /** Whole milliseconds since the leader's election, by its clock. A lease counts from here (§6.4.1). */
  readonly sentAtMs: number;
}

/** Acknowledges an {@link AppendEntries}, and echoes its `readRound` and `sentAtMs`. */
export interface AppendEntriesReply extends Header {
  readonly type: "AppendEntriesReply";
  /** The sender's log is durable, and equal to the leader's, up to here. */
  readonly matchIndex: number;
  readonly commitIndex: number;
  readonly readRound: number;
  readonly sentAtMs: number;
}

/** Refuses an {@link AppendEntries} whose previous entry the sender does not have. */
export interface AppendEntriesRejection extends Header {
  readonly type: "AppendEntriesRejection";
  /** The `prevLogIndex` that the leader should try next. */
  readonly retryIndex: number;
  /** Echoes that of the request. */
  readonly rewindCount: number;
  /**
   * - `mismatch`: the sender lags, or has uncommitted entries of another leader.
   * - `entriesLost`: the sender lacks an entry up to the request's `matchIndex`.
   * - `diverged`: the sender has committed another entry. This also refuses an {@link InstallSnapshot}.
   */
  readonly reason: "mismatch" | "entriesLost" | "diverged";
}

/** Describes a snapshot (§5.1). The hosts carry it together with the state, and never as a {@link Message}. */
export interface InstallSnapshot extends Header {
  readonly type: "InstallSnapshot";
  readonly base: Base;
}

/** Acknowledges an {@link InstallSnapshot}. */
export interface InstallSnapshotReply extends Header {
  readonly type: "InstallSnapshotReply";
  /** The sender has all entries up to here durably, and knows that they are committed. */
  readonly commitIndex: number;
}

/**
 * A message that has only its header.
 *
 * - `TimeoutNow`: the leader asks a voter to begin an election at once (§3.10).
 * - `Ping`: the sender misses the leader. A leader answers with AppendEntries, and a follower checks its own leader.
 * - `StaleTerm`: answers any message of an earlier term, so that its sender learns the current one.
 */
export interface Signal extends Header {
  readonly type: "TimeoutNow" | "Ping" | "StaleTerm";
}

/** What one replica sends to another. */
export type Message =
  | PreVote
  | RequestVote
  | VoteReply
  | AppendEntries
  | AppendEntriesReply
  | AppendEntriesRejection
  | InstallSnapshotReply
  | Signal;
