/** What a replica holds, whether it leads or follows: the state, its file, and the queue's clock. */

import type { StorageReport } from "../../../peer/api/events/storage-event.ts";
import { isBinding, supersedes } from "../consensus/voter-list.ts";
import { Journal } from "../file/journal.ts";
import type { Group } from "../group/group.ts";
import { type Change, recordsIn } from "../model/backlog.ts";
import { covers, type Deletion, emptyingRecords, erasedAtOf, lastErasedAt, recordsAfter } from "../model/deletion.ts";
import { erasedLabel } from "../model/entries.ts";
import { knownListOf, unionOf } from "../model/history.ts";
import type { StoredJob } from "../model/job-index.ts";
import { recordsOfTransfer } from "../model/key-table.ts";
import type { QueueRecord } from "../model/records.ts";
import { Store } from "../model/store.ts";
import { quarantined } from "../model/transitions.ts";
import type { ReplicaSettings } from "../options.ts";
import type { Vote } from "../protocol/messages.ts";
import { horizonFor, unitedFoundings } from "../recovery/foundings.ts";
import { areOfTwoOrigins, isReplacedBy, type KeyCopy } from "../recovery/key-choice.ts";
import { mergedJob, recordsOfSummary, summaryOf } from "../recovery/merge-job.ts";
import { nextRunsAfter } from "../schedules/next-runs.ts";
import { Holdings } from "./holdings.ts";
import { QueueClock } from "./queue-clock.ts";
import { SuccessorWait } from "./successor-wait.ts";

/** A smaller rise of the clock's skew is not worth a write to the file. */
const skewStepMs = 100;

/** A machine whose clock is this close to the queue's has the right time. */
const agreementMs = 1_000;

const isEvent = ({ type }: QueueRecord): boolean => type === "event";

/** Applies records to a replica's store, and queues them for its file. */
export class LocalCopy {
  readonly store = new Store();
  readonly holdings = new Holdings(this.store, () => this.dispensableRuns);
  readonly clock: QueueClock;
  readonly successorWait: SuccessorWait = new SuccessorWait();
  readonly journal: Journal | undefined;
  readonly #group: Group;
  readonly #deletionsBeforeFile: readonly Deletion[];
  readonly #isReused: NonNullable<ReplicaSettings["isReused"]>;
  #isOpen = false;
  /** When the file was opened, by {@link monotonicMs}. */
  #openedAt = 0;
  /** The time of the latest obliteration that {@link noteErasure} was told of. */
  #toldErasedAt: number | undefined;
  #hasKeptFile = false;
  /**
   * - `own`: the clock comes from this replica's file and machine.
   * - `provisional`: a leader has set it, but may still correct it. See `boot-clocks.ts`.
   * - `final`: it is the queue's.
   */
  #clockState: "own" | "provisional" | "final" = "own";
  /** The skew that the file had at the start. Undefined for a new copy, which knows nothing of the queue's clock. */
  #bootSkewMs: number | undefined;
  /** When this replica was first allowed to leave as the last one, by the queue's clock. */
  #releasedAt = Number.POSITIVE_INFINITY;

  /**
   * @param progressed - is called when the journal has written something, or has failed
   * @param stepped - is called soon after the machine's clock was found to have jumped forward
   */
  constructor(
    group: Group,
    { storage, adoptFrom, isAwaited, deletionsBeforeFile = [], isReused = () => true }: ReplicaSettings,
    progressed: () => void,
    stepped: () => void,
  ) {
    const { queue: name, network, schedule, hooks, ownJobMaxBytes: jobMaxBytes } = group;
    const report: StorageReport = (code, message) =>
      hooks.emit({ type: "storage", code, path: storage!.path, message });
    this.#group = group;
    this.#deletionsBeforeFile = deletionsBeforeFile;
    this.#isReused = isReused;
    this.clock = new QueueClock(
      schedule,
      schedule.once(() => {
        this.#saveSkew(Number.POSITIVE_INFINITY);
        this.flush();
        stepped();
      }),
    );
    this.journal =
      storage &&
      new Journal(storage, {
        name,
        network,
        adoptFrom,
        isAwaited,
        jobMaxBytes,
        store: this.store,
        schedule,
        progressed,
        report,
        absorb: (state) => this.absorb(state),
      });
  }

