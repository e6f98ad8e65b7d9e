/** What the replicas of a queue in memory announce to each other, and what follows from that for the whole group. */
import type { Host, HostTraits, Survey } from "../../deployment/survey.ts";

/** Followed by a queue's name, it is the presence list of that queue's replicas, and the topic of their calls. */
export const memoryPrefix = "\u0001hearsay/memory/";

/** The options of a replica in memory, with their defaults filled in. */
export interface MemoryOptions {
  readonly copies: number;
  readonly maxJobs?: number | undefined;
  /** Without it, the queue shares its process's memory with the others that have none. */
  readonly maxBytes?: number | undefined;
}

/** The pause and the settings of a queue, and a sign of its schedules. */
export interface QueueRules {
  readonly isPaused: boolean;
  readonly settings: object;
  /** See `QueueState.scheduleSum`. */
  readonly scheduleSum: number;
}

/** What a replica in memory announces besides the traits of all replicas. */
export interface MemoryTraits {
  readonly options: MemoryOptions;
  /** Whether it stores the queue only for other processes. It then never begins a group. */
  readonly isVolunteer?: boolean | undefined;
  /** Whether it has the queue. A leader has not while the queue is obliterated and unused. */
  readonly hasQueue?: boolean | undefined;
  /** Set by a leader: see `standing-rules.ts`. */
  readonly rules?: QueueRules | undefined;
  /** Set by a leader: the replicas of which it has heard that they drain. It gives those no vote any more. */
  readonly leaving?: readonly string[] | undefined;
  /** Set by a leader while others drain: whether a job that is running could crash each voter that stays. */
  readonly isAtRisk?: boolean | undefined;
  /** Whether it has given all that the group had to a data directory, so that the other replicas can end. */
  readonly hasMoved?: boolean | undefined;
}

/** A running replica in memory. */
export type MemoryHost = Host & HostTraits & MemoryTraits;

/** The running replicas of a queue in memory, of any history or none. */
export function kinOf(survey: Survey): readonly MemoryHost[] {
  return survey.kin as readonly MemoryHost[];
}

/**
 * The `copies` in force. A process that asks for fewer must not weaken what another relies on, so the highest applies. If
 * too few replicas run for that, the leader's own does, or one process with a mistaken option would stop the queue.
 */
export function copiesIn(survey: Survey, own: MemoryOptions): number {
  const highest = Math.max(own.copies, ...kinOf(survey).map(({ options }) => options.copies));
  return survey.kin.length >= highest ? highest : own.copies;
}

/** Whether a replica knows the most of all that run. It leads, or else would be the one to continue the group. */
export function knowsMost(survey: Survey, own: Host | undefined): boolean {
  if (own === undefined || survey.hosts[0] !== own) return false;
  return (
    own.leadership !== undefined ||
    (!survey.hasMajority && survey.hosts.every(({ position }) => position !== undefined))
  );
}
