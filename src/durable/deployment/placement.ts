/**
 * Chooses the voters of a deployment, and the way there. Raft makes each single change safe, so these rules serve only to
 * keep the deployment running while machines come and go.
 */
import { type Address, splitAddress } from "../../protocol/core/model/address.ts";
import type { Members, ReplicaId } from "../raft/types.ts";
import { type Host, majorityOf, type Survey, stays } from "./survey.ts";

/** A running replica, or a voter that is missing. */
interface Candidate {
  readonly id: ReplicaId;
  readonly address: string;
  /** Undefined if it is missing, or can't use its files. */
  readonly host: Host | undefined;
  readonly isVoter: boolean;
}

/** Negative if the first candidate is the better voter, and 0 if the rule does not tell them apart. */
type Rule = (one: Candidate, other: Candidate) => number;

const isStaying = ({ host }: Candidate): boolean => host !== undefined && stays(host);

/** A retiring directory only keeps a vote that it has, because its operator may delete its disk as soon as it has none. */
const isAvailable = ({ host, isVoter }: Candidate): boolean =>
  host !== undefined && !host.isDraining && (!host.isRetiring || isVoter);

const machineOf = ({ address }: Candidate): string => splitAddress(address as Address).ip;

function prefer(passes: (one: Candidate) => boolean): Rule {
  return (one, other) => Number(passes(other)) - Number(passes(one));
}

/** The rules for the next voter. The first rule that tells two candidates apart decides. */
function rulesAfter(chosen: readonly Candidate[]): Rule[] {
  // A candidate that names no zone may or may not share one with a voter. So it comes after a zone without a voter, and
  // before a zone that has one.
  const votersInZoneOf = ({ host }: Candidate): number =>
    host?.zone === undefined ? 0.5 : chosen.filter((voter) => voter.host?.zone === host.zone).length;
  return [
    // Dedicated replicas have been given disks for this, whereas an application's directory may end with its pod.
    prefer((one) => isStaying(one) && one.host!.isDedicated === true),
    prefer(isStaying),
    // A directory that offers its vote may yet keep running, unlike one that drains.
    prefer(isAvailable),
    // A voter that drains still helps to commit entries, unlike a missing one.
    prefer(({ host }) => host !== undefined),
    // A directory that has given up its vote may be stopped at any moment, so those that leave don't swap votes.
    prefer((one) => isStaying(one) || one.isVoter),
    // Replicas in one zone fail together, and so do those on one machine.
    (one, other) => votersInZoneOf(one) - votersInZoneOf(other),
    prefer((one) => !chosen.some((voter) => machineOf(voter) === machineOf(one))),
    // A directory that has lasted long is the most likely to last.
    (one, other) => (one.host && other.host ? one.host.createdAt - other.host.createdAt : 0),
    prefer(({ isVoter }) => isVoter),
    // Every process must come to the same choice.
    (one, other) => (one.address + one.id < other.address + other.id ? -1 : 1),
  ];
}

/**
 * The voters that a deployment should have. A voter that is missing or leaving gives its vote to an available directory,
 * and keeps it if there is none. Without a leader, nothing can change.
 */
export function wantedVoters(survey: Survey): ReplicaId[] {
  const { voters, leader } = survey;
  if (leader === undefined) return voters.map(({ id }) => id);
  const { votersMax, hasShrunk } = leader.leadership!;
  const running = survey.hosts
    .filter(({ id }) => survey.isHealthy(id))
    .map((host): Candidate => ({ id: host.id, address: host.address, host, isVoter: survey.isVoter(host.id) }));
  const missing = voters.filter(({ id }) => !survey.isHealthy(id));
  const pool = [
    ...running.filter((one) => one.isVoter || isAvailable(one)),
    ...missing.map((voter): Candidate => ({ ...voter, host: undefined, isVoter: true })),
  ];
  // A replacement that is half done has one voter too many.
  const current = voters.length > 2 && voters.length % 2 === 0 ? voters.length - 1 : voters.length;
  // A directory that offers its vote may have exited unnoticed. One more vote for it would only raise the majority.
  const size = Math.min(votersMax, pool.length, Math.max(current, pool.filter(isStaying).length));
  const chosen: Candidate[] = [];
  while (chosen.length < size) {
    const rules = rulesAfter(chosen);
    const best = pool.reduce((one, other) =>
      rules.reduce((order, rule) => order || rule(other, one), 0) < 0 ? other : one,
    );
    chosen.push(...pool.splice(pool.indexOf(best), 1));
  }
  const staying = chosen.filter(isStaying);
  // A replica in memory never returns, so it keeps no vote. If all leave, the leader keeps the data for a successor.
  if (leader.isInMemory) return (staying.length > 0 ? staying : [leader]).map(({ id }) => id);
  // After A and B have left in turn, either A and B may continue, or C and a new machine, but never both. A shutdown of
  // three machines needs the first, and a deployment of two needs the second. So only there does the last one get all votes.
  const isLeaving = chosen.some((one) => one.host !== undefined && !isStaying(one));
  const passesVotes = hasShrunk && isLeaving && staying.length > 0 && staying.length < majorityOf(chosen);
  return (passesVotes ? staying : chosen).map(({ id }) => id);
}

/**
 * The next configuration on the way to the wanted voters. A new voter is first filled as a learner, because until then it
 * would raise the majority without helping to reach it.
 *
 * A voter that works is removed after its replacement is added, so that the deployment survives a failure throughout. One
 * that is missing is removed before. Otherwise there would be four voters, and if the replacement failed too, two healthy
 * ones would not be a majority.
 */
export function nextMembers(
  survey: Survey,
  voters: readonly ReplicaId[],
  wanted: readonly ReplicaId[],
  isCaughtUp: (learner: ReplicaId) => boolean,
): Members {
  const withVoters = (ids: readonly ReplicaId[]): Members => ({
    voters: ids,
    learners: wanted.filter((id) => !ids.includes(id)).sort(),
  });
  const without = (removed: ReplicaId): ReplicaId[] => voters.filter((id) => id !== removed);
  const hasMajority = (ids: readonly ReplicaId[]): boolean =>
    ids.filter((id) => survey.isHealthy(id)).length >= majorityOf(ids);
  const surplus = voters.filter((id) => !wanted.includes(id) && hasMajority(without(id)));
  const missing = surplus.find((id) => !survey.isHealthy(id));
  // The leader goes last, which saves elections.
  const removed = missing ?? surplus.find((id) => id !== survey.leader?.id) ?? surplus[0];
  if (removed !== undefined && voters.length > wanted.length) return withVoters(without(removed));
  const added = wanted.find((id) => !voters.includes(id) && isCaughtUp(id));
  if (added === undefined) return withVoters(voters);
  return withVoters(missing === undefined ? [...voters, added] : without(missing));
}

/** Whether a deployment has the voters that it should have, or can't change them. */
export function isAtRest(survey: Survey): boolean {
  if (!survey.hasMajority) return true;
  const wanted = wantedVoters(survey);
  return (
    survey.leader !== undefined && wanted.length === survey.voters.length && wanted.every((id) => survey.isVoter(id))
  );
}
