/**
 * The replicated state of a queue. It changes only by applying records, and replaying a series of records is harmless.
 */

import type { Writable } from "../../../protocol/core/writable.ts";
import { noVoters, overruled, type VoterList } from "../consensus/voter-list.ts";
import { Attributes } from "./attributes.ts";
import { CallResults } from "./call-results.ts";
import { databaseLabel, Entries, erasedLabel } from "./entries.ts";
import { EventLog } from "./event-log.ts";
import { addTo, type Footprint, footprintOf, footprintOfText, noFootprint, type Tier, tierOf } from "./footprint.ts";
import type { History } from "./history.ts";
import { JobIndex, type StoredJob } from "./job-index.ts";
import { KeyTable } from "./key-table.ts";
import { RangeSet } from "./range-set.ts";
import {
  type AttributeRecord,
  type DoneRecord,
  type Founding,
  type JobKey,
  type JobRecord,
  keyOf,
  type PauseRecord,
  type QueueRecord,
  type RemovalRecord,
  recordOverheadBytes,
  type StateRecord,
  type VoteRecord,
} from "./records.ts";

/** The completion records of a producer without stored jobs are kept this long, and for this many producers. */
export const completionsMaxAgeMs = 86_400_000;
const idleProducersMax = 10_000;
/** Upper bound for an encoded completion record. */
const rangeBytes = 25;
/** What a completion record and a producer take of the heap. */
const rangeHeapBytes = 64;
const producerHeapBytes = 640;
/** What a producer without stored jobs takes of the heap, with its first completion record. */
export const idleProducerHeapBytes = 320;
/** All producers without stored jobs share this map, which stays empty. */
const noJobs = new Map<number, StoredJob>();
const indexedPerStep = 2_048;
/** The list of the jobs that {@link Store.finishLoad} has yet to index. */
const unindexed = new Set<StoredJob>();
const neverForgotten = -1;
const neverPaused: PauseRecord = { type: "pause", version: 0, isPaused: false };

interface ProducerJobs {
  readonly name: string;
  jobs: Map<number, StoredJob>;
  readonly done: RangeSet;
  doneAt: number;
}

/** The records that say what has become of a job since it was added. */
export function changesOf({ state, attributes, removal }: StoredJob): QueueRecord[] {
  const records: QueueRecord[] = state === undefined ? [] : [state];
  const all = attributes === undefined ? records : records.concat(attributes.records());
  if (removal !== undefined) all.push(removal);
  return all;
}

/** The records that restore a job. */
export function recordsOf(job: StoredJob): QueueRecord[] {
  return [job.record, ...changesOf(job)];
}

/**
 * Upper bound for the bytes of a job's content. It is computed twice for every finished job, so it assumes three bytes
 * for each character instead of counting them.
 */
export function largePartsOf({ record, state, attributes }: StoredJob): number {
  const { payload, settings, dedupeKey, key = "" } = record;
  return (
    payload.length +
    3 * (settings.length + dedupeKey.length + key.length + (state?.detail.length ?? 0)) +
    (attributes?.bytes ?? 0)
  );
}

function emptyTiers(): Record<Tier, Footprint> {
  return { pinned: noFootprint(), failed: noFootprint(), completed: noFootprint() };
}

/** The jobs, entries and history of one replica, with the sums that its limits need. */
export class Store {
  readonly #writable: Writable<Store> = this;
  readonly index: JobIndex = new JobIndex();
  /** The number of jobs, without the removed ones. */
  readonly size: number = 0;
  /** The jobs that have a removal record, but no completion record yet. Only replication knows of them. */
  readonly removed = new Set<StoredJob>();
  readonly entries = new Entries();
  readonly keys: KeyTable = new KeyTable();
  readonly events = new EventLog();
  readonly calls: CallResults = new CallResults();
  readonly pause: PauseRecord = neverPaused;
  readonly history: History = [];
  readonly vote: VoteRecord = { type: "vote", term: 0, leader: "", copyId: "" };
  readonly voters: VoterList = noVoters;
  /** The foundings whose jobs this copy contains. Empty if they are unknown. */
  readonly foundings: readonly Founding[] = [];
  /** The number of the queue's replicas, according to the last leader. See `replica-count.ts`. */
  readonly replicaCount: number = 0;
  /**
   * The time up to which completion records may have been dropped. An unknown job that was added up to this time may
   * have been completed and forgotten.
   */
  readonly horizon: number = neverForgotten;
  /** Whether the store was emptied because other replicas had the jobs, and has had no copy since. */
  readonly isCleared: boolean = false;
  /** The `order` that the next job to arrive at this replica gets. */
  readonly arrivals: number = 0;
  /** When the latest of the jobs that came from a file was added. */
  readonly loadedUntil: number = Number.NEGATIVE_INFINITY;
  readonly #producers = new Map<string, ProducerJobs>();
  /** Producers without stored jobs, least recently active first. */
  readonly #idle = new Set<ProducerJobs>();
  #ranges = 0;
  #tiers = emptyTiers();
  #removedBytes = 0;
  #turns = 0;
  #isLoading = false;

