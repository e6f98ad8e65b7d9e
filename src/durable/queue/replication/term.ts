/** What the parts of a leader share, from its candidacy until it resigns. */

import type { Condition } from "../group/condition.ts";
import type { Group } from "../group/group.ts";
import type { QueueRecord } from "../model/records.ts";
import type { ReplicaSettings } from "../options.ts";
import type { EvictedJobs, QueueTotals } from "../types.ts";
import type { Follower, FollowerOwner } from "./follower.ts";
import type { LocalCopy } from "./local-copy.ts";
import type { ReplicaState } from "./replica-life-cycle.ts";

/** How long a request waits for the leader to become ready, before its sender is told to try again. */
export const holdMs = 1_000;

/** The counters of a process, which outlive its terms. */
export type Totals = { -readonly [Name in keyof QueueTotals]: number } & {
  readonly evicted: { -readonly [Name in keyof EvictedJobs]: number };
};

/** What a term must know about its own replica. */
export interface OwnReplica extends FollowerOwner {
  readonly state: ReplicaState;
  /**
   * How much longer a draining replica may wait for something that is not required, but makes its handover safer. Such
   * waits end at half of the drain's timeout.
   */
  readonly waitLeftMs: number;
  readonly follower: Follower;
  /**
   * The number of producers without stored jobs that the replica's heap allows. Set only while the queue has more than
   * that.
   */
  readonly producersMax: number | undefined;
  /** Called as a merge ends, so that its jobs count as loaded, and not as new ones for which history is evicted. */
  merged(): void;
  /** Ends this term and begins a higher one, because a replica has voted for a term that is at least as high. */
  outranked(votedTerm: number): void;
  /** Called when the voters, their presence or `copies` may have changed. */
  votingChanged(): void;
}

/** One period of leadership. */
export interface Term {
  readonly group: Group;
  readonly copy: LocalCopy;
  readonly settings: ReplicaSettings;
  readonly totals: Totals;
  readonly replica: OwnReplica;
  /**
   * Whether the jobs will be lost with this process unless another replica starts in time. They then run even with
   * fewer than `copies` replicas, so that as many as possible finish.
   */
  readonly isStranded: boolean;
  /** Whether the leader is elected and has enough followers, or is stranded. */
  readonly isReplicated: boolean;
  /** The `copies` in force. */
  readonly copies: number;
  /** Whether the leader is a quorum by itself, so that no merge can discard what it writes. */
  readonly isSolo: boolean;
  /** Whether the queue's clock may still be set back, so that no job must become due by it. */
  readonly isClockInDoubt: boolean;
  /** The term that the leader asks the other replicas to vote for. */
  readonly number: number;
  /** Notified after each {@link changed}. It ends with the term. */
  readonly changes: Condition;
  /** Applies a record, and queues it for the file and the followers. @returns false if it is outdated */
  write(record: QueueRecord): boolean;
  /** Makes the records that `change` writes one group, which reaches a file or a follower whole or not at all. */
  atomically<Value>(change: () => Value): Value;
  /** Schedules a run of the scheduler, which starts the jobs that can start, and notifies {@link changes}. */
  changed(): void;
  /**
   * Like {@link changed}, for when only the writing, sending or confirmation of the log has advanced, which lets no new
   * job start.
   */
  progressed(): void;
  /** Like {@link changed}, after a member has reported what it did under other leaders. */
  merged(): void;
}
