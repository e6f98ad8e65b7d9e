/**
 * The leader's side of its sessions with another replica: it gets its vote, merges its copy, and then keeps it up to
 * date.
 */

import type { Writable } from "../../../protocol/core/writable.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { Input } from "../consensus/messages.ts";
import type { LinkState, Progress } from "../consensus/progress.ts";
import { fits, isSentTo, type ReplicaMember, whyTooLarge } from "../group/members.ts";
import { Backlog, type Change, recordsIn } from "../model/backlog.ts";
import { areOfTwoLineages, covers, emptyingRecords, mayHaveContinued } from "../model/deletion.ts";
import { isForStandbys } from "../model/entries.ts";
import type { Allowance } from "../model/heap-share.ts";
import { compareHistories, knownListOf } from "../model/history.ts";
import type { KeyPosition } from "../model/key-records.ts";
import { type RecordSource, sourceOf, takeBulkPage, takePage } from "../model/pages.ts";
import { idOf, type JobKey, type JobRecord, type QueueRecord, recordOverheadBytes } from "../model/records.ts";
import { titleOf } from "../model/store-name.ts";
import type { Body, ClockReading, InSession, Vote } from "../protocol/messages.ts";
import { type ListedJob, Merge } from "../recovery/merge.ts";
import type { BootClocks } from "./boot-clocks.ts";
import { followerSnapshot } from "./follower-snapshot.ts";
import type { Holding } from "./holdings.ts";
import { Link, SessionEnded } from "./link.ts";
import type { Log } from "./log.ts";
import type { Term } from "./term.ts";

/** A follower whose backlog exceeds the whole state by this much starts again from a snapshot. */
const backlogSlackBytes = 524_288 * recordOverheadBytes;
/** How long a new replica counts as part of a rollout, in which it waits for the old ones to leave. */
const newcomerMs = 600_000;
/** If the next leader takes longer than this for a page, other replicas no longer wait for it. */
const successorStallMs = 2_000;

/** What a link needs of the leader's replication. */
export interface LinkOwner {
  readonly links: readonly ReplicaLink[];
  readonly log: Log;
  readonly consensus: Consensus;
  readonly bootClocks: BootClocks;
  /** The number of merges that have changed the leader's history. */
  readonly adoptions: number;
  step(input: Input): void;
  linkTo(name: string): ReplicaLink | undefined;
  hasEarlierSource(link: ReplicaLink): boolean;
  /** Writes the changes now, and sends them to the followers that a commit needs. */
  flush(): void;
  /** Finishes a merge. */
  adopt(merge: Merge, hasCopy: boolean): void;
}

/** Whether a follower's new allowance may call for evictions. The space for new jobs is read only when one is added. */
function mayEvictAfter(before: Allowance | undefined, after: Allowance | undefined): boolean {
  return before?.share !== after?.share || (after?.completed ?? after?.failed ?? after?.producers) !== undefined;
}

const keyOf = ({ producer, seq }: JobKey): JobKey => ({ producer, seq });

/** The leader's view of one other replica. Positions are those of the leader's {@link Log}. */
export class ReplicaLink extends Link<ReplicaMember> {
  readonly #writable: Writable<ReplicaLink> = this;
  /**
   * What the leader wants of this replica.
   *
   * - `hold`: it should have a copy.
   * - `keep`: its copy is kept up to date if it has one, but it gets no new one.
   * - `drop`: it should become a standby, because enough others have a copy.
   */
  copyPlan: "hold" | "keep" | "drop" = "keep";
  readonly progress: Progress;
  /** The replica's vote. Set from `merging` on. */
  readonly vote: Vote | undefined;
  /** Why the replica can't write its file. */
  readonly fileError: string | undefined;
  /** What the replica's heap allowed at its last reply. Undefined if it has limits of its own. */
  readonly allowance: Allowance | undefined;
  /** Why the replica is `unfit`, while it is. */
  readonly unfitError: string | undefined;
  /** Whether the replica's store is not blank, as far as the leader has seen. */
  readonly hasCopy: boolean = false;
  /** The changes that have yet to be sent. Undefined until the replica is merged. */
  #backlog: Backlog | undefined;
  /** The position and the confirmed position that the last {@link flush} has asked to send. */
  #flushed = { position: 0, confirmed: 0 };
  /** The position up to which a standby has what it needs. */
  #standbyAt = -1;
  /** When a page of its snapshot was last sent. */
  #pageSentAt = Number.NEGATIVE_INFINITY;
  /** The ID that the replica must give up with the next request. */
  #retiredId: string | undefined;
  /** The time of the last obliteration that the replica was told of in this session. */
  #toldErasedAt: number | undefined;
  #hasJoinedBacklog: boolean | undefined;
  readonly #owner: LinkOwner;
  readonly #holding: Holding;

