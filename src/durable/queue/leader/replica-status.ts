/** What a leader reports about the replicas and the voters. */
import type { ReplicaMember } from "../group/members.ts";
import type { Voters } from "../placement/voters.ts";
import type { ReplicaLink } from "../replication/replica-link.ts";
import type { Replication } from "../replication/replication.ts";
import type { VotingStatus } from "../types.ts";

/** See `ReplicaStatus.awaitsSeat`. */
export function awaitsSeat(link: ReplicaLink, replication: Replication, voters: Voters): boolean {
  const { consensus, isReconciled } = replication;
  const { copyId } = link.progress;
  if (link.member.replica.kind !== "directory" || !link.isStaying) return false;
  if (link.fileError !== undefined || link.state === "unfit") return false;
  // The voters are chosen only after a replica has been merged, and those of an open list after all have been.
  if (link.isAwaited || (!consensus.needsMajority && !isReconciled)) return true;
  if (!voters.needsCopyAt(copyId)) return false;
  const seated = consensus.list.voters;
  if (!link.isSynced || !seated.some(({ id }) => id === copyId)) return true;
  // Until the replaced voter is removed, the majority is larger by one, and so the new voter adds no safety.
  return consensus.needsMajority && (!consensus.isSettled || seated.length > 2 * consensus.copies - 1);
}

/** Adds the services of the voters that are present. */
export function withServices(voting: VotingStatus, { reachable }: Replication): VotingStatus {
  const memberOf = (copyId: string): ReplicaMember | undefined =>
    reachable.find(({ progress }) => progress.copyId === copyId)?.member;
  const voters = voting.voters.map((voter) => {
    const services = memberOf(voter.id)?.replica.services;
    return services === undefined ? voter : { ...voter, services };
  });
  return { ...voting, voters };
}
