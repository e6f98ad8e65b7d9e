/**
 * One term of one leader: its election, its lease, what it has confirmed, and its changes of the voters. It is a
 * synchronous state machine without a clock, and knows nothing of the state that is replicated.
 *
 * It is Raft with single-server changes, apart from three things. Membership proposes the candidate, so there are no
 * election timers. The candidate reads the voters' copies and continues from the most advanced one, as in Viewstamped
 * Replication, so it needs neither the longest log nor a *seat* (a place in the voter list). And followers get
 * snapshots, so positions start anew in each term.
 *
 * Six rules make a binding list (see `voter-list.ts`) safe:
 *
 * 1. Elections, confirmations and leases need a majority of the stored voters.
 * 2. A voter is a stored copy, not a process. A copy that may have lost data gets a new ID.
 * 3. A change adds or removes one voter, so that the majorities before and after it overlap.
 * 4. A change waits until the previous one is confirmed, so that at most two lists are in use.
 * 5. A new leader confirms its list before it changes it, which outranks the unconfirmed changes of earlier leaders.
 * 6. A candidate counts its votes against the latest list that it has read.
 */
import { broken } from "../../../protocol/core/invariant.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import { leaseMs, type OpenLease } from "./leases.ts";
import type { Effect, Input } from "./messages.ts";
import { newProgress, nextState, type Progress } from "./progress.ts";
import { majorityQuorum, openQuorum, type Quorum } from "./quorum.ts";
import {
  isBinding,
  type KnownList,
  loneVoterOf,
  type Membership,
  markFor,
  overruled,
  supersedes,
  type VoterList,
} from "./voter-list.ts";

/**
 * - `voting`: votes or copies are missing.
 * - `waiting`: an earlier leader may still hold a lease, or the candidate's own vote is not on disk yet.
 * - `elected`: it leads until its term ends.
 * - `resigned`: it takes no further input, and confirms nothing more.
 */
export type Phase = "voting" | "waiting" | "elected" | "resigned";

/** What a candidate knows at the start of its election. */
export interface Candidate {
  readonly name: string;
  readonly copyId: string;
  readonly term: number;
  readonly known: KnownList;
  readonly copies: number;
}

type InputOf<Type> = Extract<Input, { type: Type }>;

const none: readonly Effect[] = [];
const notYet = Number.POSITIVE_INFINITY;
const isMerged = (replica: Progress): boolean => replica.isMerged;
const isFollowing = ({ state }: Progress): boolean => state === "following";
const isFit = ({ state }: Progress): boolean => state !== "unfit";

/** The state of a term. Only {@link step} changes it. */
export class Consensus {
  readonly #writable: Writable<Consensus> = this;
  readonly term: number;
  readonly self: Progress;
  readonly phase: Phase = "voting";
  /** The position up to which the log can't be undone. It never falls. */
  readonly confirmed: number = 0;
  /** The number of leadership checks so far. A follower whose last grant is from an earlier round must be called. */
  readonly round: number = 0;
  readonly copies: number;
  /** Whether a quorum is a majority of the voters, as opposed to any `copies` replicas. */
  readonly needsMajority: boolean = false;
  /** How many more followers a quorum needs. Negative if there are more than enough. */
  readonly missingFollowers: number = 0;
  /** Whether the reachable replicas will be a quorum once they have caught up. */
  readonly hasQuorumInSight: boolean = false;
  /**
   * Rises with each change other than a position or a grant, so that callers can cache values derived from this state.
   */
  readonly revision: number = 0;
  #known: KnownList;
  /**
   * A binding list that is being replaced by an open one. Its majority is still needed until that change is confirmed.
   */
  #outgoing: VoterList | undefined;
  #others = new Map<string, Writable<Progress>>();
  readonly #leases = new Map<string, readonly OpenLease[]>();
  #quorum!: Quorum;
  /** The log positions at which the term's first and latest voter lists were written. */
  #begunAt = notYet;
  #changedAt = notYet;
  #awaitsLeases = false;
  #awaitsOwnVote = false;
  #firstList: InputOf<"count">["firstList"];