  /** What counts toward `maxBytes`. */
  get bytes(): number {
    const { pinned, failed, completed } = this.#tiers;
    return pinned.bytes + failed.bytes + completed.bytes + this.entries.bytes + this.keys.index.bytes;
  }

  /** What the jobs of a tier take, in a new object. Entries, keys and completion records count as pinned. */
  footprint(tier: Tier): Footprint {
    if (tier !== "pinned") return { ...this.#tiers[tier] };
    const { bytes, tombstoneBytes } = this.entries;
    const rest = footprintOfText(bytes, 0);
    const idle = this.#idle.size;
    rest.bytes += this.keys.index.bytes;
    rest.heapBytes += this.keys.index.bytes;
    rest.heapBytes += 2 * tombstoneBytes + rangeHeapBytes * (this.#ranges - idle);
    rest.heapBytes += producerHeapBytes * (this.#producers.size - idle) + idleProducerHeapBytes * idle;
    return addTo(rest, this.#tiers.pinned);
  }

  /** The number of producers of which only completion records are left. */
  get idleProducers(): number {
    return this.#idle.size;
  }

  /**
   * The time of the last completion of the idle producer that will be forgotten next. Infinity if all producers have
   * jobs.
   */
  get idleSince(): number {
    return this.#idle.values().next().value?.doneAt ?? Number.POSITIVE_INFINITY;
  }

  /** Whether there is a job or a key. */
  get hasData(): boolean {
    return this.size + this.keys.index.size > 0;
  }

  /** The number of jobs and keys that must not be lost. Completed jobs don't count, because they are only history. */
  get uncompleted(): number {
    return this.size - this.index.completed.size + this.keys.index.size;
  }

  /**
   * Whether the store says nothing about the queue's past: it was emptied, or knows of no job, not even a completed
   * one, and of no write to a key.
   */
  get isBlank(): boolean {
    return this.isCleared || (this.#producers.size === 0 && this.keys.version === 0);
  }

  /** Whether the queue has no job, key, setting or schedule. Its database's label matters only while it is open or has those. */
  get isEmpty(): boolean {
    if (this.hasData || this.pause.isPaused) return false;
    if (this.entries.values("label").some(([name]) => name !== databaseLabel)) return false;
    return (["setting", "schedule"] as const).every((kind) => this.entries.values(kind).length === 0);
  }

  /** Whether the queue was obliterated, and is still empty. */
  get isErased(): boolean {
    return this.entries.record("label", erasedLabel) !== undefined && this.isEmpty;
  }

  /** Roughly the encoded size of a snapshot, and never less than half of it. */
  get snapshotBytes(): number {
    return (
      this.bytes +
      this.entries.tombstoneBytes +
      this.keys.stagedBytes +
      this.calls.bytes +
      this.#removedBytes +
      recordOverheadBytes * (this.size + this.removed.size + this.#producers.size / 2) +
      rangeBytes * this.#ranges
    );
  }

  /** The latest term whose log the store contains. 0 if it has no history. */
  get term(): number {
    return this.history.at(-1)?.term ?? 0;
  }

  get(key: JobKey): StoredJob | undefined {
    const job = this.getEvenRemoved(key);
    return job?.list === undefined ? undefined : job;
  }

  getEvenRemoved({ producer, seq }: JobKey): StoredJob | undefined {
    return this.#producers.get(producer)?.jobs.get(seq);
  }

  /**
   * The job that has this ID, or else this key. A key can be any string, even the ID of another job.
   *
   * @param by - says which of the two the name is
   */
  find(name: string, by?: "id" | "key"): StoredJob | undefined {
    return (
      (by === "key" ? undefined : this.get(keyOf(name))) ?? (by === "id" ? undefined : this.index.byKey.first(name))
    );
  }

  /** Whether this entry or version of a key, or the job of this record, is still stored. */
  holds(record: QueueRecord): boolean {
    if (record.type === "value" || record.type === "stagedValue")
      return this.keys.index.get(record.key)?.version === record.version;
    return record.type === "entry" ? this.entries.holds(record) : "seq" in record && !!this.getEvenRemoved(record);
  }

  /** Whether the job is stored, or has a completion record. */
  knows({ producer, seq }: JobKey): boolean {
    const known = this.#producers.get(producer);
    return known !== undefined && (known.jobs.has(seq) || known.done.has(seq));
  }

  /** The jobs that are stored now. */
  jobs(): StoredJob[] {
    return this.jobsWhere(({ list }) => list !== undefined);
  }

  jobsEvenRemoved(): StoredJob[] {
    return this.jobsWhere(() => true);
  }

  /** The jobs that pass a test, which also gets the removed ones. */
  jobsWhere(passes: (job: StoredJob) => boolean): StoredJob[] {
    const found: StoredJob[] = [];
    this.visitJobs((job) => passes(job) && found.push(job));
    return found;
  }

  /** Calls a function for each job, even a removed one. It must not change the store. */
  visitJobs(visit: (job: StoredJob) => void): void {
    // This uses `forEach`, because a `for...of` loop that runs only once starts unoptimized, and would allocate an
    // iterator result for each job.
    for (const { jobs } of this.#producers.values()) jobs.forEach(visit);
  }

  /** @returns false if the record is outdated */
  apply(record: QueueRecord): boolean {
    switch (record.type) {
      case "value":
      case "storedValue":
      case "stagedValue":
      case "keys": {
        const isApplied = this.keys.apply(record);
        if (this.keys.version > 0) this.#writable.isCleared = false;
        return isApplied;
      }
      case "event":
        return this.events.apply(record);
      case "calls":
        return this.calls.apply(record);
      case "removal":
        return this.#remove(record);
      case "reset":
        return this.#reset(record);
      case "resetValues":
        this.#writable.pause = neverPaused;
        this.#writable.calls = new CallResults();
        this.entries.clear();
        return true;
      case "history":
        if (record.spans.length + this.history.length === 0) return false;
        this.#writable.history = record.spans;
        return true;
      case "mark":
        return this.#mark(record);
      case "replicaCount":
        this.#writable.replicaCount = record.count;
        return true;
      case "vote":
        // Release 0.7 has written this vote, and has ignored the voters. The list then no longer says which copies
        // have the confirmed changes, so it is emptied.
        if (record.copyId === undefined && record.term > this.voters.term)
          this.#writable.voters = overruled(this.voters, record.term, { voters: [] });
        this.#writable.vote = record;
        return true;
      case "voters":
        this.#writable.voters = record.list;
        return true;
      case "foundings":
        if (JSON.stringify(record.list) === JSON.stringify(this.foundings)) return false;
        this.#writable.foundings = record.list;
        return true;
      case "attribute":
        return this.#annotate(record);
      case "entry":
        return this.entries.apply(record);
      case "job":
        return this.#add(record);
      case "state":
        return this.#update(record);
      case "done":
        return this.#finish(record);
      case "forget":
        return this.#forget(record.producer);
      case "pause":
        if ((record.version - this.pause.version || Number(record.isPaused) - Number(this.pause.isPaused)) <= 0)
          return false;
        this.#writable.pause = record;
        return true;
      case "horizon":
        // Every snapshot ends with a horizon, so from here on a cleared store is a copy again.
        if (record.at <= this.horizon && !this.isCleared) return false;
        this.#writable.horizon = Math.max(this.horizon, record.at);
        this.#writable.isCleared = false;
        return true;
      case "clear":
        this.#clear();
        return true;
      default:
        return false;
    }
  }

  /**
   * Prepares an empty store for the records of a file. A file has several states for most jobs, so the jobs are indexed
   * only at the end. Nothing may read the store until {@link finishLoad} is over.
   */
  beginLoad(): void {
    this.#isLoading = true;
  }

  /** Indexes the loaded jobs, and pauses after each step. */
  *finishLoad(): Iterable<void> {
    this.#isLoading = false;
    this.#writable.size = 0;
    this.keys.dropTransfer();
    for (const { jobs } of this.#producers.values())
      for (const job of jobs.values()) {
        if (job.list === undefined) continue;
        this.#enter(job);
        if (job.record.addedAt > this.loadedUntil) this.#writable.loadedUntil = job.record.addedAt;
        if (this.size % indexedPerStep === 0) yield;
      }
  }

  /**
   * Records that jobs may be missing from this copy. It then no longer assumes that an unknown job was completed and
   * forgotten, and it supersedes no other copy.
   */
  markIncomplete(): void {
    this.#writable.horizon = neverForgotten;
    this.#writable.history = [];
    this.keys.markIncomplete();
  }

  /**
   * Resets the age of an emptied replica's completion records when a leader takes them over. If they expired before the
   * replicas with the jobs have returned, the horizon would advance and make those jobs doubtful.
   */
  renewIfCleared(now: number): void {
    if (this.isCleared) for (const producer of this.#idle) producer.doneAt = Math.max(producer.doneAt, now);
  }

  /** The pause, the entries, the results of commands, the floor of versions, and the replicas and foundings. */
  values(): QueueRecord[] {
    return [
      this.pause,
      ...this.entries.records(),
      ...this.calls.records(),
      ...this.keys.floorRecords(),
      { type: "replicaCount", count: this.replicaCount },
      { type: "voters", list: this.voters },
      { type: "foundings", list: this.foundings },
    ];
  }

  /** The completion records, read lazily. */
  completions(): Iterable<QueueRecord> {
    const producers = new Set([...this.#idle, ...this.#producers.values()]);
    function* records(): Iterable<QueueRecord> {
      for (const { name, done, doneAt } of producers) {
        const { bounds } = done;
        for (let i = 0; i < bounds.length; i += 2)
          yield { type: "done", producer: name, seq: bounds[i]!, last: bounds[i + 1]!, at: doneAt };
      }
    }
    return records();
  }

  /**
   * The jobs and values, read lazily, without the keys. The caller must append to the snapshot all records that are
   * applied after this call.
   *
   * @param withEvents - whether the snapshot is for another replica. Files have no events
   */
  snapshot(describe: (job: StoredJob) => QueueRecord[] = recordsOf, withEvents = false): Iterable<QueueRecord> {
    const parts = [this.completions(), this.values(), withEvents ? [...this.events.after(0)] : []];
    const { horizon, arrivals } = this;
    const producers = [...this.#producers.values()];
    function* records(): Iterable<QueueRecord> {
      for (const part of parts) yield* part;
      // Copying all jobs into a list would block the event loop, so this iterates over the live maps. A map's iterator
      // skips deleted jobs, and visits newly added jobs last.
      for (const { jobs } of producers)
        for (const job of jobs.values()) {
          if (job.order >= arrivals) break;
          yield* describe(job);
        }
      // The horizon comes last, because it is true only for a replica that has all jobs.
      yield { type: "horizon", at: horizon };
    }
    return records();
  }

  /**
   * The records that drop expired completion records. Apply each before reading the next.
   *
   * @param early - while there are more than `kept` producers without jobs, they expire at this lower age
   */
  *expirations(now: number, early?: { readonly kept: number; readonly ageMs: number }): Iterable<QueueRecord> {
    for (const { name, doneAt } of this.#idle) {
      const ageMs = early !== undefined && this.#idle.size > early.kept ? early.ageMs : completionsMaxAgeMs;
      if (this.#idle.size <= idleProducersMax && now - doneAt < ageMs) return;
      yield { type: "horizon", at: doneAt };
      yield { type: "forget", producer: name };
    }
  }

  #add(record: JobRecord): boolean {
    if (this.knows(record)) return false;
    this.#writable.isCleared = false;
    const producer = this.#producerOf(record.producer);
    const job: StoredJob = {
      record,
      state: undefined,
      attributes: undefined,
      order: this.#writable.arrivals++,
      turn: ++this.#turns,
      removal: undefined,
      revision: 0,
      list: undefined,
    };
    if (producer.jobs === noJobs) {
      this.#idle.delete(producer);
      producer.jobs = new Map();
    }
    producer.jobs.set(record.seq, job);
    this.#enter(job);
    return true;
  }

  /** An equal version is applied, so that the leader's state wins a tie at its followers. */
  #update(state: StateRecord): boolean {
    const job = this.get(state);
    if (job === undefined || state.version < (job.state?.version ?? 0)) return false;
    this.#withdraw(job);
    const placement = state.extension?.placement ?? "kept";
    if (placement !== "kept" && state.version !== job.state?.version)
      job.turn = ++this.#turns * (placement === "first" ? -1 : 1);
    job.state = state;
    this.#enter(job);
    return true;
  }

  #annotate(attribute: AttributeRecord): boolean {
    const job = this.get(attribute);
    if (job === undefined) return false;
    this.#count(job, -1);
    job.attributes ??= new Attributes();
    const isNew = job.attributes.apply(attribute);
    this.#count(job, 1);
    job.revision++;
    return isNew;
  }

  #remove(removal: RemovalRecord): boolean {
    const job = this.get(removal);
    if (job === undefined) return false;
    this.#withdraw(job);
    job.removal = removal;
    this.removed.add(job);
    this.#removedBytes += largePartsOf(job);
    return true;
  }

  /** Takes a job out of the index, or out of the removed ones. */
  #release(job: StoredJob): void {
    if (job.removal === undefined) this.#withdraw(job);
    else if (this.removed.delete(job)) this.#removedBytes -= largePartsOf(job);
    job.removal = undefined;
  }

  #reset(key: JobKey): boolean {
    const job = this.getEvenRemoved(key);
    if (job === undefined) return false;
    this.#release(job);
    job.state = job.attributes = undefined;
    job.turn = Math.abs(job.turn);
    this.#enter(job);
    return true;
  }

  #mark({ term, position, confirmed }: Extract<QueueRecord, { type: "mark" }>): boolean {
    const last = this.history.at(-1);
    if (last?.term !== term || position < last.position || (position === last.position && confirmed <= last.confirmed))
      return false;
    this.#writable.history = this.history.with(-1, {
      ...last,
      position,
      confirmed: Math.max(confirmed, last.confirmed),
    });
    return true;
  }

  #finish({ producer: name, seq: first, last, at }: DoneRecord): boolean {
    const producer = this.#producerOf(name);
    const { jobs, done } = producer;
    if (done.has(first, last)) return false;
    this.#ranges += done.add(first, last);
    producer.doneAt = Math.max(producer.doneAt, at);
    if (last - first < jobs.size) for (let seq = first; seq <= last; seq++) this.#delete(producer, seq);
    else for (const seq of jobs.keys()) if (first <= seq && seq <= last) this.#delete(producer, seq);
    if (jobs.size > 0) return true;
    producer.jobs = noJobs;
    this.#idle.add(producer);
    return true;
  }

  #delete({ jobs }: ProducerJobs, seq: number): void {
    const job = jobs.get(seq);
    if (jobs.delete(seq)) this.#release(job!);
  }

  #forget(name: string): boolean {
    const producer = this.#producers.get(name);
    if (producer === undefined || !this.#idle.delete(producer)) return false;
    this.#ranges -= producer.done.size;
    return this.#producers.delete(name);
  }

  /**
   * Drops the jobs and keys. The completion records stay, because an outdated file with those jobs may return together with this
   * one.
   */
  #clear(): void {
    for (const producer of this.#producers.values()) {
      for (const job of producer.jobs.values()) job.list = undefined;
      producer.jobs.clear();
      producer.jobs = noJobs;
      if (producer.done.size > 0) this.#idle.add(producer);
      else this.#producers.delete(producer.name);
    }
    this.#writable.isCleared = true;
    this.#writable.index = new JobIndex();
    this.#writable.size = 0;
    this.#tiers = emptyTiers();
    this.removed.clear();
    this.#removedBytes = 0;
    this.events.trim(0);
    this.keys.clear();
    this.markIncomplete();
  }

  #enter(job: StoredJob): void {
    this.#writable.size++;
    job.revision++;
    this.#count(job, 1);
    if (this.#isLoading) job.list = unindexed;
    else this.index.add(job);
  }

  #withdraw(job: StoredJob): void {
    this.#writable.size--;
    job.revision++;
    this.#count(job, -1);
    if (this.#isLoading) job.list = undefined;
    else this.index.remove(job);
  }

  #count(job: StoredJob, sign: 1 | -1): void {
    if (!this.#isLoading) addTo(this.#tiers[tierOf(job)], footprintOf(job), sign);
  }

  #producerOf(name: string): ProducerJobs {
    if (!this.#producers.has(name)) this.#producers.set(name, { name, jobs: noJobs, done: new RangeSet(), doneAt: 0 });
    return this.#producers.get(name)!;
  }
}
