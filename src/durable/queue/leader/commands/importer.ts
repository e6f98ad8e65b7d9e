/**
 * Applies the pages of an import at the leader. What the queue already has wins, and jobs keep their IDs, so a page that
 * is sent again adds nothing.
 */

import { firstReaching } from "../../../../protocol/core/collections/binary-search.ts";
import { logPrefix } from "../../model/attributes.ts";
import { scheduleIn, splitName, type WholeJob } from "../../model/export-items.ts";
import { footprintOf, footprintOfText } from "../../model/footprint.ts";
import type { StoredJob } from "../../model/job-index.ts";
import { stateOf } from "../../model/job-life-cycle.ts";
import {
  type AttributeRecord,
  type EntryRecord,
  idOf,
  isDoubtful,
  type QueueRecord,
  recordBytes,
  runKeyOf,
  scheduleOf,
} from "../../model/records.ts";
import type { ScheduleEntry } from "../../model/schedule-entry.ts";
import { done } from "../../model/transitions.ts";
import { emptyImportCounts, type ImportCounts, type ResultOf } from "../../protocol/commands.ts";
import type { LeaderParts } from "../leader-parts.ts";
import { isUnstarted, stateOnImport } from "./imported-state.ts";

/** What the import has done with a record. Undefined if the record is not counted. */
type Verdict = keyof ImportCounts | "full" | undefined;

/** Answers `import`: adds the jobs, attributes and entries of a page that the queue does not have. */
export class Importer {
  readonly #parts: LeaderParts;

  constructor(parts: LeaderParts) {
    this.#parts = parts;
  }

  /** Adds the records in order, and stops at the first one that does not fit. */
  page(records: readonly QueueRecord[]): ResultOf<"import"> {
    const { term, capacity, schedules, writer } = this.#parts;
    const imported = emptyImportCounts();
    const parkedKeys: string[] = [];
    let whyFull: string | undefined;
    let job: WholeJob | undefined;
    for (const [index, record] of records.entries()) {
      let verdict: Verdict;
      if (record.type === "job") {
        const next = records[index + 1];
        job = { record, state: next?.type === "state" ? next : undefined };
        verdict = this.#addJob(job);
        if (verdict === "added" && stateOf(job) === "parked") parkedKeys.push(record.dedupeKey);
      } else if (record.type === "attribute") verdict = this.#addAttribute(record);
      else if (record.type === "entry") verdict = this.#addEntry(record, job);
      if (verdict === "full") {
        whyFull = capacity.whyFull;
        break;
      }
      if (verdict !== undefined) imported[verdict]++;
    }
    // The job that holds a `dedupeKey` may have finished, or be missing from the export.
    writer.unpark(parkedKeys);
    if (imported.entries > 0) schedules.repair();
    for (const record of term.copy.store.expirations(term.copy.now)) term.write(record);
    return { value: { imported, whyFull } };
  }

  #addJob(job: WholeJob): Verdict {
    const { term, capacity } = this.#parts;
    const { store, now } = term.copy;
    const { record } = job;
    if (store.knows(record)) return store.get(record) === undefined ? "finished" : "present";
    if (this.#isDuplicate(job)) return "duplicates";
    const state = stateOnImport(job, now, store.term);
    if (!capacity.makeSpace(footprintOf({ record, state }))) return state?.phase === "completed" ? "dropped" : "full";
    // The job gets a new `addedAt`. With the original time, a merge could mistake it for a leftover from an outdated
    // file.
    term.write({ ...record, addedAt: now, dueAt: Math.max(now, record.dueAt) });
    if (state !== undefined) term.write(state);
    term.totals.added++;
    return "added";
  }

  /** Whether a job's key is taken, or the job is the next run of a schedule that this queue has defined by itself. */
  #isDuplicate({ record, state }: WholeJob): boolean {
    const { term, schedules } = this.#parts;
    if (!record.key || isDoubtful(state)) return false;
    if (term.copy.store.find(record.key, "key") !== undefined) return true;
    const name = scheduleOf(record);
    const schedule = name === undefined ? undefined : schedules.get(name);
    return schedule !== undefined && schedule.run.producer !== record.producer && isUnstarted(state);
  }

  /**
   * Attributes are also added to a job that was already present, because an earlier import may have stopped partway
   * through them.
   */
  #addAttribute(attribute: AttributeRecord): Verdict {
    const { term, capacity, writer } = this.#parts;
    const job = term.copy.store.get(attribute);
    if (job === undefined || hasAttribute(job, attribute)) return undefined;
    if (capacity.makeSpace(footprintOfText(recordBytes(attribute)))) term.write(attribute);
    else if (stateOf(job) === "completed") writer.discard(job);
    else return "full";
    return undefined;
  }

  /** @param lastJob - the job before it in the page */
  #addEntry(entry: EntryRecord, lastJob: WholeJob | undefined): Verdict {
    const { term, capacity, writer, admission } = this.#parts;
    const { store, now } = term.copy;
    const [kind, name] = splitName(entry);
    const existing = kind === "dedupe" ? admission.holderOf(name) : store.entries.value(kind, name, now);
    if (existing !== undefined || (entry.expiresAt !== 0 && entry.expiresAt <= now)) return undefined;
    const schedule = scheduleIn(entry);
    // A run that is already stored must not start without its schedule, which may therefore exceed the limit.
    if (!capacity.makeSpace(footprintOfText(recordBytes(entry))) && !(schedule && store.get(schedule.run)))
      return "full";
    writer.setEntry(
      kind,
      name,
      schedule ? this.#resume(name, schedule, lastJob) : JSON.parse(entry.value),
      entry.expiresAt,
    );
    return "entries";
  }

  /** Prepares a schedule for `Schedules.repair`, which creates an unknown run, and advances past a finished one. */
  #resume(name: string, exported: ScheduleEntry, lastJob: WholeJob | undefined): ScheduleEntry {
    const { term, schedules } = this.#parts;
    const { store, now } = term.copy;
    const run = { ...exported.run, addedAt: now, dueAt: Math.max(now, exported.run.dueAt) };
    const schedule = { ...exported, run };
    if (schedules.pendingRunOf(schedule) !== undefined) return schedule;
    const isTaken = (dueAt: number): boolean => store.find(runKeyOf(name, dueAt)) !== undefined;
    const needsWorker = schedule.timing === undefined;
    const wasActive =
      lastJob !== undefined && idOf(lastJob.record) === idOf(run) && ["waiting", "running"].includes(stateOf(lastJob));
    if (needsWorker && wasActive) {
      // The import has skipped this run, but a BullMQ schedule advances only when a worker takes a run. So the schedule
      // gets a new run with an unused key.
      while (isTaken(schedule.nextAt)) schedule.nextAt--;
      return { ...schedule, run: { ...run, producer: term.group.newProducer(), seq: 1 } };
    }
    // Either the schedule had ended before the export, or another job has the key of its run.
    if (!store.knows(run) && (needsWorker || isTaken(schedule.nextAt))) term.write(done(run, now));
    return schedule;
  }
}

function hasAttribute({ attributes }: StoredJob, { name, version }: AttributeRecord): boolean {
  if (!name.startsWith(logPrefix)) return attributes?.get(name) !== undefined;
  const lines = attributes?.lines ?? [];
  const place = firstReaching(lines, (line) => (line.version === version ? line.name >= name : line.version > version));
  return lines[place]?.name === name;
}
