/**
 * Applies a leader's decisions about jobs, together with what each entails: events, and the release of a `dedupeKey`.
 *
 * Outside of a call, a crash can cut the log between any two records. So an event is written before its change, which may repeat the event
 * but never loses it.
 */

import { broken } from "../../../protocol/core/invariant.ts";
import type { DedupeWindow, EntryKind } from "../model/entries.ts";
import type { EventHead } from "../model/event-log.ts";
import { priorityOf, type StoredJob, waitsForClaim } from "../model/job-index.ts";
import type { JobSettings } from "../model/records.ts";
import {
  idOf,
  isFinished,
  isMarkedOverdue,
  isOfBullmq,
  type JobRecord,
  type StateRecord,
  settingsOf,
} from "../model/records.ts";
import { amended, done, extensionOf, keptDelayed, next, removal, requeued, versionOf } from "../model/transitions.ts";
import { versionAfter } from "../model/versions.ts";
import type { Term } from "../replication/term.ts";
import type { JobListState } from "../types.ts";
import type { EventSource } from "./event-source.ts";

/**
 * A smaller change of the skew is ignored. Two clocks are never read at the same instant, and equal times must stay
 * equal when they are converted.
 */
const skewJitterMs = 20;
/** The maximum number of overdue jobs that are moved to the waiting state each time a worker asks for a job. */
const askedMax = 1_000;

/** The parts of a leader that react to changes. */
export interface JobObserver {
  /** A job is about to be removed, so its handler should stop. */
  onRemove(job: JobRecord): void;
  /** A job with a key has started, finished or been removed. */
  onKeyedJobTaken(job: JobRecord): void;
}

/** The outcome of a job, as the writer needs it. */
export interface Ending {
  readonly type: "completed" | "failed";
  /** Undefined if the job is not retained. */
  readonly state: StateRecord | undefined;
  /** The result or the error, for the event. */
  readonly data: string;
  readonly attempts?: number | undefined;
  /** Why the result of a completed job could not be stored. */
  readonly lostResult?: string | undefined;
}

/** Writes the records for each change of a job, in one leader's term. */
export class JobWriter {
  readonly term: Term;
  readonly events: EventSource;
  readonly #observer: JobObserver;
  #skewMs = 0;

  constructor(term: Term, events: EventSource, observer: JobObserver) {
    this.term = term;
    this.events = events;
    this.#observer = observer;
  }

