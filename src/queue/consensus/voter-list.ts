/**
 * The membership of a queue, which is part of its replicated state.
 *
 * If the members were simply the reachable replicas, two groups that can't see each other would both continue. So the
 * log stores the voters, and a list applies as soon as a replica has it.
 *
 * Waiting for a voter makes sense only if its copy comes back. So a list becomes *binding* only once three data
 * directories store the queue. Under any other list, any `copies` replicas may continue, which is an automatic recovery.
 */

/** Where a copy is kept. A `temporary` one is in memory, or in a file that is going out of use. */
export type CopyKind = "directory" | "file" | "temporary";

/** One copy in the list. */
export interface Voter {
  /**
   * The copy's ID, which is stored with the copy. A copy that is new, wiped or damaged has forgotten its votes, and
   * gets a new ID.
   */
  readonly id: string;
  /** `lent` for a directory of another service, which does not count toward three directories. */
  readonly kind: CopyKind | "lent";
  /** Where the copy was last seen. */
  readonly address: string;
  /**
   * Set if the voter's absence needs no warning, because it has drained, or its absence has been reported. Never set in
   * a list for which {@link bindsForGood} is true.
   */
  readonly isExcused?: boolean | undefined;
  /** When a leader first found the voter absent, by the queue's clock. Only in a binding list. */
  readonly absentSince?: number | undefined;
  /** Set if it is a directory whose application has opened the queue, before or while it had this seat. */
  readonly hasOpened?: boolean | undefined;
  /** The services of its directory or process. */
  readonly services?: readonly string[] | undefined;
}

/** Keeps a list binding while fewer than three of its voters are data directories. */
export interface BindingMark {
  /**
   * The `since` of the marked list. Files of release 0.8 can have this mark in open lists too. Those have a later
   * `since`, as has the list from a recovery, so the mark does not apply to them.
   */
  readonly since?: number | undefined;
  /** Replaces `since` in a provisional list (see `small-services.ts`). */
  readonly provisionalSince?: number | undefined;
  /** In a provisional list: the ID of the voter of the queue's own service that has most recently lost its seat. */
  readonly unseated?: string | undefined;
  /** In a list of fewer than three voters: since when a third is missing, by the queue's clock. */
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

/** Whether a binding list ends by itself once its service has replaced its directories: see `small-services.ts`. */
export function isProvisional(list: Pick<VoterList, "mark" | "since">): boolean {
  return list.mark?.provisionalSince === list.since;
}

/** Whether a list is binding, and only an operator can overrule it. */
export function bindsForGood(list: Pick<VoterList, "voters" | "mark" | "since">): boolean {
  return isBinding(list) && !isProvisional(list);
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
  const original = bindsForGood(later.list) && !bindsForGood(earlier.list) ? later : earlier;
  const rival = original === one ? other : one;
  const isAttested = original.isFromVoter === true || original.hasSeen(rival.list.term);
  const isProtected = bindsForGood(original.list) && (isAttested || !bindsForGood(rival.list));
  return isProtected && !rival.hasSeen(original.list.term) ? original === one : isLater;
}

/** The list that replaces `list` without the consent of a majority, as in a recovery. */
export function overruled(list: VoterList, term: number, change: Partial<Membership>): VoterList {
  return { ...list, ...change, since: Math.max(term, list.since + 1), term, index: list.index + 1 };
}