  constructor({ name, copyId, term, known, copies }: Candidate) {
    if (term <= known.list.term) broken("a term is above that of its candidate's list");
    const grant = { sentAt: Number.POSITIVE_INFINITY, round: Number.POSITIVE_INFINITY };
    this.self = { name, state: "following", copyId, isDurable: true, isMerged: true, position: 0, grant };
    this.term = term;
    this.copies = copies;
    this.#known = known;
    this.#revise();
  }

  get list(): VoterList {
    return this.#known.list;
  }

  /** Whether the leader is elected, and its last list is confirmed. */
  get isSettled(): boolean {
    return this.phase === "elected" && this.confirmed >= this.#changedAt;
  }

  /** Whether the leader is a quorum by itself. */
  get isSolo(): boolean {
    return this.copies === 1 && !this.needsMajority;
  }

  /** Whether the term begins with a binding list, and so waits until the candidate's own vote is on disk. */
  get needsOwnVote(): boolean {
    return this.needsMajority || this.#plannedList !== undefined;
  }

  progressOf(name: string): Progress {
    return this.#other(name);
  }

  /** Whether the replicas that pass a test are a quorum. */
  isQuorum(passes: (replica: Progress) => boolean): boolean {
    return this.phase !== "resigned" && this.#quorum.shortfall(passes) <= 0;
  }

  /** Whether no other leader can have been elected by this time. */
  holdsLease(now: number): boolean {
    return this.isQuorum(({ grant }) => now < grant.sentAt + leaseMs);
  }

  /** Whether no other leader had been elected when this round began. */
  hasLedIn(round: number): boolean {
    return this.isQuorum(({ grant }) => grant.round >= round);
  }

  /** Whether a change of the voters is safe now. */
  allows(to: Membership): boolean {
    if (!this.needsMajority) return this.isSettled || !isBinding({ ...to, since: this.list.since });
    const [before, after] = [this.list, to].map(({ voters }) => voters.map(({ id }) => id)) as [string[], string[]];
    const changed = [...before, ...after].filter((id) => before.includes(id) !== after.includes(id));
    return this.isSettled && changed.length <= 1;
  }

  /** Takes one input. @returns what the caller must do, in order @throws Error if an invariant is broken */
  step(input: Input): readonly Effect[] {
    if (this.phase === "resigned") return none;
    const effects = this.#withLoneListBound(this.#take(input));
    if (this.phase === "elected") this.#confirm();
    const all = this.#mayBegin ? [...effects, ...this.#begin()] : effects;
    this.#checkPositions();
    return all;
  }

