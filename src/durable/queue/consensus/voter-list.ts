/**
 * The membership of a queue, which is part of its replicated state.
 *
 * If the members were simply the reachable replicas, two groups that can't see each other would both continue. So the
 * log stores the voters, and a list applies as soon as a replica has it.
 *
 * Waiting for a voter makes sense only if its copy comes back. So the list of a queue in data directories is *binding*:
 * nothing continues without its majority. Under an *open* list, any `copies` replicas may. That is for replicas in
 * memory, and for `copies: 1`, where the leader is the only voter.
 */

/**
 * Where a copy is kept. A `temporary` one is in memory, or in a file that is going out of use. Only release 1.2 and its
 * stored lists have the kind `file`, for a file outside a data directory.
 */
export type CopyKind = "directory" | "file" | "temporary";

/** One copy in the list. */
export interface Voter {
  /**
   * The copy's ID, which is stored with the copy. A copy that is new, wiped or damaged has forgotten its votes, and
   * gets a new ID.
   */
  readonly id: string;
  /** `lent` for a directory of another service, which is about to lose its seat. */
  readonly kind: CopyKind | "lent";
  /** Where the copy was last seen. */
  readonly address: string;
  /**
   * Set if the voter's absence needs no warning, because it has drained, or its absence has been reported. It has no
   * meaning in a binding list.
   */
  readonly isExcused?: boolean | undefined;
  /** When a leader first found the voter absent, by the queue's clock. Only in a binding list. */
  readonly absentSince?: number | undefined;
  /** Set if it is a directory whose application has opened the queue, before or while it had this seat. */
  readonly hasOpened?: boolean | undefined;
  /** The services of its directory or process. */
  readonly services?: readonly string[] | undefined;
}

/** Makes a list binding although fewer than three of its voters are data directories. */
export interface BindingMark {
  /**
   * The `since` of the marked list. Files of release 0.8 can have this mark in open lists too. Those have a later
   * `since`, as has the list from a recovery, so the mark does not apply to them.
   */
  readonly since?: number | undefined;
  /** What release 1.2 has stored instead of `since` for a named service with one or two machines. */
  readonly provisionalSince?: number | undefined;
  /** In a list of fewer than three voters: since when a third is missing, by the queue's clock. 0 if none is expected. */
  readonly shortSince?: number | undefined;
  /** The voter that the last change has removed to make way for a replacement. */
  readonly replaced?: Voter | undefined;
}

/** The parts of a voter list that a leader may change. */
export interface Membership {
  /** Empty before the first election, and in a file of release 0.7. */
  readonly voters: readonly Voter[];
  readonly copies: number;
  /** Who has chosen `copies`, unless it is a default. An operator does so in a recovery. */
  readonly chosenBy?: "application" | "operator" | undefined;
  /** The services that have opened the queue, oldest first. */
  readonly services?: readonly string[] | undefined;
  /** Read it with {@link markOf}, which checks whether the mark still applies. */
  readonly mark?: BindingMark | undefined;
}

/** A membership and its version. Lists are ordered by `since`, then by `term`, and then by `index`. */
export interface VoterList extends Membership {
  /** A unique ID that is chosen for a queue's first list, and inherited by all later lists. */
  readonly lineage: string;
  /**
   * The last term in which the list was set without needing a majority. Lists are compared by this first, so the list
   * from a recovery outranks the lists of the voters that it has dropped.
   */
  readonly since: number;
  /**
   * The term in which the list was written. Each leader rewrites the list as its first change, so the most advanced
   * copy has the latest list.
   */
  readonly term: number;
  readonly index: number;
}

/** The list of a copy that has never had one. */
export const noVoters: VoterList = { lineage: "", since: 0, term: 0, index: 0, voters: [], copies: 0 };

/** The mark of a list, if it has one that applies. */
export function markOf({ mark, since }: Pick<VoterList, "mark" | "since">): BindingMark | undefined {
  return (mark?.since ?? mark?.provisionalSince) === since ? mark : undefined;
}

