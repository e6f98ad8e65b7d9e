/** Decides which replicas hold copies, and when a change has enough of them. */

import type { Writable } from "../../core/writable.js";
import { byPreference, type ReplicaMember } from "../group/members.js";
import { mayReplace } from "../group/standing.js";
import { compareHistories } from "../model/history.js";
import type { StreamPosition } from "../protocol/messages.js";
import { type Durability, type Followers, hasQuorum } from "./durability.js";
import { Election } from "./election.js";
import { Lease } from "./lease.js";
import { Log } from "./log.js";
import type { Merge } from "./merge.js";
import { ReplicaCount } from "./replica-count.js";
import { type LinkOwner, ReplicaLink } from "./replica-link.js";
import type { Term } from "./term.js";

/** Changes that no caller waits for are batched for this long: completions, and everything for the spare copy. */
const lazyFlushMs = 50;
/** Replicas that start together have all joined after this time. */
const holdersAwaitedMs = 10_000;

/** Keeps a link to each other replica, and runs the election, the log and the lease of one term. */
export class Replication implements Followers, LinkOwner {
  readonly #writable: Writable<Replication> = this;
  /** In order of preference. */
  readonly links: readonly ReplicaLink[] = [];
  readonly log: Log;
  readonly lease: Lease;
  readonly replicaCount: ReplicaCount;
  readonly adoptions: number = 0;
  readonly #election: Election;
  /** The position of the last call on which a start may depend. */
  #calledAt = 0;
  readonly #term: Term;
  /** The position after the last merge. A replica's copy may be dropped only when others have all that came from it. */
  #mergedAt = 0;
  #hasMergedCopy = false;
  #isMergeWritten = (): boolean => false;
  #cancelFlush: (() => void) | undefined;
  /** The replicas that were left out as stalled when the members last changed. */
  #stalled: readonly ReplicaMember[] = [];