  /** The queue's clock. Followers set it by their leader's, so delays keep their length when the leader changes. */
  get now(): number {
    return this.clock.now;
  }

  get isClockFinal(): boolean {
    return this.#clockState === "final";
  }

  /**
   * The clock reading that this replica sends with its vote. A reading that is earlier than the stored jobs must be
   * wrong, and is omitted.
   */
  get clockReading(): Vote["clock"] {
    if (this.isClockFinal) return { now: this.now, isFinal: true };
    if (this.#bootSkewMs === undefined) return undefined;
    const now = this.#group.schedule.clockMs() + this.#bootSkewMs;
    return now < this.store.loadedUntil ? undefined : { now, isFinal: false };
  }

  /** A time that no step of the machine's clock changes. Virtual time has no steps. */
  get monotonicMs(): number {
    const { schedule } = this.#group;
    return schedule.runner.monotonicMs?.() ?? schedule.now;
  }

  /** Returns the ID of this copy, and creates one if necessary. A new ID is written to the file with the next vote. */
  ensureId(): string {
    return this.store.vote.copyId || this.renewId();
  }

  /** Gives this copy a new ID, so that it counts as a different voter. @returns the ID */
  renewId(): string {
    const copyId = this.#group.newCopyId();
    this.apply({ ...this.store.vote, copyId });
    return copyId;
  }

  /**
   * Empties the copy of a queue that was deleted while this replica was away. It drops the voters, the copy's ID, and
   * the jobs and entries from before the deletion, so that the replica joins the queue like a new one.
   */
  empty(deletion: Deletion): void {
    const { store } = this;
    this.keepFile();
    const mark = this.markOfEmptied();
    const vote = { ...store.vote, copyId: this.#group.newCopyId() };
    this.applyAll([...emptyingRecords, ...recordsAfter(deletion, store), ...mark, vote]);
    this.successorWait.end();
    this.flush();
  }

  /**
   * The record that marks an emptied copy as obliterated again. Such a copy keeps its completion records, so without
   * the mark it looks like a queue in use, and all folders keep a file for it for ever. A follower adds no mark to a
   * queue whose name is in use again.
   */
  markOfEmptied(): QueueRecord[] {
    const { leader, self } = this.#group;
    const leads = leader?.name === self;
    if (!leads && this.#isReused(leader?.id)) return [];
    // A follower's mark must lose to that of its leader, whose time decides which jobs the next tombstone removes.
    return [this.store.entries.change("label", erasedLabel, undefined, { now: leads ? this.now : 0 }, 0)];
  }

  /**
   * Has the file set aside if it has jobs, keys or settings. Call it before a deletion empties the copy.
   *
   * @param needsNewIds - see `DeletedFile`
   */
  keepFile(needsNewIds = false): void {
    const { store } = this;
    if (!store.hasData && (store.isCleared || store.entries.values("setting").length === 0)) return;
    const wasRestored = this.#deletionsBeforeFile.some(
      (one) => one.lineage === store.voters.lineage && covers(one, store),
    );
    this.#hasKeptFile = true;
    this.journal?.keepDeleted({
      kind: wasRestored ? "restored" : "stale",
      jobs: store.size + store.keys.index.size,
      needsNewIds,
    });
  }

  /** When the queue was last obliterated. The store may not have that change yet. */
  get erasedAt(): number | undefined {
    const own = erasedAtOf(this.store);
    return this.#toldErasedAt === undefined ? own : lastErasedAt(own, this.#toldErasedAt);
  }

  /**
   * Takes the time of an obliteration from another replica, before the two copies are merged. A queue that stays open
   * leaves no tombstone, so it is the merge that removes the jobs of a backup. The file is set aside only if it was
   * opened after the obliteration, because a replica that was running has merely fallen behind.
   */
  noteErasure(at: number | undefined): void {
    if (at === undefined || at <= (this.erasedAt ?? Number.NEGATIVE_INFINITY)) return;
    this.#toldErasedAt = at;
    if (this.#hasKeptFile || this.now - at <= this.monotonicMs - this.#openedAt) return;
    const addedUntil = Math.min(at, this.store.loadedUntil);
    if (this.store.jobs().some(({ record }) => record.addedAt <= addedUntil)) this.keepFile(true);
  }

  /** Whether the replica has a file that can be written. */
  get isOnDisk(): boolean {
    return this.journal !== undefined && this.journal.error === undefined;
  }

  /** Whether the replica has lost the lock of its file. Another process may then be running the same jobs. */
  get isDisplaced(): boolean {
    return this.journal !== undefined && this.journal.lock !== "held";
  }

  /**
   * The jobs that don't count as lost if they end with this replica: the next runs of schedules, unless they are due.
   * An application that has a file expects its schedules to last, so with a file this set is empty.
   */
  get dispensableRuns(): ReadonlySet<StoredJob> {
    if (this.journal !== undefined || this.store.index.pendingRuns.size === 0) return new Set();
    return nextRunsAfter(this.store, Math.min(this.now, this.#releasedAt));
  }

  /**
   * Records when the last replica was allowed to leave. The rest of the shutdown may take long, and a schedule's run
   * that becomes due after this time must not count as lost.
   */
  noteRelease(at: number): void {
    this.#releasedAt = Math.min(this.#releasedAt, at);
  }

  /** Reads the file. @throws HearsayError `storage` */
  async open(): Promise<void> {
    await this.journal?.open();
    const skewMs = this.journal?.skewMs ?? 0;
    if (this.store.voters.lineage !== "") this.#bootSkewMs = skewMs;
    // The machine's clock may be behind the stored jobs, and the queue's clock then starts at the latest of them. That
    // difference is not saved, since the machine's clock may be right at the next start.
    this.clock.set(Math.max(this.#group.schedule.clockMs() + skewMs, this.store.horizon + 1, this.store.loadedUntil));
    this.#isOpen = true;
    this.store.keys.onSuperseded = (jobs) =>
      this.journal?.keepDeleted({ kind: "superseded", jobs, needsNewIds: false });
    this.#openedAt = this.monotonicMs;
    this.successorWait.opened(this.store, this.#group.schedule.now);
  }

  /** Sets the clock by that of another replica. */
  setClock(now: number, isFinal = this.isClockFinal): void {
    this.#clockState = isFinal ? "final" : "provisional";
    this.clock.set(now);
    this.#saveSkew(skewStepMs);
  }

  /** Accepts this replica's clock, unchanged, as the queue's final clock. */
  finishClock(): void {
    const wasSet = this.#clockState === "provisional";
    this.#clockState = "final";
    if (wasSet) this.#saveSkew(skewStepMs);
  }

  /** Writes what is left, and closes the file. */
  async close(): Promise<void> {
    this.#saveSkew(Number.POSITIVE_INFINITY);
    this.#saveCorrection();
    await this.journal?.close();
  }

  /** @returns false if the record is outdated */
  apply(record: QueueRecord): boolean {
    if (!this.store.apply(record)) return false;
    this.persist(record);
    return true;
  }

  /** Applies a group of records, which its file then has whole or not at all. */
  applyAll(records: readonly QueueRecord[]): void {
    if (this.journal === undefined) for (const record of records) this.store.apply(record);
    else this.persist(records.filter((record) => this.store.apply(record)));
  }

  /**
   * Queues a change that the store has applied for the file, without its events.
   *
   * @param bytes - the change's size, if known
   */
  persist(change: Change, bytes?: number): void {
    if (this.journal === undefined) return;
    if ("type" in change ? change.type !== "event" : !change.some(isEvent)) this.journal.append(change, bytes);
    else this.journal.append(recordsIn(change).filter((record) => !isEvent(record)));
  }

  /** A predicate: whether the changes so far are written, or have failed. */
  barrier(): () => boolean {
    const { journal } = this;
    const appended = journal?.appended ?? 0;
    return () => (journal?.position ?? 0) >= appended;
  }

  /** Starts to write the file. @returns a {@link barrier} */
  flush(): () => boolean {
    this.#saveCorrection();
    this.journal?.flush();
    return this.barrier();
  }

  /** Takes in the state of a file whose lock this replica has regained. */
  absorb(other: Store): void {
    if (this.store.keys.version + other.keys.version > 0) this.#absorbKeys(other);
    else this.#absorbJobs(other);
  }

  /**
   * Merges the jobs by versions. Unless the voter list is binding, the history is emptied, which tells the next leader
   * that this copy may have diverged. Either copy may have jobs whose completion records the other has dropped, and
   * those become doubtful.
   */
  #absorbJobs(other: Store): void {
    const { store } = this;
    const votes = this.#votesWith(other);
    const foundings = unitedFoundings(store, other);
    const [ownHorizon, otherHorizon] = [horizonFor(store, other), horizonFor(other, store)];
    const doubtful = [
      ...store.jobs().filter(({ record }) => record.addedAt <= otherHorizon && !other.knows(record)),
      ...other.jobs().filter(({ record }) => record.addedAt <= ownHorizon && !store.knows(record)),
    ];
    for (const job of other.jobsEvenRemoved()) {
      const own = store.getEvenRemoved(job.record);
      const summary = own === undefined ? summaryOf(job) : mergedJob(summaryOf(own), summaryOf(job), "diverged");
      store.apply(
        own === undefined ? job.record : { type: "reset", producer: job.record.producer, seq: job.record.seq },
      );
      for (const record of recordsOfSummary(summary)) store.apply(record);
    }
    const count = Math.max(store.replicaCount, other.replicaCount);
    for (const record of other.snapshot(() => [])) store.apply(record);
    store.apply({ type: "replicaCount", count });
    store.apply({ type: "foundings", list: foundings });
    for (const job of doubtful.flatMap(({ record }) => store.get(record) ?? []))
      store.apply(quarantined(job, this.now));
    for (const record of votes) store.apply(record);
  }

  /**
   * Keys are never merged, so the more advanced copy stays whole, with its history. A file of another origin always
   * loses, because it can be set aside, whereas this copy may now exist only in memory.
   */
  #absorbKeys(other: Store): void {
    const { store } = this;
    const [vote, voters] = this.#votesWith(other) as [QueueRecord, Extract<QueueRecord, { type: "voters" }>];
    const copyOf = ({ keys, history }: Store): KeyCopy => ({ head: keys.head, history });
    const records: Iterable<QueueRecord>[] = [[{ type: "keys", step: "floor", version: other.keys.head.highest }]];
    if (areOfTwoOrigins(store.keys.head, other.keys.head)) store.keys.onSuperseded?.(other.keys.index.size);
    else if (isReplacedBy(copyOf(store), copyOf(other), voters.list.term)) {
      records.push(recordsOfTransfer(other.keys.transferTo(store.keys.head)));
      records.push([{ type: "resetValues" }, ...other.values(), { type: "history", spans: other.history }]);
    }
    for (const part of [...records, [vote, voters]]) for (const record of part) store.apply(record);
  }

  /**
   * The vote, the voters and the history after {@link absorb}. The merged copy has every change that either store has
   * confirmed, so it keeps the ID of whichever was a voter. Under a binding list, a majority may depend on that voter,
   * so the histories are kept too.
   */
  #votesWith(other: Store): QueueRecord[] {
    const own = this.store;
    const isLater = supersedes(knownListOf(other, other.vote.copyId), knownListOf(own, own.vote.copyId));
    const list = isLater ? other.voters : own.voters;
    const seated = [own, other].find(({ vote }) => list.voters.some(({ id }) => id === vote.copyId));
    return [
      { ...(other.vote.term > own.vote.term ? other : own).vote, copyId: seated?.vote.copyId ?? "" },
      { type: "voters", list },
      { type: "history", spans: seated && isBinding(list) ? unionOf(own.history, other.history) : [] },
    ];
  }

  /**
   * Saves the clock's skew if it has fallen, or has risen by at least `riseMinMs`. A fall is always saved, because jobs
   * would start early after a restart if the stored skew were too high.
   */
  #saveSkew(riseMinMs: number): void {
    const { journal } = this;
    if (journal === undefined || !this.#isOpen || this.#clockState === "provisional") return;
    const skewMs = Math.floor(this.now - this.#group.schedule.clockMs());
    const riseMs = skewMs - journal.skewMs;
    if (riseMs < 0 || riseMs >= riseMinMs) journal.append({ type: "clock", skewMs });
  }

  /**
   * Saves the skew after a fast clock has been corrected. Setting the machine's clock back raises the skew, which is
   * usually not saved, because the new time may be wrong. But if the clock was ahead and now agrees with the queue's,
   * the old skew would delay all jobs after a restart.
   */
  #saveCorrection(): void {
    if (this.journal === undefined || this.journal.skewMs > -agreementMs || !this.isClockFinal) return;
    const { schedule } = this.#group;
    if (!schedule.isEnded && Math.abs(this.now - schedule.clockMs()) < agreementMs) this.#saveSkew(0);
  }
}