/** Whether these voters make a list binding without a mark. */
export function hasThreeDirectories(voters: readonly Voter[]): boolean {
  return voters.filter(({ kind }) => kind === "directory").length >= 3;
}

/** Whether nothing may continue without a majority of these voters. */
export function isBinding(list: Pick<VoterList, "voters" | "mark" | "since">): boolean {
  return hasThreeDirectories(list.voters) || markOf(list) !== undefined;
}

/** The mark for a list with this `since`, whose deployment has no voters apart from those that the list names. */
export function markFor(since: number): BindingMark {
  return { since, shortSince: 0 };
}

/**
 * The only voter of a list that a data directory has written for a single copy. It is a majority by itself, so its list
 * needs no mark, and must have none: release 1.2 would take that for a sign of other machines, and wait for them.
 */
export function loneVoterOf(list: VoterList): Voter | undefined {
  const [voter, other] = list.voters;
  return list.copies === 1 && voter?.kind === "directory" && other === undefined && !isBinding(list)
    ? voter
    : undefined;
}

/** The size of a majority of the voters. */
export function majorityOf({ voters }: Pick<Membership, "voters">): number {
  return Math.floor(voters.length / 2) + 1;
}

/** Whether a copy's own list shows that other voters have continued the queue, as it does after a drain. */
export function wasHandedOver({ voters }: Pick<Membership, "voters">, copyId: string | undefined): boolean {
  const successors = voters.filter(({ isExcused }) => !isExcused);
  return successors.length > 0 && successors.every(({ id }) => id !== copyId);
}

/**
 * The other voters of a list, if together they are sure to have all changes that the copy with this ID has confirmed.
 * Otherwise none.
 *
 * If another voter is excused, it may have been the only other one with a change, because the remaining voters may all
 * have been absent. That can't happen with `copies: 1`, where the voter has led the queue, and so has every change.
 */
export function keepersOf({ voters, copies }: Membership, copyId: string | undefined): readonly Voter[] {
  const others = voters.filter(({ id }) => id !== copyId);
  if (copies === 1 && voters.length === 1) return others;
  return wasHandedOver({ voters }, copyId) && !others.some(({ isExcused }) => isExcused) ? others : [];
}

/** A list, and what its copy knows of earlier terms. */
export interface KnownList {
  readonly list: VoterList;
  /** Whether the copy may contain the log of this term. */
  hasSeen(term: number): boolean;
  /** Whether the list was read from a complete copy of one of its voters. */
  readonly isFromVoter?: boolean | undefined;
}

/**
 * Whether the first list replaces the second.
 *
 * Empty replicas may create a new queue before they meet a surviving voter of the original queue. Their term is later,
 * but that voter must keep waiting for its own majority. So a list of another lineage replaces a binding one only if it
 * descends from it.
 *
 * If both lists are binding, the earlier one is protected only if it was read from a voter's copy, or has already won
 * against the other. A copy that is no voter may be left over from a queue that was deleted on purpose, and must not
 * stop a queue that works.
 */
export function supersedes(one: KnownList, other: KnownList): boolean {
  const [a, b] = [one.list, other.list];
  const isLater = (a.since - b.since || a.term - b.term || a.index - b.index) > 0;
  const [earlier, later] = isLater ? [other, one] : [one, other];
  if (a.lineage === b.lineage) return isLater;
  const original = isBinding(later.list) && !isBinding(earlier.list) ? later : earlier;
  const rival = original === one ? other : one;
  const isAttested = original.isFromVoter === true || original.hasSeen(rival.list.term);
  const isProtected = isBinding(original.list) && (isAttested || !isBinding(rival.list));
  return isProtected && !rival.hasSeen(original.list.term) ? original === one : isLater;
}

/**
 * The list that replaces `list` without the consent of a majority: a queue's first list, or that of a recovery. A `mark`
 * in the change applies to the new list, whatever its `since`.
 */
export function overruled(list: VoterList, term: number, change: Partial<Membership>): VoterList {
  const since = Math.max(term, list.since + 1);
  return { ...list, ...change, mark: change.mark && { ...change.mark, since }, since, term, index: list.index + 1 };
}