  #take(input: Input): readonly Effect[] {
    switch (input.type) {
      case "replicas":
        this.#others = new Map(input.names.map((name) => [name, this.#others.get(name) ?? newProgress(name)]));
        this.#revise();
        return none;
      case "copies":
        this.#writable.copies = input.copies;
        this.#revise();
        return none;
      case "vote":
        return this.#takeVote(input);
      case "merged":
        this.#other(input.replica).isMerged = true;
        this.#revise();
        return none;
      case "link":
        return this.#moveLink(input);
      case "count":
        return this.#count(input);
      case "waited":
        this.#awaitsLeases = false;
        return none;
      case "voted":
        this.#awaitsOwnVote = false;
        return none;
      case "stored":
        if (this.phase !== "elected") return none;
        this.#begunAt = Math.min(this.#begunAt, input.position);
        this.#changedAt = input.position;
        return none;
      case "reply":
        this.#other(input.from).grant = input.grant;
        return this.#update(this.#other(input.from), input);
      case "copied":
        return this.#advance(this.#other(input.replica), input.position);
      case "written":
        this.#update(this.self, input);
        return this.#advance(this.self, input.position);
      case "ask":
        this.#writable.round++;
        return none;
      case "change":
        return this.allows(input.to) ? [{ type: "store", list: this.#change(input.to) }] : none;
      case "recover":
        this.#outgoing = undefined;
        return [{ type: "store", list: this.#setList(overruled(this.list, this.term, input.to)) }];
    }
  }

  #takeVote({ from, copyId, isDurable, known, leases }: InputOf<"vote">): readonly Effect[] {
    const replica = this.#other(from);
    Object.assign(replica, { state: nextState(replica.state, "merging"), copyId, isDurable });
    if (this.phase === "voting") this.#leases.set(from, leases);
    // If neither list is binding, the quorum does not depend on the voters. An elected leader then need not resign
    // because a vote carries a later list.
    const matters = this.phase === "voting" || this.needsMajority || isBinding(known.list);
    const isLater = matters && supersedes(known, this.#known);
    const [latest, other] = isLater ? [known, this.#known] : [this.#known, known];
    // A list counts as read from a voter if any voter of its lineage has voted, whichever vote arrives first.
    const isFromVoter = latest.isFromVoter || (other.isFromVoter && other.list.lineage === latest.list.lineage);
    this.#known = { ...latest, isFromVoter };
    this.#revise();
    if (!isLater) return none;
    const store: Effect = { type: "store", list: known.list };
    if (this.phase === "voting") return [store];
    this.#writable.phase = "resigned";
    return [store, { type: "resign" }];
  }

  /**
   * Marks the list of a lone directory as soon as it meets a replica that is to keep a second copy. That must happen
   * before the other replica stores the list, or it could continue the queue with a further empty one. The change needs
   * no confirmation, because it keeps the only voter, which is in every quorum from now on.
   */
  #withLoneListBound(effects: readonly Effect[]): readonly Effect[] {
    const voter = this.copies > 1 ? loneVoterOf(this.list) : undefined;
    if (voter === undefined) return effects;
    const copyIds = [this.self, ...this.#others.values()].flatMap(({ copyId }) => copyId ?? []);
    if (copyIds.length === 1 || !copyIds.includes(voter.id)) return effects;
    const { services, since } = this.list;
    const list = this.#change({
      voters: [{ ...voter, isExcused: undefined }],
      copies: 2,
      services,
      mark: markFor(since),
    });
    return [{ type: "store", list }, ...effects.filter(({ type }) => type !== "store")];
  }

  #moveLink({ replica: name, state }: InputOf<"link">): readonly Effect[] {
    const replica = this.#other(name);
    replica.state = nextState(replica.state, state);
    replica.position = -1;
    if (state === "voting" || state === "unfit") replica.isMerged = false;
    this.#revise();
    return none;
  }

  /**
   * The candidate votes for itself only once it has a quorum. A replica that has been alone for a moment would otherwise
   * depose a healthy leader.
   */
  #count({ leases, hasLeft, firstList }: InputOf<"count">): readonly Effect[] {
    if (this.phase !== "voting" || !this.isQuorum(isMerged)) return none;
    const voted = [this.self, ...this.#others.values()].filter(isMerged).map(({ name }) => name);
    const open = this.isSolo ? [] : [...leases, ...voted.flatMap((name) => this.#leases.get(name) ?? [])];
    const lasting = open.filter(({ holder }) => holder === "" || !(voted.includes(holder) || hasLeft(holder)));
    const forMs = Math.max(0, ...lasting.map(({ leftMs }) => leftMs));
    this.#leases.clear();
    this.#firstList = firstList;
    this.#writable.phase = "waiting";
    this.#awaitsLeases = forMs > 0;
    this.#awaitsOwnVote = true;
    return forMs > 0 ? [{ type: "vote" }, { type: "wait", forMs }] : [{ type: "vote" }];
  }

  /**
   * Whether the term may begin. Under a binding list, the candidate's own vote must be on disk first. Otherwise it
   * could crash, forget the vote, and help an earlier leader to confirm a change.
   */
  get #mayBegin(): boolean {
    if (this.phase !== "waiting" || this.#awaitsLeases) return false;
    return !this.needsOwnVote || (!this.#awaitsOwnVote && this.isQuorum(isMerged));
  }

  /** A queue's first list binds at once. Under an open one, a call could be confirmed that its later voters lack. */
  #begin(): readonly Effect[] {
    const first = this.#plannedList;
    this.#writable.phase = "elected";
    if (first !== undefined) this.#setList(overruled(this.list, this.term, first));
    return [{ type: "begin", list: this.#change(this.list) }];
  }

  get #plannedList(): Membership | undefined {
    return this.list.voters.length === 0 ? this.#firstList?.() : undefined;
  }

  /**
   * Applies a change to the list. Before its election, a candidate may record which voters have left, but the list
   * keeps its old term, so that it does not outrank the lists of elected leaders.
   */
  #change({ voters, copies, chosenBy, services, mark }: Membership): VoterList {
    const { list, term } = this;
    const next = { ...list, voters, copies, chosenBy, services, mark, index: list.index + 1 };
    if (this.phase !== "elected") return this.#setList(next);
    if (isBinding(list) && !isBinding(next)) this.#outgoing = list;
    const since = isBinding(list) ? list.since : Math.max(list.since, term);
    return this.#setList({ ...next, lineage: list.lineage || this.self.copyId!, since, term });
  }

  #setList(list: VoterList): VoterList {
    this.#known = { list, hasSeen: this.#known.hasSeen, isFromVoter: this.#known.isFromVoter };
    this.#changedAt = notYet;
    this.#revise();
    return list;
  }

  /**
   * Advances the confirmed position. A change from an earlier term can still be lost although a quorum has it, so
   * nothing is confirmed until a quorum has this term's first list.
   */
  #confirm(): void {
    this.#confirmUpTo(this.self.position);
    if (this.confirmed < this.self.position)
      for (const { position } of this.#others.values()) if (position < this.self.position) this.#confirmUpTo(position);
  }

  #confirmUpTo(position: number): void {
    if (position <= this.confirmed || position < this.#begunAt) return;
    if (!this.isQuorum((replica) => replica.position >= position)) return;
    const wasSettled = this.isSettled;
    this.#writable.confirmed = position;
    if (wasSettled || !this.isSettled) return;
    this.#outgoing = undefined;
    this.#revise();
  }

  #advance(replica: Writable<Progress>, position: number): readonly Effect[] {
    if (replica.state !== "following") broken("only a complete copy has a position");
    if (position < replica.position) broken("a position never falls within a session");
    replica.position = position;
    return none;
  }

  #update(replica: Writable<Progress>, news: { isDurable: boolean; copyId?: string | undefined }): readonly Effect[] {
    const { isDurable, copyId = replica.copyId } = news;
    if (isDurable === replica.isDurable && copyId === replica.copyId) return none;
    Object.assign(replica, { isDurable, copyId });
    this.#revise();
    return none;
  }

  #other(name: string): Writable<Progress> {
    return this.#others.get(name) ?? broken("an input names a replica in sight");
  }

  #revise(): void {
    const others = [...this.#others.values()];
    const list = this.#outgoing ?? this.list;
    const writable = this.#writable;
    writable.needsMajority = isBinding(list);
    this.#quorum = this.needsMajority ? majorityQuorum(list, [this.self, ...others]) : openQuorum(this.copies, others);
    writable.missingFollowers = this.#quorum.shortfall(isFollowing);
    writable.hasQuorumInSight = this.isQuorum(isFit);
    writable.revision++;
    if (new Set(list.voters.map(({ id }) => id)).size < list.voters.length) broken("no voter is listed twice");
    for (const { state, isMerged } of others)
      if (!isMerged && (state === "copying" || state === "following" || state === "standby"))
        broken("a copy is merged before it is overwritten");
  }

  #checkPositions(): void {
    if (this.confirmed > this.self.position) broken("only what the leader has written is confirmed");
    if (this.confirmed > 0 && this.confirmed < this.#begunAt) broken("nothing is confirmed before the term has begun");
    if (this.phase === "elected" && this.list.term !== this.term) broken("an elected leader's list has its term");
  }
}