  constructor(term: Term, member: ReplicaMember, owner: LinkOwner) {
    super(term, member);
    this.#owner = owner;
    this.progress = owner.consensus.progressOf(member.name);
    this.#holding = term.copy.holdings.of(member);
  }

  get state(): LinkState {
    return this.progress.state;
  }

  /** The position that the replica has confirmed. -1 unless it is `following`. */
  get position(): number {
    return this.progress.position;
  }

  get isStaying(): boolean {
    return !this.member.replica.isDraining;
  }

  /** Whether the replica has started recently, when the queue already had jobs, as the new replicas of a rollout do. */
  get isNewcomer(): boolean {
    return this.#hasJoinedBacklog === true && this.term.copy.now - this.member.replica.rank < newcomerMs;
  }

  get isSynced(): boolean {
    return this.state === "following";
  }

  /** Whether the replica counts as a copy for `add`. */
  get isHealthy(): boolean {
    return this.isSynced && this.fileError === undefined;
  }

  /** Whether the replica's copy outlives its process. */
  get isOnDisk(): boolean {
    return this.isHealthy && this.member.replica.hasFile;
  }

  /** Whether the replica is being kept up to date, and has yet to get what it needs of the log up to a position. */
  lags(position: number): boolean {
    return this.state === "standby" ? this.#standbyAt < position : this.isSynced && this.position < position;
  }

  /** Queues a change until the next {@link flush}. */
  push(change: Change, bytes: number): void {
    const backlog = this.#backlog;
    if (backlog === undefined) return;
    if (this.state !== "standby") backlog.push(change, bytes);
    else for (const record of recordsIn(change)) if (isForStandbys(record)) backlog.push(record);
    if (backlog.bytes > backlogSlackBytes && backlog.bytes > this.term.copy.store.snapshotBytes + backlogSlackBytes)
      this.reset();
  }

  /**
   * Starts to send the queued changes.
   *
   * @param withConfirmed - whether the replica must also learn what is confirmed, even if it has all records
   */
  flush(withConfirmed = false): void {
    const { position, confirmed } = this.#owner.log;
    this.#flushed = { position, confirmed: withConfirmed ? confirmed : this.#flushed.confirmed };
  }

  /** Tells the replica to take a new ID, because another one has its present one. */
  retireId(): void {
    if (this.#retiredId === this.progress.copyId) return;
    this.#retiredId = this.progress.copyId;
    this.greeted();
  }

  protected reset(): void {
    this.#step({ type: "link", replica: this.member.name, state: "voting" });
    this.#writable.vote = this.#retiredId = this.#toldErasedAt = this.#backlog = undefined;
  }

  protected async serve(): Promise<never> {
    for (let merge: Merge | undefined = await this.#merge(await this.#askForVote()); ; merge = undefined) {
      // In a queue without jobs, a voter's copy consists only of its history. Making it a standby would erase that.
      const mayBeVoter = merge?.hadHistory === true && this.#owner.consensus.needsMajority;
      if (this.hasCopy || mayBeVoter || this.copyPlan === "hold") await this.#stream(merge);
      await this.#standBy();
    }
  }

  /**
   * Passes an input to the consensus, unless this link is closed. The consensus has then forgotten the link, and may
   * have a new one with the same name.
   */
  #step(input: Input): void {
    if (!this.isClosed) this.#owner.step(input);
  }

