/** Merges another replica's state into the leader's, sends it what it lacks, and then streams changes to it. */
import { Queue } from "../../core/collections/queue.js";
import { fits, isOutdated, type ReplicaMember, whyOutdated, whyTooLarge } from "../group/members.js";
import type { StoredJob } from "../model/job-index.js";
import { stateOf } from "../model/job-life-cycle.js";
import { sourceOf, takeBulkPage, takePage } from "../model/pages.js";
import {
  type EventRecord,
  type JobKey,
  type JobRecord,
  type QueueRecord,
  recordBytes,
  recordOverheadBytes,
} from "../model/records.js";
import { recordsOf } from "../model/store.js";
import { quarantined } from "../model/transitions.js";
import type { Reply } from "../protocol/messages.js";
import type { Holding } from "./holdings.js";
import { Link, SessionEnded } from "./link.js";
import { equalRecordOf, mergeState } from "./merge-state.js";
import type { Term } from "./term.js";

/** A follower whose backlog exceeds the whole state by this much starts again from a snapshot. */
const backlogSlackBytes = 524_288 * recordOverheadBytes;
/** How long a new replica may be waiting for the old ones to leave. */
const newcomerMs = 600_000;
/** If the next leader takes longer than this for a page, other replicas no longer wait for it. */
const heirStallMs = 2_000;

/** What a link needs of the leader's replication. */
interface Log {
  readonly position: number;
  linkTo(name: string): ReplicaLink | undefined;
  hasEarlierSource(link: ReplicaLink): boolean;
}

/** A job in a replica's listing. */
type Summary = Extract<QueueRecord, JobKey>;

const keyOf = ({ producer, seq }: JobKey): JobKey => ({ producer, seq });

function* without(omitted: WeakSet<QueueRecord>, records: Iterable<QueueRecord>): Iterable<QueueRecord> {
  for (const record of records) if (!omitted.has(record)) yield record;
}

/** What the leader learns while it merges. */
interface Merge {
  /** The jobs that the replica has. */
  readonly held: Set<StoredJob>;
  readonly wanted: Queue<Summary>;
  horizon: number;
  staleJobs: number;
}

/** Positions count the records that the leader has written in its term. */
export class ReplicaLink extends Link<ReplicaMember> {
  /** `hold`: it should have a copy. `keep`: only if it has one already. `drop`: enough others have one. */
  duty: "hold" | "keep" | "drop" = "keep";
  /** The position that it has confirmed. -1 until it has the whole snapshot. Read-only outside. */
  position = -1;
  /** The leader's position when the snapshot had arrived. Until then, other followers stood in. Read-only outside. */
  catchUpTo = 0;
  /** Why it can't write its file. Read-only outside. */
  fileError: string | undefined;
  /** Set while it can't store the queue, because a record is too large or too new for it. Read-only outside. */
  unfitError: string | undefined;
  /** Whether its store is not blank, as far as the leader has seen. Read-only outside. */
  hasCopy = false;
  /** Whether that was so when it was merged. Read-only outside. */
  broughtCopy = false;
  /** The changes since its snapshot. Undefined for a standby. */
  #backlog: Queue<QueueRecord> | undefined;
  #backlogBytes = 0;
  #flushTo = 0;
  /** When a page of its snapshot was last sent. */
  #pageSentAt = Number.NEGATIVE_INFINITY;
  #hasJoinedBacklog: boolean | undefined;
  /**
   * The leader's records of format 2 that the replica has listed too. Retained jobs often fill a queue, and sending them
   * back would double the pause of a failover.
   */
  #shared = new WeakSet<QueueRecord>();
  readonly #log: Log;
  readonly #holding: Holding;

  constructor(term: Term, member: ReplicaMember, log: Log) {
    super(term, member);
    this.#log = log;
    this.#holding = term.copy.custody.of(member);
  }

  get isStaying(): boolean {
    return !this.member.replica.isDraining;
  }

  /** Whether it has started recently and found jobs stored, as the replicas of a rollout do. */
  get isNewcomer(): boolean {
    return this.#hasJoinedBacklog === true && this.term.copy.now - this.member.replica.rank < newcomerMs;
  }

