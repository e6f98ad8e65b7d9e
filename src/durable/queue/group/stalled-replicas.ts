/**
 * Decides which stalled replicas the queue continues without.
 *
 * A process with `maxPauseMs` stays a member for that long, and the queue would wait for it. But membership only
 * proposes a leader, and the election makes any proposal safe. So the other replicas report the stalled one in their
 * announcements, and every member then leaves it out of the order of succession. It stays a worker, so its jobs are not
 * repeated.
 *
 * All of this follows from the presence list. So a process that joins later agrees with the others, and the stalled one
 * learns of the reports when it resumes.
 */
import { type Member, type ReplicaMember, replicasOf } from "./members.ts";

/** Whether a replica has been reported as stalled, and has not taken a new rank since. */
export function isReportedStalled(
  { name, replica }: Pick<ReplicaMember, "name" | "replica">,
  members: readonly Member[],
): boolean {
  return replica.mayPause === true && members.some(({ stalled }) => stalled?.[name] === replica.rank);
}

/**
 * Whether the queue can continue without these replicas.
 *
 * - They must be fewer than `copies`, or they might be the only ones that have a confirmed change. Under a binding
 *   list, any number may be left out while `copies` voters remain, because those are a majority.
 * - At least `copies` other replicas must remain, because fewer could confirm no change. Draining replicas don't count,
 *   because they would act as if they were the last ones.
 */
export function canContinueWithout(absent: readonly ReplicaMember[], members: readonly Member[]): boolean {
  const replicas = replicasOf(members);
  const staying = replicas.filter((one) => !one.replica.isDraining && !absent.includes(one));
  const voters = staying.filter(({ replica }) => replica.isVoter);
  const isEnough = (copies: number): boolean =>
    (absent.length < copies || voters.length >= copies) && staying.length >= copies;
  return replicas.every(({ replica }) => isEnough(replica.copies));
}

/** The replicas that are left out. If too many are reported, those that are first in line have precedence. */
export function stalledReplicasOf(members: readonly Member[]): ReplicaMember[] {
  const stalled: ReplicaMember[] = [];
  for (const replica of replicasOf(members))
    if (isReportedStalled(replica, members) && canContinueWithout([...stalled, replica], members))
      stalled.push(replica);
  return stalled;
}
