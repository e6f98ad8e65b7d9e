/**
 * Merges another replica's copy into the leader's, as its listing arrives.
 *
 * Jobs, completion records and events only accumulate, so they are written at once. Whatever a call can change is
 * collected, and decided in one group at the end. An interrupted merge therefore never leaves a call partly applied.
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import { keepersOf, type VoterList, wasHandedOver } from "../consensus/voter-list.ts";
import {
  areUnrelated,
  containsAll,
  type History,
  hasOutgrown,
  type Relation,
  relationOf,
  unionOf,
} from "../model/history.ts";
import type { StoredJob } from "../model/job-index.ts";
import { stateOf } from "../model/job-life-cycle.ts";
import { JobRevisions, type JobSet } from "../model/job-marks.ts";
import {
  type AttributeRecord,
  type EntryRecord,
  type EventRecord,
  type Founding,
  isFinished,
  type JobKey,
  type JobRecord,
  type QueueRecord,
  type RemovalRecord,
  scheduleOf,
  settingsOf,
} from "../model/records.ts";
import type { ScheduleEntry } from "../model/schedule-entry.ts";
import { doubted, quarantined, removal } from "../model/transitions.ts";
import type { Vote } from "../protocol/messages.ts";
import { reportDoubts } from "./doubt-report.ts";
import { hasPast, horizonFor, isStranger, type Origin, unitedFoundings } from "./foundings.ts";
import { KeyMerge } from "./key-merge.ts";
import { areSame, type JobSummary, lateJob, mergedJob, recordsOfSummary, summaryOf } from "./merge-job.ts";
import type { MergedLog, MergeTarget } from "./merge-target.ts";
import { Union } from "./union.ts";

/** A job in the listing. */
export interface ListedJob extends JobKey, JobSummary {
  readonly attributes: AttributeRecord[];
  removal: RemovalRecord | undefined;
}

/** Whether a record advances the same definition of a schedule further than the other does. */
function isFurtherRun(record: QueueRecord, other: QueueRecord | undefined): boolean {
  if (record.type !== "entry" || other?.type !== "entry" || !record.name.startsWith("schedule:")) return false;
  return record.at === other.at && record.step > other.step && record.value !== "" && other.value !== "";
}

/** Compares one replica's listing with the leader's copy, and writes the outcome to the log. */
export class Merge {
  /** The other copy's list. */
  readonly voters: VoterList;
  /** The jobs that the leader lacks and must fetch, in the order of the listing. */
  readonly wanted = new Queue<ListedJob>();
  /** The jobs on which the copies agree, each with the leader's revision at that time. */
  readonly agreed = new JobRevisions();
  /** The leader's events that the replica has too. */
  readonly sharedEvents = new Set<QueueRecord>();
  readonly keys: KeyMerge;
  readonly #term: MergeTarget;
  readonly #log: MergedLog;
  readonly #history: History;
  readonly #foundings: readonly Founding[];
  readonly #sharesList: boolean;
  readonly #wasHandedOver: boolean;
  readonly #copyId: string;
  readonly #votes: () => readonly Vote[];
  /** The jobs that the replica has. */
  readonly #held: JobSet;
  readonly #differing = new Map<StoredJob, JobSummary>();
  readonly #values: QueueRecord[] = [];
  /** The runs of schedules that only a superseded copy had. */
  readonly #lateRuns: StoredJob[] = [];
  /** The last job of the listing so far. The next page may have more of its records. */
  #open: ListedJob | undefined;
  #horizon = -1;
  /** How far the leader's clock is ahead of the replica's. Undefined if the replica knows of no job. */
  #leadMs: number | undefined;
  #hasBegun = false;
  /** Set if the replica's copy is of another founding. */
  #union: Union | undefined;
  #replicaCount = 0;
  readonly #doubts = { outdated: 0, duplicates: 0 };

  /**
   * @param held - gets the jobs that the replica has
   * @param votes - those of all replicas so far
   */
  constructor(term: MergeTarget, log: MergedLog, vote: Vote, held: JobSet, votes: () => readonly Vote[]) {
    const { history, voters, copyId, foundings } = vote;
    this.#term = term;
    this.#log = log;
    this.#history = history;
    this.#foundings = foundings;
    this.#sharesList = log.isOneWith(voters);
    this.voters = voters;
    this.#wasHandedOver = wasHandedOver(voters, copyId);
    this.#copyId = copyId;
    this.#votes = votes;
    this.#held = held;
    this.keys = new KeyMerge(term, log, vote);
  }

