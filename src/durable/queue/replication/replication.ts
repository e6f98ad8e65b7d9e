/** Connects the consensus of one term with the links, the log and the file. */

import type { Writable } from "../../../protocol/core/writable.ts";
import { Consensus } from "../consensus/consensus.ts";
import type { Effect, Input } from "../consensus/messages.ts";
import type { Progress } from "../consensus/progress.ts";
import type { Membership } from "../consensus/voter-list.ts";
import { byPreference, type ReplicaMember } from "../group/members.ts";
import { compareHistories, knownListOf } from "../model/history.ts";
import { contentOf, titleOf } from "../model/store-name.ts";
import type { StreamPosition } from "../protocol/messages.ts";
import { isHalfFilled } from "../recovery/foundings.ts";
import type { Merge } from "../recovery/merge.ts";
import { BootClocks } from "./boot-clocks.ts";
import { type Durability, type Followers, hasQuorum } from "./durability.ts";
import { Log } from "./log.ts";
import { reportOverruledVoters } from "./overruled-voters.ts";
import { ReplicaCount } from "./replica-count.ts";
import { type LinkOwner, ReplicaLink } from "./replica-link.ts";
import { startTogetherMs } from "./successor-wait.ts";
import type { Term } from "./term.ts";
import { Twins } from "./twins.ts";

/**
 * Changes that no caller waits for are batched for this long. Those are completions, and everything that goes to a
 * follower beyond the quorum.
 */
const lazyFlushMs = 50;

const always = (): boolean => true;

/** A reachable replica, which may be the leader's own. */
export interface ReachableReplica {
  readonly member: ReplicaMember;
  readonly progress: Progress;
}

/** Keeps a link to each other replica, feeds the consensus, and carries out its effects. */
export class Replication implements Followers, LinkOwner {
  readonly #writable: Writable<Replication> = this;
  /** In order of preference. */
  readonly links: readonly ReplicaLink[] = [];
  readonly consensus: Consensus;
  readonly log: Log;
  readonly replicaCount: ReplicaCount;
  readonly bootClocks: BootClocks;
  readonly adoptions: number = 0;
  readonly #term: Term;
  /** See {@link #awaitsDormantCopy}. By `schedule.now`. */
  readonly #dormantUntil: number;
  readonly #safeFollower: () => ReplicaLink | undefined;
  readonly #firstList: () => Membership | undefined;
  readonly #twins = new Twins();
  /** The log position of the last call that may affect whether or how a job starts. Jobs wait until it is confirmed. */
  #calledAt = 0;
  #hasMergedCopy = false;
  #grantedList: Membership | undefined;
  /** Set while the leader's vote for itself is on its way to the disk. */
  #isVoteWritten: (() => boolean) | undefined;
  /** The revision of the consensus that {@link advance} has last seen. */
  #revision = 0;
  #cancelFlush: (() => void) | undefined;
  #cancelWait: (() => void) | undefined;
  /** The replicas that were left out as stalled when the members last changed. */
  #stalled: readonly ReplicaMember[] = [];

  /**
   * @param safeFollower - the follower that every commit must include, if there is one
   * @param firstList - the binding list for a queue that has no voters yet, if it is to have one
   */
  constructor(term: Term, safeFollower: () => ReplicaLink | undefined, firstList: () => Membership | undefined) {
    const { copy, group, number, settings } = term;
    const { store } = copy;
    this.#term = term;
    this.#safeFollower = safeFollower;
    this.#firstList = firstList;
    this.consensus = new Consensus({
      name: group.self,
      copyId: copy.ensureId(),
      term: number,
      known: knownListOf(store, store.vote.copyId),
      copies: settings.copies,
    });
    this.log = new Log(
      term,
      this.consensus,
      () => this.links,
      () => this.#flushSoon(),
    );
    this.replicaCount = new ReplicaCount(term, () => this.checkLead());
    this.bootClocks = new BootClocks(term, this.consensus);
    store.renewIfCleared(copy.now);
    if (store.isCleared) void this.#reportIfStillEmpty();
    const dormantMs = store.voters.lineage === "" && term.settings.hasDormantCopy?.() ? startTogetherMs : 0;
    this.#dormantUntil = group.schedule.now + dormantMs;
    const waitMs = Math.max(dormantMs, copy.successorWait.leftMs(group.schedule.now));
    if (waitMs > 0) void term.changes.until(() => false, waitMs).then(() => term.changes.isEnded || term.changed());
  }