  #enter(state: LinkState): void {
    this.#step({ type: "link", replica: this.member.name, state });
    this.term.changed();
  }

  async #askForVote(): Promise<Vote> {
    try {
      const vote = await this.call("vote", { term: this.term.number, lineage: this.term.copy.store.voters.lineage });
      const { copyId, leases, reason } = vote;
      const known = knownListOf(vote, copyId);
      this.#writable.vote = vote;
      this.#writable.fileError = reason;
      this.term.replica.emptyIfDeleted(vote.deletion);
      if (this.#isOfDeletedQueue(vote)) await this.#empty(vote);
      if (!areOfTwoLineages(vote, this.term.copy.store)) this.term.copy.noteErasure(vote.erasedAt);
      this.#step({ type: "vote", from: this.member.name, copyId, isDurable: reason === undefined, known, leases });
      if (!this.isClosed) this.#owner.bootClocks.take(vote);
      return vote;
    } catch (error) {
      const votedTerm = error instanceof SessionEnded ? error.refusal?.votedTerm : undefined;
      if (votedTerm !== undefined) this.term.replica.outranked(votedTerm);
      throw error;
    }
  }

  /**
   * Whether the replica's copy belongs to a deleted queue, and must be emptied. A copy of the leader's own lineage is
   * merged like any other instead, because that queue has continued after the deletion.
   */
  #isOfDeletedQueue(vote: Vote): boolean {
    const { lineage } = vote.voters;
    const deletion = this.term.replica.deletionIn(lineage);
    if (deletion === undefined || lineage === this.term.copy.store.voters.lineage) return false;
    return covers(deletion, vote) && !mayHaveContinued(deletion, vote, vote.copyId);
  }

  /**
   * Empties a replica whose queue was deleted. Replicas normally do that themselves before they vote, but this one has
   * not learned of the deletion. The next session finds a new, empty copy.
   */
  async #empty({ copyId }: Vote): Promise<never> {
    await this.call("open", {});
    await this.call("append", { records: emptyingRecords, isStandby: true, isClockOpen: true, retiredId: copyId });
    throw new SessionEnded();
  }

  async #merge(vote: Vote): Promise<Merge> {
    const { history } = vote;
    const { store } = this.term.copy;
    const owner = this.#owner;
    const { adoptions } = owner;
    this.#holding.some.clear();
    const votes = (): Vote[] => owner.links.flatMap((link) => link.vote ?? []);
    const merge = new Merge(this.term, owner.log, vote, this.#holding.some, votes);
    this.#writable.hasCopy = await this.#read(merge, "open", [], (record) => merge.take(record));
    await this.#fetch(merge);
    // The most advanced copy is merged first, so that the others have nothing to add.
    await this.until(() => compareHistories(history, owner.log.history) <= 0 || !owner.hasEarlierSource(this));
    while (merge.relation === "ahead" && merge.keys.lacksAfter !== undefined) {
      const after = merge.keys.lacksAfter;
      await this.#read(merge, "fetch", [], merge.keys.fetch(after), after);
    }
    // A third copy has been merged meanwhile, and may have changed jobs that were found equal. So the merge starts
    // again.
    if (merge.relation === "ahead" && owner.adoptions !== adoptions) throw new SessionEnded();
    owner.adopt(merge, this.hasCopy);
    this.term.replica.merged();
    this.#step({ type: "merged", replica: this.member.name });
    this.#hasJoinedBacklog ??= store.hasData;
    this.markReconciled();
    return merge;
  }

  /**
   * Gets the jobs that the leader lacks. Several replicas usually have the same ones, so they take turns, and each job
   * is sent once. A replica that waits is told of the progress, so that it knows which jobs would be lost if its
   * handover timed out.
   */
  async #fetch(merge: Merge): Promise<void> {
    const { copy, group } = this.term;
    const { wanted } = merge;
    while (wanted.first !== undefined) {
      const lacking = wanted.first;
      if (merge.compare(lacking)) wanted.shift();
      else if (this.#owner.hasEarlierSource(this)) {
        await this.call("fetch", { lacksFrom: keyOf(lacking) });
        await this.until(() => copy.store.knows(lacking) || !this.#owner.hasEarlierSource(this));
      } else {
        const byId = new Map<string, ListedJob>();
        for (let count = group.pageBytes / recordOverheadBytes; count > 0 && wanted.size > 0; count--) {
          const listed = wanted.shift()!;
          if (!merge.compare(listed)) byId.set(idOf(listed), listed);
        }
        await this.#read(merge, "fetch", [...byId.values()], (record) => {
          if (record.type === "job") merge.restore(record, byId.get(idOf(record))!);
        });
      }
    }
  }

  /** Reads all pages of a reply. @returns whether the replica has a copy */
  async #read(
    merge: Merge,
    op: "open" | "fetch",
    keys: readonly JobKey[],
    take: (record: QueueRecord) => void,
    keysAfter?: KeyPosition,
  ): Promise<boolean> {
    const { copy } = this.term;
    for (let isFirst = true; ; isFirst = false) {
      const lacking = keys.find((key) => !copy.store.knows(key));
      const records = isFirst ? keys.map((key): QueueRecord => ({ type: "key", ...keyOf(key) })) : [];
      const reply = await this.call(
        isFirst ? op : "list",
        { records, lacksFrom: lacking && keyOf(lacking), keysAfter: isFirst ? keysAfter : undefined },
        (page) => {
          this.#compareClocks(page);
          if (page.now !== undefined && copy.store.isBlank) copy.setClock(page.now);
          if (page.now !== undefined) merge.takeClock(page.now);
          for (const record of page.records ?? []) take(record);
        },
      );
      if (!reply.hasMore) return reply.now !== undefined;
    }
  }

  /** Keeps the replica up to date until its copy is no longer needed. */
  async #stream(merge: Merge | undefined): Promise<void> {
    const { copy, group } = this.term;
    const { log, consensus } = this.#owner;
    const backlog = new Backlog();
    this.#enter("copying");
    this.#backlog = backlog;
    let { position } = log;
    let history: QueueRecord = { type: "history", spans: copy.store.history };
    const { additions, replacements } = followerSnapshot(copy.store, this.#holding.some, merge, this.hasCopy);
    const { arrivals } = copy.store;
    this.#writable.hasCopy = true;
    merge?.release();
    while (additions.first !== undefined) {
      await this.#yieldToSuccessor();
      if (this.#isDropped(backlog)) return;
      await this.#appendAdditions(additions);
    }
    // The snapshot was read lazily from the live store, so its pages may contain parts of groups up to this position.
    // The copy is complete only once it has the log up to here.
    const completeAt = log.position;
    let isOnePage = false;
    for (let records = replacements, sentBelow: number | undefined = arrivals; ;) {
      const isComplete = position >= completeAt;
      const { confirmed } = log;
      if (this.state === "copying") {
        history = records.findLast(({ type }) => type === "history") ?? history;
        records = records.splice(0).filter(({ type }) => type !== "history");
        if (isComplete) records.push(history);
        this.#pageSentAt = group.schedule.now;
      }
      if (isComplete && log.begunAt !== undefined) records.push(log.markAt(position));
      const head = { position: isComplete ? position : undefined };
      await (isOnePage ? this.#append({ records, ...head }) : this.#appendGroup(records, head));
      this.#holding.setBelow(sentBelow ?? this.#orderAfter(records));
      // The array is emptied to free the records: a suspended function keeps its variables, and this one may now wait
      // for days.
      records.length = 0;
      if (this.#isDropped(backlog)) return;
      if (isComplete) {
        if (this.state === "copying") this.#enter("following");
        this.#step({ type: "copied", replica: this.member.name, position });
        this.term.progressed();
        const toldConfirmed = Math.min(position, confirmed);
        const hasNews = (): boolean => this.#flushed.position > position || this.#flushed.confirmed > toldConfirmed;
        const isAsked = (): boolean => this.isGreeted || this.progress.grant.round < consensus.round;
        await this.until(() => hasNews() || isAsked() || this.copyPlan === "drop" || this.#backlog !== backlog);
        if (this.#isDropped(backlog)) return;
      }
      const { bytes } = backlog;
      records = backlog.take(group.pageBytes);
      isOnePage = this.isSynced && bytes - backlog.bytes <= group.pageBytes;
      position += records.length;
      sentBelow = backlog.size === 0 ? copy.store.arrivals : undefined;
    }
  }

  /** Sends the next page of a snapshot, and notes that the replica has its jobs. */
  async #appendAdditions(additions: RecordSource): Promise<void> {
    const { copy, group } = this.term;
    const page = takeBulkPage(additions, group.pageBytes);
    this.#pageSentAt = group.schedule.now;
    await this.#append({ records: page });
    for (const record of page) {
      const job = record.type === "job" ? copy.store.get(record) : undefined;
      if (job !== undefined) this.#holding.some.add(job);
    }
  }

  /** Whether the replica's copy is no longer needed. @throws SessionEnded if the backlog has overflowed */
  #isDropped(backlog: Backlog): boolean {
    if (this.#backlog !== backlog) throw new SessionEnded();
    return this.copyPlan === "drop";
  }

  /**
   * Keeps the replica a standby until its copy is needed. A merge takes a standby's values by their versions, so a
   * standby gets only confirmed values.
   */
  async #standBy(): Promise<void> {
    const { store } = this.term.copy;
    const { log } = this.#owner;
    const backlog = new Backlog();
    this.#enter("standby");
    this.#backlog = backlog;
    backlog.push([{ type: "history", spans: [] }, { type: "resetValues" }, ...store.values().filter(isForStandbys)]);
    // A standby's empty file is marked with a `clear` record. Without it, the replica would not warn of missing jobs if
    // it later started alone.
    let isMarked = false;
    const hasHadJobs = (): boolean => !store.isBlank || store.isCleared;
    const needsMark = (): boolean =>
      !isMarked && this.member.replica.hasFile && this.copyPlan === "drop" && hasHadJobs();
    const isNeeded = (): boolean =>
      (this.hasCopy ? this.copyPlan !== "drop" : this.copyPlan === "hold") || this.#backlog !== backlog;
    for (;;) {
      await this.until(() => isNeeded() || backlog.size > 0 || this.isGreeted || needsMark());
      const { position } = log;
      const records = backlog.take(Number.POSITIVE_INFINITY);
      if (records.length > 0 && position > log.confirmed) this.#owner.flush();
      await this.until(() => isNeeded() || records.length === 0 || log.confirmed >= position);
      // A copy that the replica still has lacks the changes since it became a standby, so it must be merged again.
      if (isNeeded() && (this.hasCopy || this.#backlog !== backlog)) throw new SessionEnded();
      if (isNeeded()) return;
      if (this.hasCopy || needsMark()) {
        isMarked = hasHadJobs();
        // Before the queue's first job, no job can be missing, so the warning would be wrong. Until then, a `horizon`
        // record cancels the `clear` mark.
        if (!isMarked) records.unshift({ type: "horizon", at: -1 });
        records.unshift({ type: "clear" });
        this.#holding.setBelow(0);
      }
      await this.#appendGroup(records, { isStandby: true });
      this.#writable.hasCopy = false;
      this.#standbyAt = position;
      this.term.changed();
    }
  }

  /**
   * The new value for `Holding.below` once the replica has this page of changes: one more than the `order` of the
   * page's last job.
   */
  #orderAfter(page: readonly QueueRecord[]): number {
    const { store } = this.term.copy;
    const last = page.findLast((record): record is JobRecord => record.type === "job" && !!store.get(record));
    return last === undefined ? this.#holding.below : store.get(last)!.order + 1;
  }

  /**
   * Delays this replica's snapshot while a leaving leader sends one to its successor. If the handover times out, one
   * whole copy saves the jobs, but two half copies do not.
   */
  async #yieldToSuccessor(): Promise<void> {
    const { group, replica, changes } = this.term;
    const successorOf = (): ReplicaLink | undefined =>
      replica.state === "leaving" ? this.#owner.linkTo(group.replicas[1]?.name ?? "") : undefined;
    for (let next = successorOf(); next !== undefined && next !== this && !next.isSynced; next = successorOf()) {
      const [awaited, pageSentAt] = [next, next.#pageSentAt];
      const leftMs = pageSentAt + successorStallMs - group.schedule.now;
      if (leftMs <= 0) return;
      await changes.until(() => awaited.isSynced || awaited.#pageSentAt !== pageSentAt, leftMs);
    }
  }

  /**
   * Keeps the replica in the state `unfit` until the cause is gone. Sending it a record that is too large would break
   * the connection.
   */
  async #waitOut(reason: string, isGone: () => boolean): Promise<never> {
    const { group } = this.term;
    this.reset();
    this.#enter("unfit");
    this.#writable.unfitError = reason;
    const message = `${titleOf(group.queue)} cannot be replicated, because ${reason}`;
    group.hooks.emit({ type: "storage", code: "record-too-large", path: "", message });
    this.term.changed();
    await this.until(isGone);
    this.#writable.unfitError = undefined;
    throw new SessionEnded();
  }

  /** Sends records that the replica must apply together, in as many pages as they need. */
  async #appendGroup(
    records: readonly QueueRecord[],
    { position, isStandby }: Pick<Body<"append">, "position" | "isStandby">,
  ): Promise<void> {
    // With its events, a caller's page of jobs is larger than one page. A page takes at most half of a message, so 1.5
    // pages still fit into one, which saves a round trip.
    const maxBytes = 1.5 * this.term.group.pageBytes;
    const source = sourceOf(records);
    do {
      const page = takePage(source, maxBytes);
      const isPartial = source.first !== undefined || undefined;
      await this.#append({ records: page, isPartial, isStandby, position: isPartial ? undefined : position });
    } while (source.first !== undefined);
  }

  async #append({ records: page = [], ...head }: Omit<Body<"append">, keyof InSession>): Promise<void> {
    const { copy, group } = this.term;
    const { member } = this;
    const records = page.filter((record) => isSentTo(record, member));
    for (const record of records)
      if (!fits(record, member)) await this.#waitOut(whyTooLarge(record, member), () => !copy.store.holds(record));
    const grant = { sentAt: group.schedule.now, round: this.#owner.consensus.round };
    const isClockOpen = this.#owner.bootClocks.isOpen || undefined;
    const erasedAt = this.#takeErasedAt();
    await this.call("append", { records, retiredId: this.#retiredId, isClockOpen, erasedAt, ...head }, (reply) => {
      const { copyId, reason } = reply;
      this.#step({ type: "reply", from: member.name, grant, copyId, isDurable: reason === undefined });
      this.#compareClocks(reply);
      if (copyId !== undefined) this.#retiredId = undefined;
      this.#writable.fileError = reply.reason;
      if (mayEvictAfter(this.allowance, reply.heap)) this.term.changed();
      this.#writable.allowance = reply.heap;
      this.#holding.hasFileError = reply.reason !== undefined;
      this.#holding.isOnDisk = member.replica.hasFile && reply.reason === undefined;
    });
  }

  /** The time of an obliteration that the replica has yet to be told of, so that it can set its file aside. */
  #takeErasedAt(): number | undefined {
    const { erasedAt, store } = this.term.copy;
    if (erasedAt === this.#toldErasedAt || areOfTwoLineages(this.vote ?? store, store)) return undefined;
    this.#toldErasedAt = erasedAt;
    return erasedAt;
  }

  #compareClocks({ now, claimedNow = now }: ClockReading): void {
    if (claimedNow !== undefined && this.term.copy.clock.confirm(claimedNow)) this.term.merged();
  }
}