  get isSynced(): boolean {
    return this.position >= 0;
  }

  /** Whether it counts as a copy for `add`. */
  get isHealthy(): boolean {
    return this.isSynced && this.fileError === undefined;
  }

  /** Whether its copy outlives its process. */
  get isOnDisk(): boolean {
    return this.isHealthy && this.member.replica.hasFile;
  }

  /** Queues a change until the next {@link flush}. */
  push(record: QueueRecord): void {
    if (this.#backlog === undefined) return;
    this.#backlog.push(record);
    this.#backlogBytes += recordBytes(record);
    if (this.#backlogBytes > this.term.copy.store.snapshotBytes + backlogSlackBytes) this.reset();
  }

  flush(): void {
    this.#flushTo = this.#log.position;
  }

  protected reset(): void {
    this.position = -1;
    this.#backlog = undefined;
    this.#backlogBytes = 0;
    this.#shared = new WeakSet();
  }

  protected async serve(): Promise<never> {
    const held = this.#holding.some;
    held.clear();
    await this.#pull(held);
    // An empty file must say that it is a standby's, or it would pass for that of an empty queue.
    let isMarked = false;
    const needsMark = (): boolean => !isMarked && this.member.replica.hasFile && this.#isDropped() && this.#hasHadJobs;
    for (;;) {
      while (!this.hasCopy && this.duty !== "hold") {
        await this.until(() => this.duty === "hold" || this.isGreeted || needsMark());
        if (needsMark()) isMarked = await this.#clear();
        else if (this.isGreeted) await this.call("list", {}, this.#compareClocks);
      }
      this.hasCopy = true;
      await this.#stream(held);
      this.reset();
      this.#holding.setBelow(0);
      isMarked = await this.#clear();
      this.hasCopy = false;
      this.term.changed();
    }
  }

  get #hasHadJobs(): boolean {
    const { isBlank, isCleared } = this.term.copy.store;
    return !isBlank || isCleared;
  }

  /**
   * Makes the replica a standby. If it returns alone, the mark in its file makes it warn of jobs that it has left to
   * others. That would be false before the queue's first job, so until then a horizon removes the mark.
   *
   * @returns whether the mark stays
   */
  async #clear(): Promise<boolean> {
    const isMarked = this.#hasHadJobs;
    await this.#append(isMarked ? [{ type: "clear" }] : [{ type: "clear" }, { type: "horizon", at: -1 }]);
    return isMarked;
  }

  async #pull(held: Set<StoredJob>): Promise<void> {
    const { copy, group } = this.term;
    const merge: Merge = { held, wanted: new Queue(), horizon: -1, staleJobs: 0 };
    this.hasCopy = await this.#read("open", [], (page) => {
      for (const record of page) this.#compare(record, merge);
    });
    await this.#fetch(merge);
    await this.until(() => true);
    for (const job of copy.store.jobs())
      if (job.record.addedAt <= merge.horizon && !held.has(job)) this.#quarantine(job, merge);
    if (this.hasCopy || merge.horizon > copy.store.horizon) this.term.write({ type: "horizon", at: merge.horizon });
    if (merge.staleJobs > 0) {
      const message = `${merge.staleJobs} jobs of the queue ${JSON.stringify(group.queue)} came from an outdated replica and may already have run, so they are set aside as doubtful. List them with hearsay queue failed --doubtful, and retry or remove them`;
      group.hooks.emit({ type: "storage", path: "", message });
    }
    this.broughtCopy ||= this.hasCopy;
    this.#hasJoinedBacklog ??= copy.store.size > 0;
    this.markReconciled();
  }

  /**
   * Gets the jobs that the leader lacks. Several replicas usually have the same ones, so they take turns, and each job
   * is sent once. One that waits is told of the progress, so that it knows what a timeout would lose.
   */
  async #fetch(merge: Merge): Promise<void> {
    const { copy, group } = this.term;
    const { store } = copy;
    const { wanted } = merge;
    for (let first = wanted.first; first !== undefined; first = wanted.first) {
      const lacking = first;
      if (store.knows(lacking)) this.#compare(wanted.shift()!, merge);
      else if (this.#log.hasEarlierSource(this)) {
        await this.call("fetch", { lacksFrom: keyOf(lacking) });
        await this.until(() => store.knows(lacking) || !this.#log.hasEarlierSource(this));
      } else {
        const keys: Summary[] = [];
        for (const summary of takePage(wanted, group.pageBytes)) {
          if (store.knows(summary)) this.#compare(summary, merge);
          else if (summary.type !== "attribute")
            keys.push({ type: "key", producer: summary.producer, seq: summary.seq });
        }
        await this.#read("fetch", keys, (page) => this.#restore(page, merge));
      }
    }
  }

  /** Reads all pages of a reply. @returns whether the replica has a copy */
  async #read(op: "open" | "fetch", keys: Summary[], take: (page: readonly QueueRecord[]) => void): Promise<boolean> {
    const { copy } = this.term;
    for (let isFirst = true; ; isFirst = false) {
      const lacking = keys.find((key) => !copy.store.knows(key));
      const reply = await this.call(
        isFirst ? op : "list",
        { records: isFirst ? keys : [], lacksFrom: lacking && keyOf(lacking) },
        (reply) => {
          const { now, records = [] } = reply;
          this.#compareClocks(reply);
          if (now !== undefined && copy.store.isBlank) copy.setClock(now);
          take(records);
        },
      );
      if (!reply.hasMore) return reply.now !== undefined;
    }
  }

  #compare(record: QueueRecord, merge: Merge): void {
    const { store } = this.term.copy;
    if (record.type === "horizon") merge.horizon = record.at;
    else if (record.type === "event") this.#mergeEvent(record);
    else if (record.type !== "key" && record.type !== "state" && record.type !== "attribute") this.term.write(record);
    else if (!store.knows(record)) merge.wanted.push(record);
    else {
      const job = store.get(record);
      if (job === undefined) return;
      merge.held.add(job);
      if (record.type === "state") mergeState(job, record, this.term.copy, (state) => this.term.write(state));
      else if (record.type === "attribute") this.term.write(record);
      const own = equalRecordOf(job, record);
      if (own !== undefined) this.#shared.add(own);
    }
  }

  /** Listeners may have passed the ID of an event that another leader has logged meanwhile. So that one is repeated. */
  #mergeEvent(event: EventRecord): void {
    const { events } = this.term.copy.store;
    const { lastId } = events;
    if (this.term.write(event) && event.id < lastId) this.term.write({ ...event, id: lastId + 1, previousId: lastId });
    this.#shared.add(events.get(event.id) ?? event);
  }

  #restore(page: readonly QueueRecord[], merge: Merge): void {
    const { store } = this.term.copy;
    const stale: StoredJob[] = [];
    for (const record of page) {
      if (record.type === "state" || record.type === "attribute") this.#compare(record, merge);
      if (record.type !== "job") continue;
      if (this.term.write(record) && record.addedAt <= store.horizon) stale.push(store.get(record)!);
      const job = store.get(record);
      if (job !== undefined) merge.held.add(job);
    }
    for (const job of stale) this.#quarantine(job, merge);
  }

  /** Its completion record may have expired. Running it and dropping it would both be guesses. */
  #quarantine(job: StoredJob, merge: Merge): void {
    if (stateOf(job) !== "doubtful" && stateOf(job) !== "completed") merge.staleJobs++;
    this.term.write(quarantined(job, this.term.copy.now));
  }

  /** Keeps the replica up to date until its copy is no longer needed. */
  async #stream(held: Set<StoredJob>): Promise<void> {
    const { copy, group } = this.term;
    const backlog = new Queue<QueueRecord>();
    this.#backlog = backlog;
    let { position } = this.#log;
    const snapshot = sourceOf(this.#snapshot(held));
    const { arrivals } = copy.store;
    while (snapshot.first !== undefined) {
      await this.#yieldToHeir();
      if (this.#isDropped()) return;
      const page = takeBulkPage(snapshot, group.pageBytes);
      this.#pageSentAt = group.schedule.now;
      await this.#append(page);
      for (const record of page) {
        const job = record.type === "job" ? copy.store.get(record) : undefined;
        if (job !== undefined) held.add(job);
      }
    }
    this.#holding.setBelow(arrivals);
    this.catchUpTo = this.#log.position;
    while (this.#backlog === backlog) {
      this.position = position;
      this.term.changed();
      await this.until(() => this.#flushTo > position || this.isGreeted || this.#isDropped());
      if (this.#isDropped()) return;
      const page = takePage(backlog, group.pageBytes);
      for (const record of page) this.#backlogBytes -= recordBytes(record);
      position += page.length;
      const sentBelow = backlog.size === 0 ? copy.store.arrivals : undefined;
      await this.#append(page, position);
      this.#holding.setBelow(sentBelow ?? this.#orderAfter(page));
    }
    throw new SessionEnded();
  }

  /**
   * The follower of an emptied leader would pass for a copy, and silence the warning that jobs are missing. So it gets
   * the mark instead of a horizon. The mark can't come first, because that means that the replica is a standby.
   */
  #snapshot(held: ReadonlySet<StoredJob>): Iterable<QueueRecord> {
    const { store } = this.term.copy;
    const records = store.snapshot((job) => recordsOf(job).slice(held.has(job) ? 1 : 0), true);
    if (!store.isCleared) return store.isExtended ? without(this.#shared, records) : records;
    return [store.pause, { type: "clear" }, ...[...records].filter(({ type }) => type !== "horizon")];
  }

  /** The order of arrival that follows the jobs of a page of changes. */
  #orderAfter(page: readonly QueueRecord[]): number {
    const { store } = this.term.copy;
    const last = page.findLast((record): record is JobRecord => record.type === "job" && !!store.get(record));
    return last === undefined ? this.#holding.below : store.get(last)!.order + 1;
  }

  /** A timeout spares one whole copy, but not two halves. So a leader that leaves fills the next leader first. */
  async #yieldToHeir(): Promise<void> {
    const { group, replica, changes } = this.term;
    const heirOf = (): ReplicaLink | undefined =>
      replica.state === "leaving" ? this.#log.linkTo(group.replicas[1]?.name ?? "") : undefined;
    for (let heir = heirOf(); heir !== undefined && heir !== this && !heir.isSynced; heir = heirOf()) {
      const [awaited, pageSentAt] = [heir, heir.#pageSentAt];
      const leftMs = pageSentAt + heirStallMs - group.schedule.now;
      if (leftMs <= 0) return;
      await changes.until(() => awaited.isSynced || awaited.#pageSentAt !== pageSentAt, leftMs);
    }
  }

  #isDropped(): boolean {
    return this.duty === "drop";
  }

  /** Sending a record that the replica can't take would break the connection. So it is no copy until that one is gone. */
  async #waitOut(reason: string, isGone: () => boolean): Promise<never> {
    const { group } = this.term;
    this.reset();
    this.unfitError = reason;
    const message = `the queue ${JSON.stringify(group.queue)} cannot be replicated, because ${this.unfitError}`;
    group.hooks.emit({ type: "storage", path: "", message });
    this.term.changed();
    await this.until(isGone);
    this.unfitError = undefined;
    throw new SessionEnded();
  }

  async #append(page: readonly QueueRecord[], position?: number): Promise<void> {
    const { store } = this.term.copy;
    const { member } = this;
    if (store.isExtended && isOutdated(member)) await this.#waitOut(whyOutdated(member), () => false);
    // A replica needs no events to be a copy.
    const records = page.filter((record) => record.type !== "event" || (!isOutdated(member) && fits(record, member)));
    for (const record of records)
      if (!fits(record, member)) await this.#waitOut(whyTooLarge(record, member), () => !store.holds(record));
    this.fileError = (await this.call("append", { records, position }, this.#compareClocks)).reason;
    this.#holding.isOnDisk = this.member.replica.hasFile && this.fileError === undefined;
  }

  readonly #compareClocks = ({ now, claimedNow = now }: Reply): void => {
    if (claimedNow !== undefined && this.term.copy.clock.confirm(claimedNow)) this.term.merged();
  };
}