  constructor(term: Term) {
    this.#term = term;
    this.log = new Log(
      term,
      () => this.links,
      () => this.#flushSoon(),
    );
    this.lease = new Lease(term, () => this.links);
    this.replicaCount = new ReplicaCount(term, this.lease);
    this.#election = new Election(term, () => {
      this.log.begin();
      // The merged copies may contain calls that no leader has confirmed, and no job may start because of those.
      this.noteCall();
      this.flush(this.links);
    });
    term.copy.store.renewIfCleared(term.copy.now);
    if (term.copy.store.isCleared) void this.#reportIfStillEmpty();
  }

  /** Whether the leader has merged the state of all replicas. */
  get isReconciled(): boolean {
    return !this.links.some((link) => link.isAwaited);
  }

  get isElected(): boolean {
    return this.#election.state === "won";
  }

  /** Whether the replicas that could be copies are too few, so that waiting for them would not help. */
  get lacksReplicas(): boolean {
    return this.#count((link) => link.state !== "unfit") < this.neededHolders;
  }

  /**
   * Whether too few other replicas exist to continue the queue without this leader, and those that it sees have voted
   * for it.
   */
  get isOnlySide(): boolean {
    return !this.replicaCount.allowsOtherSide && this.links.every((link) => link.state !== "voting");
  }

  /** The copies that `add` lacks. */
  get missingCopies(): number {
    return Math.max(0, this.neededHealthy - this.#count((link) => link.isHealthy));
  }

  /**
   * Whether the leader is elected, and enough replicas have the jobs in memory. Files don't count here, because a full
   * disk must not stop the workers, which free it.
   */
  get isReplicated(): boolean {
    return this.#term.isStranded || (this.isElected && this.#count((link) => link.isSynced) >= this.neededHolders);
  }

  /**
   * The follower whose copy no job can destroy, which lets a leader without a file run jobs. Every commit includes it.
   * The leader may have jobs from before its election, or from before that follower called `work`. Then a follower with
   * an idle worker serves too.
   */
  get safeFollower(): ReplicaLink | undefined {
    const term = this.#term;
    if (!this.#needsReserve) return undefined;
    const isLeaderBusy = term.isBusy(term.group.self);
    if (!isLeaderBusy && term.group.leader?.worker !== "active") return undefined;
    // A follower whose disk is full still has the jobs in memory, and the workers must go on to free that disk.
    const safe = this.links.filter(
      (link) => link.isSynced && link.isStaying && (link.isOnDisk || !term.isBusy(link.member.name)),
    );
    return (
      safe.find((link) => link.isOnDisk) ??
      safe.find(({ member }) => member.worker !== "active") ??
      (isLeaderBusy ? safe[0] : undefined)
    );
  }

  /** The name of the replica that gets no jobs, so that jobs which crash their workers can't destroy every copy. */
  get reserved(): string | undefined {
    if (!this.#needsReserve) return undefined;
    const safeFollower = this.safeFollower;
    if (safeFollower === undefined) return this.#term.group.self;
    return safeFollower.isOnDisk ? undefined : safeFollower.member.name;
  }

  /** Whether the reserved replica still runs jobs from before it was reserved. */
  get isAtRisk(): boolean {
    const { reserved } = this;
    return reserved !== undefined && this.#term.isBusy(reserved);
  }

  /** Whether jobs run in all the replicas that stay. */
  get areAllWorkers(): boolean {
    const { replicas } = this.#term.group;
    return this.#needsReserve && replicas.every(({ replica, worker }) => replica.isDraining || worker !== undefined);
  }

  get fileError(): string | undefined {
    return this.#term.copy.journal?.error?.message ?? this.links.find((link) => link.fileError)?.fileError;
  }

  linkTo(name: string): ReplicaLink | undefined {
    return this.links.find(({ member }) => member.name === name);
  }

  membersChanged(): void {
    const [self, ...others] = this.#term.group.replicas;
    const links = byPreference(self!, others).map((member) => {
      const link = this.linkTo(member.name) ?? this.#newLink(member);
      link.member = member;
      return link;
    });
    for (const link of this.links) if (!links.includes(link)) link.close();
    const before = this.links;
    this.#writable.links = links;
    this.#stalled = this.#term.group.stalled;
    this.replicaCount.linksChanged(before, links);
    this.planCopies();
  }

  merged(): void {
    this.#mergedAt = this.log.position;
    this.#hasMergedCopy ||= this.links.some((link) => link.broughtCopy);
    this.#isMergeWritten = this.#term.copy.flush();
    this.planCopies();
  }

  adopt(merge: Merge, hasCopy: boolean): void {
    const { store } = this.#term.copy;
    const { history } = store;
    const { relation } = merge;
    merge.finish(hasCopy);
    // A copy that is behind may be from before some replicas were released.
    if (relation !== "behind") this.replicaCount.raise(merge.replicaCount);
    if (store.history !== history) this.#writable.adoptions++;
  }

  /**
   * Updates the election, the confirmed position and the plan for copies, after the file or a replica has made
   * progress.
   */
  advance(): void {
    if (this.#election.state === "voting" && this.isReconciled)
      this.#election.count(
        this.links.flatMap(({ isReconciled, vote, member }) =>
          isReconciled && vote ? { ...vote, member: member.name } : [],
        ),
      );
    this.replicaCount.advance(this.links);
    this.log.advance();
    this.planCopies();
  }

  /**
   * Decides which replicas hold copies. `copies` followers do, which with the leader makes one spare. So does the next
   * leader, for a quick failover, and so do up to `copies` newcomers, because all older replicas may be about to leave
   * together.
   */
  planCopies(): void {
    const { settings, group } = this.#term;
    let holders = 0;
    let complete = 0;
    let newcomers = 0;
    for (const link of this.links) {
      if (!link.isStaying && this.#isFileObsolete(link)) link.copyPlan = "drop";
      else if (holders < settings.copies || link.member === group.replicas[1]) {
        link.copyPlan = "hold";
        if (link.fileError === undefined && link.unfitError === undefined) holders++;
        if (this.#isComplete(link)) complete++;
      } else if (link.isStaying && link.isNewcomer && newcomers++ < settings.copies) link.copyPlan = "hold";
      else if (link.isStaying && this.#lacksHeirs(link)) link.copyPlan = "hold";
      else link.copyPlan = complete >= settings.copies && link.isStaying ? "drop" : "keep";
    }
  }

  /** Whether a replica that is further on, or else earlier in the order of succession, has yet to be merged. */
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
   * A predicate: whether what the leader has read just now is confirmed, and it still leads. That may never be so while
   * copies are missing.
   */
  mayAnswer(): () => boolean {
    return this.#confirmation(this.log.position);
  }

  /**
   * Like {@link mayAnswer}, for the jobs that the leader has just started. A start needs no copy, because workers
   * report it to the next leader. But a job must not run because of a call that may still be discarded.
   */
  mayStart(): () => boolean {
    return this.#confirmation(this.#calledAt);
  }

  /** Writes the changes now, and sends them to these followers. Default: to those that a commit needs. */
  flush(links: readonly ReplicaLink[] = this.counted.slice(0, this.neededHealthy)): void {
    this.log.mark();
    for (const link of links) link.flush();
    this.safeFollower?.flush();
    this.#term.copy.flush();
    this.#term.changed();
  }

  /**
   * With one copy, makes the changes so far survive a crash of this process, without waiting for the disk. They are
   * synced with the next call that needs them, or else soon.
   *
   * @returns false if they need {@link flush}, or may depend on a call that is not confirmed
   */
  writeUnsynced(): boolean {
    const { settings, copy } = this.#term;
    if (settings.copies > 1 || !this.isElected || this.log.confirmed < this.#calledAt) return false;
    this.log.mark();
    return copy.journal?.writeUnsynced() === true;
  }

  /** Waits until `copies` replicas have the changes so far. @returns false if copies are missing, or the term ends */
  async commit(): Promise<boolean> {
    const isCommitted = this.barrier("committed");
    this.flush();
    return (await this.#term.changes.until(() => isCommitted() || this.missingCopies > 0)) && isCommitted();
  }

  /** The link to this peer, if its copy and the leader's are enough to commit a change. */
  soleFollower(id: string): ReplicaLink | undefined {
    if (this.#term.settings.copies !== 2 || this.neededHealthy !== 1) return undefined;
    const follower = this.counted.find(({ member }) => member.id === id);
    if ((this.safeFollower ?? follower) !== follower) return undefined;
    // A follower that has everything gets no further request, and might wait for the position in vain.
    return follower !== undefined && follower.position < this.log.position ? follower : undefined;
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
    this.#election.end();
    this.replicaCount.end();
    this.log.mark();
    this.log.markConfirmed();
    this.#term.copy.flush();
    for (const link of this.links) link.close();
  }

  /**
   * A replica that returns from a stall may begin the next one at once, and would hold up the queue each time. An
   * elected leader need not wait for that replica, because the leader has every confirmed change.
   */
  #newLink(member: ReplicaMember): ReplicaLink {
    const link = new ReplicaLink(this.#term, member, this);
    if (this.isElected && this.#stalled.some(({ name }) => name === member.name)) link.exempt();
    return link;
  }

  #confirmation(position: number): () => boolean {
    const leads = this.lease.check();
    if (position > this.log.confirmed) this.flush();
    return () => (leads() && this.log.confirmed >= position) || this.#term.isStranded;
  }

  /**
   * Flushes after a short delay. The followers also learn what is confirmed, even if no record follows. If they later
   * return to a queue that has continued without all of them, their last changes would otherwise be discarded.
   */
  #flushSoon(): void {
    this.#cancelFlush ??= this.#term.group.schedule.after(lazyFlushMs, () => {
      this.#cancelFlush = undefined;
      this.log.completeRemovals();
      this.log.mark();
      this.log.markConfirmed();
      for (const link of this.links) link.flush(this.#term.settings.copies > 1);
      this.flush([]);
    });
  }

  get #needsReserve(): boolean {
    return this.#term.settings.copies > 1 && this.#term.copy.journal === undefined && !this.#term.isStranded;
  }

  get neededHolders(): number {
    return this.#term.isStranded ? 0 : this.#term.settings.copies - 1;
  }

  get neededHealthy(): number {
    return this.#term.settings.copies - (this.#term.copy.journal?.error === undefined ? 1 : 0);
  }

  /** The followers whose confirmation counts. A draining one counts only where too few others can. */
  get counted(): ReplicaLink[] {
    const needed = this.neededHealthy;
    return this.links
      .filter((link) => link.isHealthy)
      .filter((link, index) => index < needed || (link.isStaying && link.copyPlan === "hold"));
  }

  /**
   * Warns if an emptied leader finds no replica with a copy. After a power loss, standbys may return first, and their
   * queue would look healthy and empty.
   */
  async #reportIfStillEmpty(): Promise<void> {
    const { changes, copy, group, settings } = this.#term;
    await changes.until(() => false, holdersAwaitedMs);
    if (changes.isEnded || this.#hasMergedCopy) return;
    const message = `no running replica of the queue ${JSON.stringify(group.queue)} has its earlier jobs. This one had left them to other replicas, so start those with their files`;
    if (copy.journal !== undefined)
      group.hooks.emit({ type: "storage", code: "jobs-missing", path: settings.storage!.path, message });
  }

  /** Whether fewer than `copies` of the replicas ahead of this one may replace it, because the others are only lent. */
  #lacksHeirs(link: ReplicaLink): boolean {
    const { group, settings } = this.#term;
    const ahead = [group.leader!, ...this.links.slice(0, this.links.indexOf(link)).map(({ member }) => member)];
    return ahead.filter((heir) => mayReplace(heir, link.member)).length < settings.copies;
  }

  #isComplete(link: ReplicaLink): boolean {
    return link.isHealthy && link.position >= this.#mergedAt;
  }

  /**
   * Whether the file of a leaving replica should be emptied. That file may return when its jobs have long been finished
   * and forgotten. So it is emptied once `copies` replicas that stay have all its jobs in their own files. If the queue
   * has never had a job, the file stays as it is, or its replica would later warn of jobs that it has left to others.
   */
  #isFileObsolete({ member, position, isReconciled }: ReplicaLink): boolean {
    const { copy, group, replica, settings } = this.#term;
    if (!member.replica.hasFile || !isReconciled || copy.store.isBlank) return false;
    const isOwnKept =
      replica.state === "serving" && copy.isOnDisk && this.#isMergeWritten() && mayReplace(group.leader!, member);
    const others = this.#count(
      (link) =>
        link.isStaying &&
        link.isOnDisk &&
        this.#isComplete(link) &&
        link.position >= position &&
        mayReplace(link.member, member),
    );
    return Number(isOwnKept) + others >= settings.copies;
  }

  #count(counts: (link: ReplicaLink) => boolean): number {
    let count = 0;
    for (const link of this.links) if (counts(link)) count++;
    return count;
  }
}
