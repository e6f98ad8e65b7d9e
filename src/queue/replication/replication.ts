/** Decides which replicas hold copies, and when a change has enough of them. */

import { byPreference } from "../group/members.js";
import type { QueueRecord } from "../model/records.js";
import type { Change, Reply, StreamPosition } from "../protocol/messages.js";
import { type Durability, type Followers, hasQuorum } from "./durability.js";
import { ReplicaLink } from "./replica-link.js";
import { holdMs, type Term } from "./term.js";

/** What nobody waits for is batched for this long: completions, and everything for the spare copy. */
const lazyFlushMs = 50;
/** Replicas that start together have all joined after this time. */
const holdersAwaitedMs = 10_000;

/** The followers and standbys of a leader. Its fields are read-only outside. */
export class Replication implements Followers {
  /** Number of records written in this term. */
  position = 0;
  /** In order of preference. */
  links: readonly ReplicaLink[] = [];
  readonly #term: Term;
  /** The position after the last merge. A copy may be dropped only when others have all that came from it. */
  #mergedAt = 0;
  #hasMergedCopy = false;
  #isMergeWritten = (): boolean => false;
  #cancelFlush: (() => void) | undefined;

  constructor(term: Term) {
    this.#term = term;
    term.copy.store.renewIfCleared(term.copy.now);
    if (term.copy.store.isCleared) void this.#reportIfStillEmpty();
  }

  /** Whether the leader has merged the state of all replicas. */
  get isReconciled(): boolean {
    return !this.links.some((link) => link.isAwaited);
  }

