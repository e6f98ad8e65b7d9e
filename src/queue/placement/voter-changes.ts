/**
 * Takes a binding list toward the wanted voters, one voter at a time. Each single change is safe, so these rules only
 * choose the one that is least likely to stop the queue.
 */
import {
  hasThreeDirectories,
  type Membership,
  majorityOf,
  markOf,
  type Voter,
  type VoterList,
} from "../consensus/voter-list.js";
import { has, isDirectory, needsProvisionalList, nomineeOf, type Seating, seatedIn, stays } from "./nominees.js";

/**
 * How long a voter must be missing before the next one that leaves passes its seat to those that stay.
 *
 * After A and B have left in turn, either A and B may continue, or C and a new machine, but never both. A shutdown of
 * three machines needs the first, and a deployment of two that once had a third needs the second. Only the time tells
 * them apart. Safety does not depend on it.
 */
const shrunkAfterMs = 600_000;

/** The voters of the next list, and the one that it lacks until a replacement is added. */
interface Step {
  readonly voters: readonly Voter[];
  readonly replaced?: Voter;
}

/** Since when a list has lacked a voter. `now` if it lacks none. */
function shortSinceOf(list: VoterList, now: number): number {
  return Math.min(markOf(list)?.shortSince ?? now, ...seatedIn(list).map(({ absentSince = now }) => absentSince));
}

/** Whether a list has lacked a voter for so long that the deployment is taken to have shrunk. */
export function hasShrunk(list: VoterList, now: number): boolean {
  return now - shortSinceOf(list, now) >= shrunkAfterMs;
}

/** The wanted voters. If the list has shrunk, and those that leave would end its majority, only those that stay. */
export function withLastVotesPassed(seating: Seating, wanted: readonly Voter[], now: number): readonly Voter[] {
  if (!hasShrunk(seating.list, now)) return wanted;
  const staying = wanted.filter((voter) => stays(nomineeOf(seating, voter)!));
  const isLeaving = wanted.some((voter) => nomineeOf(seating, voter)!.isLeaving);
  return isLeaving && staying.length > 0 && staying.length < majorityOf({ voters: wanted }) ? staying : wanted;
}

/**
 * The next membership on the way to the wanted voters.
 *
 * @returns undefined while a replica is being filled
 */
export function nextMembership(seating: Seating, wanted: readonly Voter[], now: number): Membership | undefined {
  const { list, copies } = seating;
  const { services, since } = list;
  const current = list.voters.map((voter) => {
    const nominee = nomineeOf(seating, voter);
    if (nominee?.isPresent !== false) return nominee?.voter ?? voter;
    return { ...voter, absentSince: voter.absentSince ?? now };
  });
  // A directory that no longer stores the queue, and has no successor, leaves it to replicas that need no majority.
  const isGivenUp = wanted.length < current.length && current.some(({ kind }) => kind === "temporary");
  if (isGivenUp && !hasThreeDirectories(current)) return { voters: current, copies, services };
  const step = nextStep(seating, current, wanted);
  if (step === undefined) return undefined;
  const { voters, replaced } = step;
  if (copies <= 1 || (hasThreeDirectories(voters) && replaced === undefined)) return { voters, copies, services };
  if (needsProvisionalList(seating) && !suffice(seating, voters)) return provisional(seating, voters, replaced);
  const shortSince = voters.length < 3 ? shortSinceOf(list, now) : undefined;
  return { voters, copies, services, mark: { since, shortSince, replaced } };
}

/**
 * A replica is filled before it is added, because until then it would raise the majority without helping to reach it.
 *
 * A voter that works is removed after its replacement is added, so that the queue survives a failure throughout. One
 * that does not is removed before. Otherwise the list would have four voters, and if the replacement failed too, two
 * healthy ones would not be a majority.
 */
function nextStep(seating: Seating, current: readonly Voter[], wanted: readonly Voter[]): Step | undefined {
  const isFilled = (voter: Voter): boolean => nomineeOf(seating, voter)?.isFilled === true;
  const isAbsent = (voter: Voter): boolean => nomineeOf(seating, voter)?.isPresent === false;
  const without = (removed: Voter): Voter[] => current.filter((voter) => voter !== removed);
  const keepsMajority = (voters: readonly Voter[]): boolean =>
    voters.filter((voter) => !isAbsent(voter)).length >= majorityOf({ voters });
  const surplus = current.filter((voter) => !has(wanted, voter) && keepsMajority(without(voter)));
  const idle = surplus.find((voter) => !isFilled(voter));
  if (current.length > wanted.length && surplus.length > 0) return { voters: without(idle ?? surplus[0]!) };
  const lacking = wanted.filter((voter) => !has(current, voter));
  if (lacking.length === 0) return { voters: current };
  const filled = lacking.find(isFilled);
  if (filled && idle) return { voters: without(idle), replaced: idle };
  // An absent voter is wanted again if its replacement has vanished between the two changes. It may still come back.
  const added = filled ?? (lacking.every(isAbsent) ? lacking[0] : undefined);
  return added && { voters: [...current, added] };
}

/**
 * The membership that makes an open list binding, if three directories store the queue. It is provisional if that
 * number is reached only with those of other services.
 *
 * @param voters - the wanted voters among the replicas that are filled
 */
export function firstBinding(seating: Seating, voters: readonly Voter[]): Membership | undefined {
  const { list, copies, nominees, lenders } = seating;
  const membership = {
    voters: voters.map((one) => ({ ...one, isExcused: undefined })),
    copies,
    services: list.services,
  };
  if (hasThreeDirectories(voters)) return membership;
  if (suffice(seating, voters)) return { ...membership, mark: { since: list.since } };
  const directories = nominees.filter((one) => one.isAvailable && isDirectory(one));
  const lent = lenders.filter(({ isAvailable }) => isAvailable);
  const lasting = membership.voters.filter((voter) => isLasting(seating, voter));
  const isShared = lent.length > 0 && directories.length > 0 && directories.length + lent.length >= 3;
  const areOwn = lasting.length > 0 && directories.every(({ isOwn }) => isOwn);
  return isShared && areOwn ? provisional(seating, lasting, undefined) : undefined;
}

function isLasting(seating: Seating, voter: Voter): boolean {
  const { isAvailable, isFilled, isDedicated } = nomineeOf(seating, voter)!;
  return isAvailable && isFilled && voter.kind !== "lent" && (isDedicated || voter.kind === "directory");
}

/**
 * Whether these voters make a list bind for good. Dedicated replicas may have the seats of three directories, and must
 * not cost the queue its guarantee.
 */
function suffice(seating: Seating, voters: readonly Voter[]): boolean {
  if (hasThreeDirectories(voters)) return true;
  const directories = seating.nominees.filter((one) => one.isAvailable && isDirectory(one));
  if (directories.length < 3 || !directories.some(({ isOwn }) => isOwn)) return false;
  return voters.length >= 3 && voters.every((voter) => isLasting(seating, voter));
}

/** A provisional list. It marks the voters that leave as excused, so that continuing without them causes no warning. */
function provisional(seating: Seating, voters: readonly Voter[], replaced: Voter | undefined): Membership {
  const { list, copies } = seating;
  const removed = list.voters.find((voter) => !has(voters, voter) && nomineeOf(seating, voter)?.voter.kind !== "lent");
  return {
    voters: voters.map((voter) => (nomineeOf(seating, voter)?.isLeaving ? { ...voter, isExcused: true } : voter)),
    copies,
    services: list.services,
    mark: { provisionalSince: list.since, unseated: removed?.id ?? markOf(list)?.unseated, replaced },
  };
}