  /** All reachable replicas, beginning with the leader. */
  get reachable(): ReachableReplica[] {
    return [{ member: this.#term.group.leader!, progress: this.consensus.self }, ...this.links];
  }

  /** Whether the leader has merged the state of all replicas. */
  get isReconciled(): boolean {
    return !this.links.some((link) => link.isAwaited) && !this.#awaitsDormantCopy;
  }

  /**
   * During an upgrade, the only file of a queue may be closed in a factory of release 1.2, which opens it when it sees
   * this replica. The queue would look empty until then. The wait is bounded, because the factory may instead find its
   * file obsolete, and delete it.
   */
  get #awaitsDormantCopy(): boolean {
    const { copy, group } = this.#term;
    return copy.store.voters.lineage === "" && group.schedule.now < this.#dormantUntil;
  }

  /**
   * Whether no election may begin, because the queue has no voters, and needs its deployment's consent to the first.
   * An application that asks for one copy, or for a replica in memory, has accepted that its queue may begin again.
   */
  get awaitsFounding(): boolean {
    const { list, copies } = this.consensus;
    if (list.lineage !== "" || list.voters.length > 0 || this.#term.settings.deployment === undefined) return false;
    return copies > 1 && this.links.every(({ member }) => member.replica.hasFile);
  }

  /** How much longer the election waits at most for the replicas that took over from this copy. */
  get electionDelayMs(): number {
    const { copy, group } = this.#term;
    return this.#awaitsSuccessors ? copy.successorWait.leftMs(group.schedule.now) : 0;
  }

  get isElected(): boolean {
    return this.consensus.phase === "elected";
  }

  /**
   * Whether the reachable replicas are too few for a quorum, even once they have caught up. Under a binding list, that
   * is known only after all have been merged, because a replica that has not voted yet may turn out to be a voter.
   */
  get lacksReplicas(): boolean {
    const { hasQuorumInSight, needsMajority } = this.consensus;
    if (hasQuorumInSight) return false;
    return needsMajority ? this.isReconciled : !this.#term.isStranded;
  }

  /**
   * Whether this leader can be sure that the queue has not continued elsewhere: the other replicas are too few for
   * that, and it has merged those that it sees, which may have taken results while it was stalled. It is false for a new
   * data directory that is still alone, which can't know how many other replicas exist. It is also false for a
   * half-filled copy, because the replica that was filling it has more jobs.
   */
  get isOnlySide(): boolean {
    const { settings, copy } = this.#term;
    const isNew = settings.directory !== undefined && copy.store.isBlank && copy.store.history.length === 0;
    if (this.consensus.needsMajority || isHalfFilled(copy.store) || this.awaitsFounding) return false;
    if (isNew && this.links.length === 0) return false;
    return (
      !this.replicaCount.allowsOtherSide && this.links.every(({ state }) => state !== "voting" && state !== "merging")
    );
  }

  /** The copies that `add` lacks. */
  get missingCopies(): number {
    let missing = this.neededHealthy;
    for (const link of this.links) if (link.isHealthy) missing--;
    return Math.max(Number(this.awaitsFounding), missing, this.consensus.missingFollowers);
  }

  /** Whether the leader is elected and a quorum follows it, or it is stranded. */
  get isReplicated(): boolean {
    return (this.isElected && this.consensus.missingFollowers <= 0) || this.#term.isStranded;
  }

  /**
   * Whether draining voters have left the list with fewer voters than `copies`, and no other replica makes up for that
   * yet.
   */
  get isShortOfCopies(): boolean {
    const { needsMajority, list, copies } = this.consensus;
    return needsMajority && list.voters.length < copies && this.missingCopies > 0;
  }

  /** Whether no other leader can have been elected by now. Nothing renews the lease while the queue is idle. */
  get holdsLease(): boolean {
    return this.consensus.isSolo || this.consensus.holdsLease(this.#term.group.schedule.now);
  }

  get fileError(): string | undefined {
    return this.#term.copy.journal?.error?.message ?? this.links.find((link) => link.fileError)?.fileError;
  }

  /**
   * Whether a crash could undo keys that count as confirmed. An open quorum accepts a copy in memory, so that workers can
   * free a full disk. But a caller that has read such a key would see it change back.
   */
  get hasUnstoredKeys(): boolean {
    return this.#term.copy.journal?.lacksKeys === true && (!this.consensus.needsMajority || this.#term.isStranded);
  }

  get safeFollower(): ReplicaLink | undefined {
    return this.#safeFollower();
  }

  get neededHolders(): number {
    return this.#term.isStranded ? 0 : this.consensus.copies - 1;
  }

  get neededHealthy(): number {
    return this.consensus.copies - (this.#term.copy.journal?.error === undefined ? 1 : 0);
  }

  /** The followers that count toward `copies`. A draining one counts only where too few others can. */
  get counted(): ReplicaLink[] {
    const needed = this.neededHealthy;
    return this.links
      .filter((link) => link.isHealthy)
      .filter((link, index) => index < needed || (link.isStaying && link.copyPlan === "hold"));
  }

  linkTo(name: string): ReplicaLink | undefined {
    return this.links.find(({ member }) => member.name === name);
  }

  /** Passes an input to the consensus, and carries out what follows from it. */
  step(input: Input): void {
    const { consensus } = this;
    const { confirmed } = consensus;
    for (const effect of consensus.step(input)) this.#carryOut(effect);
    if (consensus.confirmed > confirmed && (!consensus.isSolo || this.log.hasOpenRemovals)) this.#flushSoon();
  }

  /** Lets the term begin with a first list to which the deployment has consented. Its voters must have voted in this term. */
  found(list: Membership): void {
    this.#grantedList = list;
    this.#term.changed();
  }

  membersChanged(): void {
    const [self, ...others] = this.#term.group.replicas;
    this.step({ type: "replicas", names: others.map(({ name }) => name) });
    const links = byPreference(self!, others).map((member) => {
      const link = this.linkTo(member.name) ?? this.#newLink(member);
      link.member = member;
      return link;
    });
    for (const link of this.links) if (!links.includes(link)) link.close();
    const before = this.links;
    this.#writable.links = links;
    this.#stalled = this.#term.group.stalled;
    if (!this.consensus.needsMajority) this.replicaCount.linksChanged(before, links);
  }

  adopt(merge: Merge, hasCopy: boolean): void {
    const { store } = this.#term.copy;
    const { history } = store;
    const { relation } = merge;
    merge.finish(hasCopy);
    // The times of the other founding have been converted to this clock. The clock becomes final, so that absent voters
    // can't change it when they return.
    if (merge.isUnion) this.#term.copy.finishClock();
    if (merge.isUnion)
      reportOverruledVoters(this.#term, this.consensus.list, [merge.voters, this.log.firstList], this.#copyIds);
    this.#hasMergedCopy ||= hasCopy;
    // The count of a copy that is behind is ignored, because it may include replicas that have been released since.
    if (relation !== "behind") this.replicaCount.raise(merge.replicaCount);
    if (store.history !== history) this.#writable.adoptions++;
  }

  /** Tells the consensus what the file has, and lets it count the votes once no further replica is awaited. */
  advance(): void {
    const { consensus } = this;
    const { group, replica } = this.#term;
    this.#reportFile();
    const mayBegin = !this.awaitsFounding || this.#grantedList !== undefined;
    if (consensus.phase === "voting" && this.isReconciled && !this.#awaitsSuccessors && mayBegin)
      this.step({
        type: "count",
        leases: replica.follower.leases(),
        hasLeft: (holder) => group.hasLeft(holder),
        firstList: () => this.#grantedList ?? this.#firstList(),
      });
    if (this.#isVoteWritten?.()) {
      this.#isVoteWritten = undefined;
      this.step({ type: "voted" });
    }
    if (consensus.needsMajority) this.replicaCount.fix(consensus.list.voters.length);
    else this.replicaCount.advance(this.links);
    if (this.#revision !== consensus.revision) {
      this.#revision = consensus.revision;
      this.#twins.find(consensus.self, this.links, () => this.ask());
      this.bootClocks.finishUnlessAwaiting(this.#copyIds);
    }
    this.#twins.separate();
  }

  /**
   * Whether another replica must be merged first, because its copy is more advanced, or is equally advanced and the
   * replica is earlier in the order of succession.
   */
  hasEarlierSource(link: ReplicaLink): boolean {
    const { replicas } = this.#term.group;
    const rankOf = ({ member }: ReplicaLink): number => replicas.findIndex(({ name }) => name === member.name);
    return this.links.some((other) => {
      const lead = other.vote && link.vote ? compareHistories(other.vote.history, link.vote.history) : 0;
      return other.isAwaited && (lead || rankOf(link) - rankOf(other)) > 0;
    });
  }

  /** A predicate: whether the changes so far are durable. Unless {@link flush} is called, that takes a while. */
  barrier(durability: Durability): () => boolean {
    const { position } = this.log;
    this.log.mark();
    const isWritten = this.#term.copy.barrier();
    return () => isWritten() && hasQuorum(durability, position, this);
  }

  /** Notes that a call has changed something that may let a job start, or change how it runs. */
  noteCall(): void {
    this.#calledAt = this.log.position;
  }

  /**
   * Calls all followers, to check that this leader still leads. @returns the round to which their replies will belong
   */
  ask(): number {
    this.step({ type: "ask" });
    this.#term.changed();
    return this.consensus.round;
  }

  /**
   * A predicate: whether the leader is known to have led at the time of this call or later. Without a lease, this asks
   * the followers.
   */
  checkLead(): () => boolean {
    if (this.holdsLease) return always;
    const round = this.ask();
    return () => this.consensus.hasLedIn(round);
  }

  /**
   * A predicate: whether what the leader has read just now is confirmed, and it still leads. It may stay false for as
   * long as copies are missing.
   */
  mayAnswer(): () => boolean {
    return this.#confirmation(this.log.position);
  }

  /**
   * Like {@link mayAnswer}, for the jobs that the leader has just started. A start need not be replicated, because
   * workers report it to the next leader. But a job must not run because of a call that may still be discarded.
   */
  mayStart(): () => boolean {
    return this.#confirmation(this.#calledAt);
  }

  /** Writes the changes now, and sends them to these followers. Default: to those that a commit needs. */
  flush(links: readonly ReplicaLink[] = this.#commitLinks): void {
    this.log.mark();
    for (const link of links) link.flush();
    this.safeFollower?.flush();
    this.#term.copy.flush();
    this.#term.progressed();
  }

  /**
   * With `copies: 1`, writes the changes so far without syncing them, so that they survive a crash of this process.
   * They are synced with the next call that needs that, or after a short delay.
   *
   * @returns false if they need {@link flush}, or may depend on a call that is not confirmed
   */
  writeUnsynced(): boolean {
    if (!this.consensus.isSolo || !this.isElected || this.log.confirmed < this.#calledAt) return false;
    this.log.mark();
    return this.#term.copy.journal?.writeUnsynced() === true;
  }

  /** Waits until the changes so far are `committed`. @returns false if copies are missing, or the term ends */
  async commit(): Promise<boolean> {
    const isCommitted = this.barrier("committed");
    this.flush();
    return (await this.#term.changes.until(() => isCommitted() || this.missingCopies > 0)) && isCommitted();
  }

  /** The link to this peer, if its copy and the leader's are enough to commit a change. */
  soleFollower(id: string): ReplicaLink | undefined {
    const { consensus } = this;
    if (consensus.copies !== 2 || this.neededHealthy !== 1) return undefined;
    const follower = this.counted.find(({ member }) => member.id === id);
    if (follower === undefined || (this.safeFollower ?? follower) !== follower) return undefined;
    if (!consensus.isQuorum((replica) => replica === consensus.self || replica === follower.progress)) return undefined;
    // Exclude an up-to-date follower: it gets no further request, so its wait for this log position might never end.
    return follower.position < this.log.position ? follower : undefined;
  }

  /**
   * Like {@link commit}, but leaves it to the {@link soleFollower} to wait for its own copy, which saves a round trip.
   *
   * @returns what the follower must wait for, or undefined if the leader's copy has failed
   */
  async commitWith(follower: ReplicaLink): Promise<StreamPosition | undefined> {
    const awaits = { session: follower.session, position: this.log.position };
    this.flush([follower]);
    const isWritten = await this.#term.changes.until(this.#term.copy.flush());
    return isWritten && this.#term.copy.journal?.error === undefined ? awaits : undefined;
  }

  /** Why a change can't be committed, for the error of a call that times out. */
  get whyUnready(): string {
    const { fileError, links } = this;
    return fileError ?? links.find((link) => link.unfitError)?.unfitError ?? "its replicas are still synchronizing";
  }

  end(): void {
    this.#cancelFlush?.();
    this.#cancelWait?.();
    this.replicaCount.end();
    this.log.mark();
    this.log.markConfirmed();
    this.#term.copy.flush();
    for (const link of this.links) link.close();
  }

  #carryOut(effect: Effect): void {
    const { copy, group, number, replica } = this.#term;
    switch (effect.type) {
      case "vote":
        copy.apply({ ...copy.store.vote, term: number, leader: group.self });
        // Under an open quorum nothing waits for the vote, so it shares the term's first write.
        this.#isVoteWritten = this.consensus.needsOwnVote ? copy.flush() : copy.barrier();
        break;
      case "wait":
        this.#cancelWait = group.schedule.after(effect.forMs, () => this.step({ type: "waited" }));
        break;
      case "begin":
        this.log.begin(effect.list);
        // The merged copies may contain calls that no leader has confirmed, and no job may start because of those.
        this.noteCall();
        this.#spreadList();
        break;
      case "store":
        this.log.write({ type: "voters", list: effect.list });
        this.#spreadList();
        break;
      case "resign":
        replica.outranked(number);
    }
  }

  get #copyIds(): (string | undefined)[] {
    return this.reachable.map(({ progress }) => progress.copyId);
  }

  /**
   * Whether the election waits for the replicas that took over from this copy: see `successor-wait.ts`. A CLI command
   * that only reads the file runs no job, so it does not wait.
   */
  get #awaitsSuccessors(): boolean {
    const { copy, group, settings } = this.#term;
    const { list, needsMajority } = this.consensus;
    return (
      !needsMajority && !settings.isInspected && copy.successorWait.isOpen(group.schedule.now, list, this.#copyIds)
    );
  }

  #spreadList(): void {
    this.step({ type: "stored", position: this.log.position });
    this.flush(this.links);
  }

  #reportFile(): void {
    const { self } = this.consensus;
    const position = this.log.takeWritten();
    const isDurable = this.#term.copy.journal?.error === undefined;
    if (position !== self.position || isDurable !== self.isDurable) this.step({ type: "written", position, isDurable });
  }

  /** The preferred followers that make `copies`, and as many further ones as a quorum needs. */
  get #commitLinks(): readonly ReplicaLink[] {
    const { consensus } = this;
    const chosen = this.counted.slice(0, this.neededHealthy);
    const isChosen = (replica: Progress): boolean =>
      replica === consensus.self || chosen.some(({ progress }) => progress === replica);
    for (const link of this.links) {
      if (consensus.isQuorum(isChosen)) break;
      if (link.isHealthy && !chosen.includes(link)) chosen.push(link);
    }
    return chosen;
  }

  /**
   * Creates the link to a replica. An elected leader does not wait for a replica that returns from a stall, because it
   * may stall again at once, and would hold up the queue each time. That is safe, because the leader has every
   * confirmed change.
   */
  #newLink(member: ReplicaMember): ReplicaLink {
    const link = new ReplicaLink(this.#term, member, this);
    if (this.isElected && this.#stalled.some(({ name }) => name === member.name)) link.exempt();
    return link;
  }

  #confirmation(position: number): () => boolean {
    const leads = this.checkLead();
    if (position > this.log.confirmed) this.flush();
    return () => (leads() && this.log.confirmed >= position) || this.#term.isStranded;
  }

  /**
   * Flushes after a short delay, and tells the followers what is confirmed, even if no record follows. Without that,
   * their last changes would look unconfirmed, and a merge would discard them if the queue had continued without these
   * followers.
   */
  #flushSoon(): void {
    this.#cancelFlush ??= this.#term.group.schedule.after(lazyFlushMs, () => {
      this.#cancelFlush = undefined;
      this.log.completeRemovals();
      this.log.mark();
      this.log.markConfirmed();
      for (const link of this.links) link.flush(!this.consensus.isSolo);
      this.flush([]);
    });
  }

  /**
   * Warns if an emptied leader finds no replica with a copy. After a power loss, standbys may return first, and their
   * queue would look healthy and empty.
   */
  async #reportIfStillEmpty(): Promise<void> {
    const { changes, copy, group, settings } = this.#term;
    await changes.until(() => false, startTogetherMs);
    if (changes.isEnded || this.#hasMergedCopy) return;
    const message = `no running replica of ${titleOf(group.queue)} has its earlier ${contentOf(group.queue)}. This one had left them to other replicas, so start those with their files`;
    if (copy.journal !== undefined)
      group.hooks.emit({ type: "storage", code: "jobs-missing", path: settings.storage!.path, message });
  }
}