  /** The copies that `add` lacks. */
  get missingCopies(): number {
    return Math.max(0, this.neededVoters - this.#count((link) => link.isHealthy));
  }

  /** Whether enough replicas have the jobs in memory. A full disk must not stop the workers, which free it. */
  get isReplicated(): boolean {
    return this.#count((link) => link.isSynced) >= this.neededHolders;
  }

  /**
   * The follower that lets a leader without a file run jobs: no job can destroy its copy. Every commit includes it.
   * A leader can have jobs from before its election or its guard's `work`, and then an idle worker serves too.
   */
  get guard(): ReplicaLink | undefined {
    const term = this.#term;
    if (!this.#needsGuard) return undefined;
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

  /** The name of the replica that gets no jobs, so that those which crash their workers can't destroy every copy. */
  get reserved(): string | undefined {
    if (!this.#needsGuard) return undefined;
    const guard = this.guard;
    if (guard === undefined) return this.#term.group.self;
    return guard.isOnDisk ? undefined : guard.member.name;
  }

  /** Whether the reserved replica still has jobs from before. */
  get isAtRisk(): boolean {
    const { reserved } = this;
    return reserved !== undefined && this.#term.isBusy(reserved);
  }

  /** Whether jobs run in all the replicas that stay. */
  get areAllWorkers(): boolean {
    const { replicas } = this.#term.group;
    return this.#needsGuard && replicas.every(({ replica, worker }) => replica.isDraining || worker !== undefined);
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
      const link = this.linkTo(member.name) ?? new ReplicaLink(this.#term, member, this);
      link.member = member;
      return link;
    });
    for (const link of this.links) if (!links.includes(link)) link.close();
    this.links = links;
    this.assignDuties();
  }

  merged(): void {
    this.#mergedAt = this.position;
    this.#hasMergedCopy ||= this.links.some((link) => link.broughtCopy);
    this.#isMergeWritten = this.#term.copy.flush();
    this.assignDuties();
  }

  /**
   * `copies` followers hold the jobs, which makes one spare. So does the next leader, for a quick failover, and so do up
   * to `copies` newcomers, because all older replicas may be about to leave together.
   */
  assignDuties(): void {
    const { settings, group } = this.#term;
    let holders = 0;
    let complete = 0;
    let newcomers = 0;
    for (const link of this.links) {
      if (!link.isStaying && this.#isFileObsolete(link)) link.duty = "drop";
      else if (holders < settings.copies || link.member === group.replicas[1]) {
        link.duty = "hold";
        if (link.fileError === undefined && link.unfitError === undefined) holders++;
        if (this.#isComplete(link)) complete++;
      } else if (link.isStaying && link.isNewcomer && newcomers++ < settings.copies) link.duty = "hold";
      else link.duty = complete >= settings.copies && link.isStaying ? "drop" : "keep";
    }
  }

  /** Whether an earlier replica in the order of succession may still supply the jobs that the leader lacks. */
  hasEarlierSource(link: ReplicaLink): boolean {
    const { replicas } = this.#term.group;
    return replicas.slice(1, replicas.indexOf(link.member)).some(({ name }) => this.linkTo(name)?.isAwaited);
  }

  /** See {@link Term.write}. */
  write(record: QueueRecord): boolean {
    const { copy, group, changes } = this.#term;
    if (changes.isEnded || !copy.apply(record)) return false;
    this.position++;
    for (const link of this.links) link.push(record);
    this.#cancelFlush ??= group.schedule.after(lazyFlushMs, () => {
      this.#cancelFlush = undefined;
      this.flush(this.links);
    });
    return true;
  }

  /** A predicate: whether the changes so far are durable. Unless {@link flush} is called, that takes a while. */
  barrier(durability: Durability): () => boolean {
    const { position } = this;
    const isWritten = this.#term.copy.barrier();
    return () => isWritten() && hasQuorum(durability, position, this);
  }

  /** Writes the changes now, and sends them to these followers. Default: to those that a commit needs. */
  flush(links: readonly ReplicaLink[] = this.voters.slice(0, this.neededVoters)): void {
    for (const link of links) link.flush();
    this.guard?.flush();
    this.#term.copy.flush();
    this.#term.changed();
  }

  /** Waits until `copies` replicas have the changes so far. @returns false if copies are missing, or the term ends */
  async commit(): Promise<boolean> {
    const isCommitted = this.barrier("committed");
    this.flush();
    return (await this.#term.changes.until(() => isCommitted() || this.missingCopies > 0)) && isCommitted();
  }

  /** The link to this peer, if its copy and the leader's are enough to commit a change. */
  soleVoter(id: string): ReplicaLink | undefined {
    if (this.#term.settings.copies !== 2 || this.neededVoters !== 1) return undefined;
    const voter = this.voters.find(({ member }) => member.id === id);
    if ((this.guard ?? voter) !== voter) return undefined;
    // One that has everything gets no further request, and a snapshot tells it no position.
    return voter !== undefined && voter.position < this.position ? voter : undefined;
  }

  /**
   * Like {@link commit}, but leaves it to the {@link soleVoter} to wait for its own copy, which saves a round trip.
   *
   * @returns what the voter must wait for, or undefined if the leader's copy has failed
   */
  async commitWith(voter: ReplicaLink): Promise<StreamPosition | undefined> {
    const awaits = { session: voter.session, position: this.position };
    this.flush([voter]);
    const isWritten = await this.#term.changes.until(this.#term.copy.flush());
    return isWritten && this.#term.copy.journal?.error === undefined ? awaits : undefined;
  }

  /**
   * Applies a change once enough replicas can take it, and replies once they have it.
   *
   * @param producer - the peer that has asked, if it may confirm a copy of its own
   */
  async change(apply: () => Change, producer?: string): Promise<Reply> {
    const isReady = (): boolean => this.isReconciled && this.missingCopies === 0;
    // A shortage of replicas can last, and a held change would take effect after its caller has given up.
    const isHopeless = (): boolean =>
      this.#term.group.replicas.length < this.#term.settings.copies || this.fileError !== undefined;
    if (!isReady()) await this.#term.changes.until(() => isReady() || isHopeless(), holdMs);
    if (this.#term.changes.isEnded || !isReady()) return { ok: false, reason: this.#whyUnready };
    const change = apply();
    const voter = producer === undefined ? undefined : this.soleVoter(producer);
    const awaits = voter && (await this.commitWith(voter));
    if (awaits !== undefined) return { ok: true, ...change, awaits };
    if (await this.commit()) return { ok: true, ...change };
    return { ...change, ok: false, reason: this.#whyUnready };
  }

  /**
   * Applies what a worker has done, and replies once that is `recorded`. While copies are missing, no job starts, and
   * those that run must still be able to finish. So then the copies that exist are enough.
   */
  async record(apply: () => Change): Promise<Reply> {
    const change = apply();
    const isRecorded = this.barrier("recorded");
    const isEverywhere = this.barrier("everywhere");
    this.flush();
    return { ...change, ok: await this.#term.changes.until(() => isRecorded() || isEverywhere()) };
  }

  get #whyUnready(): string {
    const { fileError, links } = this;
    return fileError ?? links.find((link) => link.unfitError)?.unfitError ?? "its replicas are still synchronizing";
  }

  end(): void {
    this.#cancelFlush?.();
    this.#term.copy.flush();
    for (const link of this.links) link.close();
  }

  get #needsGuard(): boolean {
    return this.#term.settings.copies > 1 && this.#term.copy.journal === undefined && !this.#term.isStranded;
  }

  get neededHolders(): number {
    return this.#term.isStranded ? 0 : this.#term.settings.copies - 1;
  }

  get neededVoters(): number {
    return this.#term.settings.copies - (this.#term.copy.journal?.error === undefined ? 1 : 0);
  }

  /** The followers whose confirmation counts. A draining one counts only where too few others can. */
  get voters(): ReplicaLink[] {
    const needed = this.neededVoters;
    return this.links
      .filter((link) => link.isHealthy)
      .filter((link, index) => index < needed || (link.isStaying && link.duty === "hold"));
  }

  /** After a power loss, standbys may return first. Their queue would look healthy and empty. */
  async #reportIfStillEmpty(): Promise<void> {
    const { changes, copy, group, settings } = this.#term;
    await changes.until(() => false, holdersAwaitedMs);
    if (changes.isEnded || this.#hasMergedCopy) return;
    const message = `no running replica of the queue ${JSON.stringify(group.queue)} has its earlier jobs. This one had left them to other replicas, so start those with their files`;
    if (copy.journal !== undefined) group.hooks.emit({ type: "storage", path: settings.storage!.path, message });
  }

  #isComplete(link: ReplicaLink): boolean {
    return link.isHealthy && link.position >= Math.max(this.#mergedAt, link.catchUpTo);
  }

  /**
   * The file of a replica that leaves may return when its jobs have long been finished and forgotten. So it is emptied
   * once `copies` replicas that stay have all its jobs in their own files. If the queue has never had a job, the file
   * stays as it is, or its replica would later warn of jobs that it has left to others.
   */
  #isFileObsolete({ member, position, isReconciled }: ReplicaLink): boolean {
    const { copy, replica, settings } = this.#term;
    if (!member.replica.hasFile || !isReconciled || copy.store.isBlank) return false;
    const isOwnKept = replica.state === "serving" && copy.isOnDisk && this.#isMergeWritten();
    const others = this.#count(
      (link) => link.isStaying && link.isOnDisk && this.#isComplete(link) && link.position >= position,
    );
    return Number(isOwnKept) + others >= settings.copies;
  }

  #count(counts: (link: ReplicaLink) => boolean): number {
    let count = 0;
    for (const link of this.links) if (counts(link)) count++;
    return count;
  }
}
