/** Describes the reachable replicas as candidates for the voter list, and decides which directories belong to the queue. */
import { markOf, type Voter, type VoterList } from "../consensus/voter-list.ts";
import type { ReachableReplica } from "../replication/replication.ts";

/** A queue remembers this many services. Beyond that, it forgets the one that opened it first. */
const rememberedMax = 64;

/** A replica, or an absent voter, as a candidate for the voter list. */
export interface Nominee {
  readonly voter: Voter;
  readonly isPresent: boolean;
  /**
   * Whether it can store the queue, and does not drain. A retiring directory is available only for a seat that it still
   * has, because its operator may delete its disk as soon as it has none.
   */
  readonly isAvailable: boolean;
  /** Whether it drains, or offers its seat because it is retiring or may be about to exit. */
  readonly isLeaving: boolean;
  /** Whether it has a complete copy. */
  readonly isFilled: boolean;
  readonly isLeader: boolean;
  /** Whether its application or its service has opened the queue, as opposed to lending it a copy. */
  readonly isOwn: boolean;
  /** Whether it is the directory of `hearsay queue replica`, and so has been given its disk for this queue. */
  readonly isDedicated: boolean;
  /** When its directory was created. */
  readonly createdAt: number | undefined;
  /** Undefined if it is absent, or its peer names no zone. */
  readonly zone?: string | undefined;
}

/** What the choice of the voters depends on. */
export interface Seating {
  readonly list: VoterList;
  readonly copies: number;
  /** Those that may vote, with distinct IDs: the replicas in order of preference, and then the absent voters. */
  readonly nominees: readonly Nominee[];
  /** The directories of other services, which keep copies, and get no seat. */
  readonly lenders: readonly Nominee[];
}

/** Whether a nominee is a data directory. */
export const isDirectory = ({ voter }: Nominee): boolean => voter.kind === "directory";

const isLent = (one: Nominee): boolean => isDirectory(one) && !one.isOwn;

/** Whether a nominee is available, and shows no sign of leaving. */
export const stays = ({ isAvailable, isLeaving }: Nominee): boolean => isAvailable && !isLeaving;

/** Whether a voter is in a list. */
export const has = (voters: readonly Voter[], { id }: Voter): boolean => voters.some((voter) => voter.id === id);

/** The nominee or lender that has a voter's ID. */
export function nomineeOf({ nominees, lenders }: Seating, { id }: Voter): Nominee | undefined {
  return [...nominees, ...lenders].find(({ voter }) => voter.id === id);
}

/** The voters of a list, and the one whose replacement has not been added yet. */
export function seatedIn(list: VoterList): readonly Voter[] {
  const replaced = markOf(list)?.replaced;
  return replaced === undefined ? list.voters : [...list.voters, replaced];
}

/** The list's entry for a replica. */
export function voterOf({ member, progress }: ReachableReplica, { voters }: VoterList): Voter {
  const { kind, services } = member.replica;
  const id = progress.copyId!;
  // A restarted application may open the queue much later. Until then, other services' directories must not outrank it.
  const hasOpened = member.replica.standing === "opened" || voters.some((voter) => voter.id === id && voter.hasOpened);
  return {
    id,
    kind: kind!,
    address: member.address,
    hasOpened: (kind === "directory" && hasOpened) || undefined,
    services,
  };
}

/** The services that a list records, and those that have the queue open now. */
export function servicesOf(
  { services = [] }: VoterList,
  reachable: readonly ReachableReplica[],
): readonly string[] | undefined {
  const current = reachable.flatMap(({ member }) => [
    ...(member.replica.openedBy ?? []),
    ...((member.replica.standing === "opened" && member.replica.services) || []),
  ]);
  // Only names that are not in use are dropped. One in use would be added again at once, and the list would never settle.
  const added = [...new Set(current)].sort().slice(0, rememberedMax);
  const all = [...new Set([...services, ...added])];
  const forgotten = all.filter((name) => !added.includes(name)).slice(0, Math.max(0, all.length - rememberedMax));
  return all.length === 0 ? undefined : all.filter((name) => !forgotten.includes(name));
}

/**
 * Collects the nominees.
 *
 * @param voted - the replicas that have voted, with distinct IDs
 * @param reachable - all replicas, beginning with the leader
 * @param list - the stored list, with the services that it should record
 */
export function seatingOf(
  voted: readonly ReachableReplica[],
  reachable: readonly ReachableReplica[],
  list: VoterList,
  copies: number,
): Seating {
  const present = voted.map((replica): Nominee => {
    const { member, progress } = replica;
    const voter = voterOf(replica, list);
    const hasOpened = member.replica.standing === "opened";
    const isDedicated = voter.kind === "directory" && member.replica.isDedicated === true;
    const isFilled = progress.state === "following" && progress.isDurable;
    // A directory can be chosen before it has a copy. Any other replica must have one already.
    const isFit = isFilled || (voter.kind === "directory" && progress.state !== "unfit");
    const { isDraining, isOffering = false, isRetiring } = member.replica;
    return {
      voter,
      isPresent: true,
      isAvailable: isFit && progress.isDurable && !isDraining && (!isRetiring || has(seatedIn(list), voter)),
      isLeaving: isDraining || isOffering,
      isFilled,
      isLeader: progress === reachable[0]!.progress,
      isOwn: hasOpened || isOwnIn(list, voter),
      isDedicated,
      createdAt: member.replica.createdAt,
      zone: member.zone,
    };
  });
  const absent = seatedIn(list)
    .filter(({ id }) => !present.some(({ voter }) => voter.id === id))
    .map((voter) => absentNominee(voter, list));
  const all = [...present, ...absent];
  const others = copies === 1 ? [] : ofOtherServices(all, list);
  const isLender = (one: Nominee): boolean => others.includes(one) || one.voter.kind === "lent";
  return {
    list,
    copies,
    nominees: all.filter((one) => !isLender(one)),
    lenders: all.filter(isLender).map((one) => ({ ...one, voter: { ...one.voter, kind: "lent" } })),
  };
}

function absentNominee(voter: Voter, list: VoterList): Nominee {
  const state = { isPresent: false, isAvailable: false, isLeaving: false, isFilled: false, isLeader: false };
  return { ...state, voter, isOwn: isOwnIn(list, voter), isDedicated: false, createdAt: undefined };
}

function isNamedIn({ services = [] }: VoterList, voter: Voter): boolean {
  return voter.services?.some((name) => services.includes(name)) === true;
}

function isOwnIn(list: VoterList, voter: Voter): boolean {
  return voter.hasOpened === true || isNamedIn(list, voter);
}

/**
 * The directories whose service does not use the queue. The queue must not depend on them, because that service may be
 * stopped, or deployed onto empty disks, while the queue is down. None is singled out until a voter or an available
 * replica has the name of a service that does use the queue.
 */
function ofOtherServices(nominees: readonly Nominee[], list: VoterList): readonly Nominee[] {
  const seated = nominees.filter(({ voter }) => has(list.voters, voter));
  const lent = seated.filter(isLent);
  // While lent directories have seats, the queue may depend on them until one of its own is there to take over.
  const owners = [...nominees.filter(({ isAvailable }) => isAvailable), ...(lent.length === 0 ? seated : [])];
  if (!owners.some(({ voter }) => voter.kind !== "temporary" && isNamedIn(list, voter))) return [];
  // A voter without a name may belong to a service that is being given one, so it stays, and can be replaced as before.
  const hasUnnamed = lent.some(({ voter }) => voter.services === undefined);
  return nominees.filter((one) => isLent(one) && !(hasUnnamed && one.voter.services === undefined));
}