  /** How far the queue's clock is ahead of this machine's. */
  get skewMs(): number {
    const skewMs = Math.round(this.term.copy.now - this.term.group.schedule.clockMs());
    if (Math.abs(skewMs - this.#skewMs) > skewJitterMs) this.#skewMs = skewMs;
    return this.#skewMs;
  }

  /**
   * The version of a job's next state. Until the leader is elected, its copy still has an earlier term, so that what
   * the leader decides alone never outranks an elected leader.
   */
  nextVersionOf(job: StoredJob): number {
    return versionAfter(versionOf(job), this.term.copy.store.term);
  }

  /** Writes the state that a transition has made, in this leader's term. @returns false if the term has ended */
  change(state: StateRecord): boolean {
    const version = versionAfter(state.version - 1, this.term.copy.store.term);
    // The record is changed in place. It is new, and copying it would slow every start.
    return this.term.write(Object.assign(state, { version }));
  }

  /** Stores a new job, or resets a job that was set aside as doubtful. */
  add(record: JobRecord, { isFirst, label, dueAt }: JobSettings, hasEvents = true): void {
    // BullMQ counts a delay from the job's timestamp, so it may have passed already.
    const isOverdue = dueAt !== undefined && record.dueAt === record.addedAt && isOfBullmq(record);
    if (hasEvents && this.events.isOn) {
      this.events.emit({ type: "added", label }, record);
      this.events.emit(this.#headOfWait(record.dueAt, record.addedAt, undefined, isOverdue), record);
    }
    this.#store(record);
    this.term.totals.added++;
    // These states are part of adding the job, so they get the lowest version, and not one of this term.
    if (isOverdue) this.term.write(keptDelayed(amended(this.term.copy.store.get(record)!, {})));
    else if (isFirst && record.dueAt === record.addedAt)
      this.term.write(amended(this.term.copy.store.get(record)!, { placement: "first" }));
  }

  /** Stores a job that waits for the holder of its `dedupeKey`, in place of any that waited before. */
  park(record: JobRecord): void {
    const { store } = this.term.copy;
    const earlier = store.index.parkedByDedupeKey.all(record.dedupeKey);
    this.#store(record);
    this.change(next(store.get(record)!, "park", {}, {}));
    this.term.totals.added++;
    for (const job of earlier) this.discard(job);
  }

  /** Releases the jobs that are parked behind these keys, unless the job that they wait for is still unfinished. */
  unpark(dedupeKeys: readonly string[]): void {
    const { store } = this.term.copy;
    const free = new Set(dedupeKeys.filter((key) => store.index.byDedupeKey.first(key) === undefined));
    if (free.size === 0) return;
    // An application may have freed the key of a running job, and the parked job must still wait for that job. No index
    // finds such jobs, so one scan of all jobs serves all keys.
    store.visitJobs((job) => {
      if (job.record.dedupeKey === "" || job.list === undefined || isFinished(job.state)) return;
      if (extensionOf(job).claims > 0) free.delete(job.record.dedupeKey);
    });
    for (const key of free) {
      const job = this.#announceFollower(key, undefined);
      if (job !== undefined) this.#releaseFollower(job);
    }
  }

  start(job: StoredJob, state: StateRecord): void {
    if (!this.term.isReplicated) broken("only an elected leader with enough followers starts a job");
    if (this.events.isOn) this.events.emit({ type: "running", from: "waiting" }, job.record);
    this.change(state);
    if (job.record.key) this.#observer.onKeyedJobTaken(job.record);
  }

  /** Makes a job waiting or delayed. */
  requeue(job: StoredJob, state: StateRecord, now: number = this.term.copy.now): void {
    if (this.events.isOn) {
      const from = this.term.copy.store.index.listStateOf(job);
      this.events.emit(this.#headOfWait(state.at, now, from, isMarkedOverdue(state)), job.record);
    }
    this.reorder(job, state, now);
  }

  /** Like {@link requeue}, without an event. */
  reorder(job: StoredJob, state: StateRecord, now: number = this.term.copy.now): void {
    const { index } = this.term.copy.store;
    const wasDelayed = index.isDelayed(job);
    this.change(state);
    if (state.at > now) return;
    if (isMarkedOverdue(state) || (wasDelayed && waitsForClaim(job))) index.markOverdue(job);
    else index.markDue(job);
  }

  amend(job: StoredJob, change: Parameters<typeof amended>[1]): void {
    this.reorder(job, amended(job, change));
  }

  /** Makes the delayed jobs that are due wait for a worker. */
  promote(now: number): void {
    if (!this.term.isClockInDoubt) this.term.copy.store.index.promote(now, this.#emitDue);
  }

  /**
   * Makes overdue jobs waiting, because a worker asks for a job. As on Redis, they go behind the jobs that already
   * wait.
   */
  ask(now: number): void {
    const { overdue } = this.term.copy.store.index;
    this.promote(now);
    // A leader that is cut off may not know that a call has postponed these jobs.
    if (overdue.size === 0 || !this.term.isReplicated) return;
    for (const job of overdue.slice(0, askedMax)) this.requeue(job, requeued(job, now, 0), now);
  }

  finish(job: StoredJob, { type, state, data, attempts, lostResult }: Ending, now: number): void {
    const { term, events } = this;
    const { index } = term.copy.store;
    const { record } = job;
    // As on Redis, the events of a parked job come before the last event of the job that it has waited for.
    const follower = record.dedupeKey === "" ? undefined : this.#announceFollower(record.dedupeKey, job);
    if (events.isOn) events.emit({ type, from: index.listStateOf(job), attempts, lostResult }, record, data);
    if (state === undefined) this.#delete(record, now, true);
    else this.change(state);
    term.totals[type]++;
    if (follower !== undefined) this.#releaseFollower(follower);
    if (record.key) this.#observer.onKeyedJobTaken(record);
    if (events.isOn && index.waiting === 0 && index.running.size === 0) events.emit({ type: "drained" });
  }

  /** Deletes a job at an application's request. */
  remove(job: StoredJob): void {
    this.events.emit(
      { type: "removed", priority: priorityOf(job), from: this.term.copy.store.index.listStateOf(job) },
      job.record,
    );
    this.purge(job);
  }

  /** Like {@link remove}, without an event. */
  purge(job: StoredJob): void {
    const { store, now } = this.term.copy;
    const { record } = job;
    const { dedupeKey } = record;
    this.#observer.onRemove(record);
    if (dedupeKey !== "") {
      const hasWindow = store.entries.value<DedupeWindow>("dedupe", dedupeKey, now)?.id === idOf(record);
      if (hasWindow || store.index.byDedupeKey.first(dedupeKey) === job)
        for (const parked of store.index.parkedByDedupeKey.all(dedupeKey)) this.discard(parked);
      if (hasWindow) this.deleteEntry("dedupe", dedupeKey);
    }
    this.discard(job);
    if (record.key) this.#observer.onKeyedJobTaken(record);
  }

  /** Deletes a job on which nothing depends. */
  discard(job: StoredJob): void {
    this.#delete(job.record, this.term.copy.now, false);
  }

  /**
   * Sets an attribute. Its version follows the clock, so that the later call wins if both sides of a partition have
   * made one.
   */
  annotate(job: StoredJob, name: string, value: string): void {
    const { producer, seq } = job.record;
    const version = Math.max((job.attributes?.versionOf(name) ?? 0) + 1, this.term.copy.now);
    if (name === "progress" && value !== "") this.events.emit({ type: "progress" }, job.record, value);
    this.term.write({ type: "attribute", producer, seq, name, version, value });
  }

  setEntry(kind: EntryKind, name: string, value: unknown, expiresAt = 0): void {
    const { store, now } = this.term.copy;
    this.term.write(store.entries.change(kind, name, value, { now, term: store.term }, expiresAt));
  }

  /**
   * Deletes an entry. Its tombstone is needed only for as long as the value would have lasted, and so expires with it.
   */
  deleteEntry(kind: EntryKind, name: string): void {
    this.setEntry(kind, name, undefined, this.term.copy.store.entries.record(kind, name)?.expiresAt);
  }

  /**
   * Emits the events of the job that is parked behind a `dedupeKey`, unless a job other than `ending` holds that key.
   *
   * @returns the job, which the caller must release
   */
  #announceFollower(dedupeKey: string, ending: StoredJob | undefined): StoredJob | undefined {
    const { store, now } = this.term.copy;
    const job = store.index.parkedByDedupeKey.first(dedupeKey);
    if (job === undefined || job === ending) return undefined;
    if (store.index.byDedupeKey.all(dedupeKey).some((holder) => holder !== ending)) return undefined;
    this.events.emit({ type: "added", label: settingsOf(job.record).label }, job.record);
    this.events.emit(this.#headOfWait(now + extensionOf(job).delayMs, now, undefined), job.record);
    return job;
  }

  #releaseFollower(job: StoredJob): void {
    const { now } = this.term.copy;
    const { delayMs } = extensionOf(job);
    const placement = settingsOf(job.record).isFirst && delayMs === 0 ? "first" : "last";
    this.reorder(job, requeued(job, now, delayMs, { placement }));
  }

  readonly #emitDue = ({ record }: StoredJob): void => this.events.emit({ type: "waiting", from: "delayed" }, record);

  /** With `copies: 1`, whatever the leader writes is confirmed, so the completion record needs no removal before it. */
  #delete(record: JobRecord, now: number, isOutcome: boolean): void {
    this.term.write(this.term.isSolo ? done(record, now) : removal(record, now, isOutcome));
  }

  #store(record: JobRecord): void {
    if (!this.term.write(record)) this.term.write({ type: "reset", producer: record.producer, seq: record.seq });
  }

  #headOfWait(dueAt: number, now: number, from: JobListState | undefined, isOverdue = false): EventHead {
    if (dueAt <= now && !isOverdue) return { type: "waiting", from };
    return { type: "delayed", from, dueAt: Math.floor(this.term.group.schedule.clockMs()) + dueAt - now };
  }
}
