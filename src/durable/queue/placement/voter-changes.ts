/**
 * Takes a binding list toward the wanted voters, one voter at a time. Each single change is safe, so these rules only
 * choose the one that is least likely to stop the queue.
 */
import {
  hasThreeDirectories,
  type Membership,
  majorityOf,
  markFor,
  markOf,
  type Voter,
  type VoterList,
} from "../consensus/voter-list.ts";
import { has, isDirectory, nomineeOf, type Seating, seatedIn, stays } from "./nominees.ts";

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

/** Whether a list is that of a deployment of one or two, or has lacked a voter for so long that it is taken for one. */
export function hasShrunk(list: VoterList, now: number): boolean {
  return seatedIn(list).length < 3 || now - shortSinceOf(list, now) >= shrunkAfterMs;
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
  // When the last directory stops storing the queue, it leaves the queue to replicas in memory, which need no majority.
  if (wanted.length === 0 && current.some(({ kind }) => kind === "temporary"))
    return { voters: current, copies, services };
  const step = nextStep(seating, current, wanted);
  if (step === undefined) return undefined;
  const { voters, replaced } = step;
  if (copies <= 1 || (hasThreeDirectories(voters) && replaced === undefined)) return { voters, copies, services };
  if (replaced === undefined && voters.length < 3) return { voters, copies, services, mark: markFor(since) };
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
 * The membership that makes an open list binding. Undefined for a single copy, and for a queue that its application keeps
 * in memory: directories of other applications keep copies of that too, and it must not come to depend on them.
 *
 * @param voters - the wanted voters among the replicas that are filled
 */
export function firstBinding(seating: Seating, voters: readonly Voter[]): Membership | undefined {
  const { list, copies, nominees } = seating;
  const lasting = voters.filter((voter) => isLasting(seating, voter)).map((one) => ({ ...one, isExcused: undefined }));
  const membership = { voters: lasting, copies, services: list.services };
  if (hasThreeDirectories(lasting)) return membership;
  const hasOwnDirectory = nominees.some((one) => one.isAvailable && one.isOwn && isDirectory(one));
  const isInMemory = !hasOwnDirectory && nominees.some((one) => one.isPresent && !isDirectory(one));
  return copies <= 1 || lasting.length === 0 || isInMemory ? undefined : { ...membership, mark: markFor(list.since) };
}

function isLasting(seating: Seating, voter: Voter): boolean {
  const { isAvailable, isFilled } = nomineeOf(seating, voter)!;
  return isAvailable && isFilled && voter.kind === "directory";
}
