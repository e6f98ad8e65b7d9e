/**
 * The membership of a queue, which is part of its replicated state.
 *
 * If the members were simply the reachable replicas, two groups that can't see each other would both continue. So the
 * log stores the voters, and a list applies as soon as a replica has it.
 *
 * Waiting for a voter makes sense only if its copy comes back. So a list is *binding* only with three or more data
 * directories. Under any other list, any `copies` replicas may continue, which is an automatic recovery.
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
  readonly kind: CopyKind;
  /** Where the copy was last seen. */
  readonly address: string;
  /** Set if its absence needs no warning, because it has drained or has been reported. Never set in a binding list. */
  readonly isExcused?: boolean | undefined;
}

/** What a leader may change. */
export interface Membership {
  /** Empty while any replica runs a release without voters. */
  readonly voters: readonly Voter[];
  readonly copies: number;
  /** Who has chosen `copies`, unless it is a default. An operator does so in a recovery. */
  readonly chosenBy?: "application" | "operator" | undefined;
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

/** Whether nothing may continue without a majority of these voters. */
export function isBinding({ voters }: Pick<Membership, "voters">): boolean {
  return voters.filter(({ kind }) => kind === "directory").length >= 3;
}

/** The size of a majority of the voters. */
export function majorityOf({ voters }: Pick<Membership, "voters">): number {
  return Math.floor(voters.length / 2) + 1;
}

/** A list, and what its copy knows of earlier terms. */
export interface KnownList {
  readonly list: VoterList;
  /** Whether the copy may contain the log of this term. */
  hasSeen(term: number): boolean;
  /** Whether the state was deleted on purpose. The other voters may then have deleted their copies, and begun anew. */
  readonly isErased?: boolean | undefined;
}

/**
 * Whether the first list replaces the second. Two empty replicas may create a new queue before they meet a surviving
 * voter of the original queue. Their term is later, but that voter must keep waiting for its own majority. So a list
 * that is not binding replaces a binding one only if it descends from it.
 */
export function supersedes(one: KnownList, other: KnownList): boolean {
  const [a, b] = [one.list, other.list];
  const areStrangers = a.lineage !== b.lineage && a.lineage !== "" && b.lineage !== "";
  if (areStrangers && !one.isErased !== !other.isErased) return !one.isErased;
  if (a.lineage !== b.lineage && isBinding(a) !== isBinding(b)) {
    const [binding, open] = isBinding(a) ? [one, other] : [other, one];
    if (!open.hasSeen(binding.list.term)) return binding === one;
  }
  return (a.since - b.since || a.term - b.term || a.index - b.index) > 0;
}

/** The list that replaces another without a majority. */
export function overruled(list: VoterList, term: number, change: Partial<Membership>): VoterList {
  return { ...list, ...change, since: Math.max(term, list.since + 1), term, index: list.index + 1 };
}