  /** Whether the other copy has a history. */
  get hadHistory(): boolean {
    return this.#history.length > 0;
  }

  /** The number of replicas that the other copy knows of. */
  get replicaCount(): number {
    return this.#replicaCount;
  }

  /** How the other copy relates to the leader's. */
  get relation(): Relation {
    return this.keys.decide(this.#relationOfLogs);
  }

  /** An elected leader has all that was confirmed, so a copy that claims to be ahead of it counts as diverged. */
  get #relationOfLogs(): Relation {
    const relation = relationOf(this.#log.history, this.#history, this.#isOneLog);
    return relation === "ahead" && this.#log.begunAt !== undefined ? "diverged" : relation;
  }

  /** Whether the copies have turned out to be of different foundings. */
  get isUnion(): boolean {
    return this.#union !== undefined;
  }

  /** Takes the replica's time from a reply. The reply that has travelled fastest is the most accurate. */
  takeClock(now: number): void {
    this.#leadMs = Math.min(this.#leadMs ?? Number.POSITIVE_INFINITY, this.#term.copy.now - now);
  }

  /** Takes the next record of the listing, which ends with the horizon. */
  take(record: QueueRecord): void {
    if (record.type === "attribute") this.#open?.attributes.push(record);
    else if (record.type === "removal") this.#open!.removal = record;
    else {
      if (this.#open !== undefined && !this.compare(this.#open)) this.wanted.push(this.#open);
      this.#open = undefined;
      if (record.type === "key" || record.type === "state") {
        const state = record.type === "state" ? record : undefined;
        this.#open = { producer: record.producer, seq: record.seq, state, attributes: [], removal: undefined };
      } else if (record.type === "horizon") this.#horizon = record.at;
      else if (record.type === "event") this.#mergeEvent(record);
      else if (record.type === "done") this.#mergeCompletion(record);
      else if (record.type === "replicaCount") this.#replicaCount = record.count;
      // The voters and the foundings are skipped here, because the vote has already brought them.
      else if (record.type !== "voters" && record.type !== "foundings") this.#values.push(record);
    }
  }

  /** Notes whether the two copies agree on a job. @returns false if the leader does not know the job */
  compare(listed: ListedJob): boolean {
    const { store } = this.#term.copy;
    const job = store.getEvenRemoved(listed);
    if (job === undefined) return store.knows(listed);
    this.#held.add(job);
    if (areSame(summaryOf(job), listed)) this.agreed.set(job, job.revision);
    else this.#differing.set(job, listed);
    return true;
  }

  /** Stores a job that has been fetched. */
  restore(record: JobRecord, listed: ListedJob): void {
    const term = this.#term;
    const { store } = term.copy;
    if (this.compare(listed)) return;
    this.#begin();
    const horizon = horizonFor(store, this.#origin);
    const isLate = this.relation === "behind" && record.addedAt > horizon;
    term.atomically(() => {
      term.write(record);
      this.#writeChanges(isLate && scheduleOf(record) === undefined ? lateJob(listed) : listed);
      this.compare(listed);
      const job = store.get(record);
      if (job === undefined) return;
      this.#union?.moveJob(job);
      if (record.addedAt <= horizon) this.#settleForgotten(job, this.#isSpent("behind"));
      else if (isLate) this.#admitLate(job);
    });
  }

  /** Decides all that differs, once the leader has all jobs. @param hasCopy - whether the replica has known any job */
  finish(hasCopy: boolean): void {
    const term = this.#term;
    const { store } = term.copy;
    const { relation } = this;
    const isSpent = this.#isSpent("ahead");
    const keyRecords = this.keys.stage(relation, this.#sharesList && this.#relationOfLogs !== "diverged");
    term.atomically(() => {
      this.#begin();
      const horizon = horizonFor(this.#origin, store);
      term.write({ type: "foundings", list: unitedFoundings(store, this.#origin) });
      for (const record of keyRecords) term.write(record);
      for (const [job, listed] of this.#differing) this.#decide(job, listed, relation);
      // A job that the replica lacks needs a decision only if the replica's copy is ahead, or has dropped completion
      // records. Otherwise the job is simply new to it.
      const isTelling = relation === "ahead" || horizon >= 0;
      const unlisted = isTelling ? store.jobsWhere((job) => !this.#held.has(job)) : [];
      if (relation === "ahead") this.#resetLateJobs(unlisted, horizon);
      this.#mergeValues(relation);
      for (const job of unlisted) {
        if (job.list === undefined) continue;
        if (job.record.addedAt <= horizon) this.#settleForgotten(job, isSpent);
        else if (relation === "ahead") this.#admitLate(job);
      }
      for (const job of this.#lateRuns.splice(0)) this.#dropIfUnplanned(job);
      if (hasCopy || this.#horizon > store.horizon) term.write({ type: "horizon", at: this.#horizon });
      if (relation === "behind" || this.#history.length === 0) return;
      // An elected leader's history must keep its own term, even if another copy of a store has won.
      const isTaken = relation === "ahead" && this.#log.begunAt === undefined;
      term.write({ type: "history", spans: isTaken ? this.#history : unionOf(this.#log.history, this.#history) });
    });
    this.#differing.clear();
    this.#values.length = 0;
    reportDoubts(term.group, this.#doubts.outdated, "came from an outdated replica and may already have run");
    const { duplicates } = this.#doubts;
    const were = duplicates === 1 ? "was" : "were";
    reportDoubts(term.group, duplicates, `${were} added by a leader that was cut off, and may duplicate others`);
  }

  /**
   * Frees the record of what the two copies have in common, once the replica's snapshot is computed. The session, which
   * refers to this merge, may last for months.
   */
  release(): void {
    this.agreed.clear();
    this.sharedEvents.clear();
  }

  /** Whether the later copy continues the older one, even if their histories don't show that. */
  get #isOneLog(): boolean {
    if (!(this.#sharesList || this.#isOutgrown) || areUnrelated(this.#log.history, this.#history)) return false;
    return !isStranger(this.#term.copy.store, this.#origin);
  }

  /**
   * Whether the later copy continues the older one, although the older one has been away for more terms than a history
   * covers. That is so if the later copy contains the copies of the voters that had all changes of the older one. A
   * copy keeps its ID only while it has lost nothing, so those IDs prove what the dropped terms no longer can.
   */
  get #isOutgrown(): boolean {
    const { history, firstList } = this.#log;
    const isBehind = hasOutgrown(history, this.#history);
    // If the leader's copy is the older one, its first voter list is used. That is valid only while the leader has
    // merged no later copy.
    if (!isBehind && !(hasOutgrown(this.#history, history) && history.at(-1)!.term <= firstList.term)) return false;
    const ownId = this.#term.copy.store.vote.copyId;
    const keepers = isBehind ? keepersOf(this.voters, this.#copyId) : keepersOf(firstList, ownId);
    const contained = this.#votes().filter((vote) => containsAll(isBehind ? history : this.#history, vote.history));
    return keepers.length > 0 && keepers.every(({ id }) => id === ownId || contained.some((one) => one.copyId === id));
  }

  get #origin(): Origin {
    const isBlank = this.#leadMs === undefined;
    return { foundings: this.#foundings, history: this.#history, horizon: this.#horizon, isBlank };
  }

  /**
   * Notes the replica's foundings before the first of its jobs. A third copy may be merged meanwhile, and its horizon
   * must not be applied to those jobs.
   */
  #begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    const { store, now } = this.#term.copy;
    if (isStranger(store, this.#origin)) this.#union = new Union(this.#term, this.#leadMs ?? 0);
    this.#term.write({ type: "foundings", list: unitedFoundings(store, this.#origin, now) });
  }

  /**
   * A completion record would make an empty leader look as if it had founded a queue of its own. So the other copy's
   * foundings are written first.
   */
  #mergeCompletion(record: QueueRecord): void {
    const { store, now } = this.#term.copy;
    if (!hasPast(store)) this.#term.write({ type: "foundings", list: unitedFoundings(store, this.#origin, now) });
    this.#term.write(record);
  }

  #decide(job: StoredJob, listed: JobSummary, relation: Relation): void {
    const { record } = job;
    if (this.#term.copy.store.getEvenRemoved(record) !== job) return;
    const merged = mergedJob(summaryOf(job), listed, relation);
    this.#reset(job, merged);
    if (areSame(merged, listed)) this.agreed.set(job, job.revision);
  }

  /** Undoes the unconfirmed changes of the jobs that only the leader has, when its own copy is the superseded one. */
  #resetLateJobs(unlisted: readonly StoredJob[], horizon: number): void {
    for (const job of unlisted) {
      const isLate = job.record.addedAt > horizon;
      if (isLate && scheduleOf(job.record) === undefined) this.#reset(job, lateJob(summaryOf(job)));
    }
  }

  #reset(job: StoredJob, summary: JobSummary): void {
    if (areSame(summary, summaryOf(job))) return;
    const { record } = job;
    this.#term.write({ type: "reset", producer: record.producer, seq: record.seq });
    this.#writeChanges(summary);
  }

  #writeChanges(summary: JobSummary): void {
    for (const change of recordsOfSummary(summary)) this.#term.write(change);
  }

  /**
   * Merges the pause, the entries and the results of commands. A schedule's advance counts even from the copy that
   * loses, or the schedule would wait for a run that has finished.
   */
  #mergeValues(relation: Relation): void {
    const term = this.#term;
    const { entries } = term.copy.store;
    const ownOf = (record: QueueRecord): EntryRecord | undefined =>
      record.type === "entry" && record.name.startsWith("schedule:")
        ? entries.record("schedule", record.name.slice("schedule:".length))
        : undefined;
    const pairs = this.#values.map((other) => ({ other, own: ownOf(other) }));
    if (relation === "ahead") term.write({ type: "resetValues" });
    for (const { own, other } of pairs) {
      if (this.#union !== undefined && relation === "diverged" && other.type === "entry")
        this.#union.mergeEntry(own, other);
      else if (relation !== "behind" || isFurtherRun(other, own))
        term.write(own !== undefined && isFurtherRun(own, other) ? own : other);
    }
  }

  /**
   * Admits a job that only a superseded copy has. Its caller has probably given up or is still resending it, but the
   * job can't be dropped on that guess. It counts as an `add` that arrives late, and must not displace a job that is
   * confirmed.
   */
  #admitLate(job: StoredJob): void {
    const { copy } = this.#term;
    const { index } = copy.store;
    const { record } = job;
    if (scheduleOf(record) !== undefined) {
      this.#lateRuns.push(job);
      return;
    }
    const holders = [index.byKey.all(record.key ?? ""), index.byDedupeKey.all(record.dedupeKey)];
    // The merge has discarded the other effects of the job's `add`, such as opening a deduplication window. Only a
    // resend of the `add` can restore them.
    const isIncomplete = Object.values(settingsOf(record).dedupe ?? {}).some(Boolean) && !isFinished(job.state);
    if (!isIncomplete && !holders.some((jobs) => jobs.length > 1 && jobs.includes(job))) return;
    if (stateOf(job) === "completed") this.#term.write(removal(record, copy.now));
    else if (this.#term.write(doubted(job, copy.now))) this.#doubts.duplicates++;
  }

  /**
   * Removes a late run whose definition of the schedule has been discarded. The schedule that stays creates its own
   * run.
   */
  #dropIfUnplanned(job: StoredJob): void {
    const { store, now } = this.#term.copy;
    const { record } = job;
    const schedule = store.entries.value<ScheduleEntry>("schedule", scheduleOf(record)!);
    const isPlanned = schedule?.run.producer === record.producer && schedule.run.seq >= record.seq;
    if (!isPlanned && !isFinished(job.state)) this.#term.write(removal(record, now));
  }

  /**
   * Whether a job that only the older of the two copies has, and that the later one has forgotten, is known to have
   * finished. A replica keeps its file when it drains, so that file may return long after its jobs have run elsewhere.
   * They must not become doubtful if the later copy has had them all. It has if both copies belong to one log, or if
   * the older one's replica has handed its jobs over, and the later history contains the older one.
   *
   * @param relation - `behind` if the replica's copy is the older one, and `ahead` if the leader's is
   */
  #isSpent(relation: "behind" | "ahead"): boolean {
    if (this.relation !== relation) return false;
    if (this.#isOneLog) return true;
    const { history } = this.#log;
    if (relation === "ahead") return this.#log.wasHandedOver && containsAll(this.#history, history);
    return this.#wasHandedOver && containsAll(history, this.#history);
  }

  /**
   * Decides on a job that one copy does not know, and whose completion record may have expired there. Unless that copy
   * is known to have had the job, running it and dropping it would both be guesses, so it is set aside.
   */
  #settleForgotten(job: StoredJob, hasFinished: boolean): void {
    const { now } = this.#term.copy;
    if (!hasFinished && stateOf(job) !== "doubtful" && stateOf(job) !== "completed") this.#doubts.outdated++;
    this.#term.write(hasFinished ? removal(job.record, now) : quarantined(job, now));
  }

  /** Logs another leader's event. Listeners may already have passed its ID, and then it is repeated under a new one. */
  #mergeEvent(event: EventRecord): void {
    const term = this.#term;
    const { events } = term.copy.store;
    const { lastId } = events;
    if (term.write(event) && event.id < lastId) term.write({ ...event, id: lastId + 1, previousId: lastId });
    this.sharedEvents.add(events.get(event.id) ?? event);
  }
}
