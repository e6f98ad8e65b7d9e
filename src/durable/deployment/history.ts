/**
 * Names a Raft log. Raft's terms and indexes mean something only within one log, so each first start and each recovery
 * begins a new *history*. Replicas of two histories exchange no Raft messages. When they meet, one history wins whole.
 */

/** Where a recovery has left the history that it continues. */
export interface Recovery {
  readonly id: string;
  /** When it was made, by the machine's clock. It is later than any earlier recovery of the same history. */
  readonly at: number;
  /** The last entry that the survivor had. Both are 0 if it had nothing. */
  readonly index: number;
  readonly term: number;
  /** The time of the last entry that it knew to be committed, on the deployment's clock. */
  readonly now: number;
}

/** One history of a deployment. */
export interface History {
  /** Drawn at the first start. Recoveries keep it. */
  readonly deployment: string;
  /** The time of the first start, by the machine's clock. */
  readonly startedAt: number;
  /** The latest recoveries, the earliest first. */
  readonly recoveries: readonly Recovery[];
}

/** A history travels in announcements, so it forgets earlier recoveries. Queues in memory recover often. */
const recoveriesMax = 8;

/** Tells a history from all others. */
export function idOfHistory({ deployment, recoveries }: History): string {
  return recoveries.at(-1)?.id ?? deployment;
}

/** Whether two replicas are of one history. */
export function isSameHistory(one: History | undefined, other: History | undefined): boolean {
  return one !== undefined && other !== undefined && idOfHistory(one) === idOfHistory(other);
}

/**
 * Negative if the first history wins. A recovery beats the history that it continues, and a later recovery an earlier
 * one, because an operator has given up the loser. Of unrelated histories, the older wins: the younger one has begun only
 * because it could not reach the older.
 */
export function compareHistories(one: History, other: History): number {
  const byId = (a: string, b: string): number => Number(a > b) - Number(a < b);
  if (one.deployment !== other.deployment)
    return one.startedAt - other.startedAt || byId(one.deployment, other.deployment);
  const recoveredAt = ({ recoveries }: History): number => recoveries.at(-1)?.at ?? 0;
  return recoveredAt(other) - recoveredAt(one) || byId(idOfHistory(one), idOfHistory(other));
}

/** The history that a recovery begins. */
export function recovered(history: History, recovery: Recovery): History {
  const at = Math.max(recovery.at, (history.recoveries.at(-1)?.at ?? 0) + 1);
  return { ...history, recoveries: [...history.recoveries, { ...recovery, at }].slice(-recoveriesMax) };
}

/**
 * The last entry that two histories share: the earlier of the points at which each has left their common past.
 *
 * @returns undefined if they are unrelated
 */
export function splitOf(one: History, other: History): Recovery | undefined {
  if (one.deployment !== other.deployment) return undefined;
  const firstOwn = ({ recoveries }: History, rival: History): Recovery | undefined =>
    recoveries[recoveries.findLastIndex(({ id }) => rival.recoveries.some((known) => known.id === id)) + 1];
  const points = [firstOwn(one, other), firstOwn(other, one)].filter((point) => point !== undefined);
  return points.sort((a, b) => a.index - b.index)[0];
}
