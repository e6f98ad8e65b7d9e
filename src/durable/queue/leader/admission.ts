/** Decides what becomes of each job that a producer sends: its key or `dedupeKey` may be taken, or the queue full. */

import type { DedupeWindow } from "../model/entries.ts";
import { addTo, type Footprint, footprintOf, noFootprint } from "../model/footprint.ts";
import type { StoredJob } from "../model/job-index.ts";
import {
  type DedupeMode,
  idOf,
  isDoubtful,
  type JobRecord,
  type JobSettings,
  keyOf,
  nameOf,
  type QueueRecord,
  settingsOf,
} from "../model/records.ts";
import { amended, keptDelayed, requeued } from "../model/transitions.ts";
import type { AddVerdicts, BulkVerdicts } from "../protocol/commands.ts";
import type { Capacity } from "./capacity.ts";
import type { JobWriter } from "./job-writer.ts";

/** The job that holds a `dedupeKey`. If a window holds the key, the job that opened it may be gone. */
interface Holder extends DedupeWindow {
  readonly job: StoredJob | undefined;
  readonly expiresAt?: number;
}

type Verdict = "added" | "full" | { readonly duplicateOf: Holder; readonly isParked?: boolean };

interface AdmitOptions {
  readonly isResent: boolean;
  readonly mayOverfill: boolean;
  readonly hasEvents: boolean;
}

/**
 * Only this many jobs of a bulk get events. A bulk is added at once, so no listener reads in between, and more events
 * would displace all that are unread.
 */
const bulkEventsMax = 20_000;
const noSettings: JobSettings = {};
const plainMode: DedupeMode = {};

const asHolder = (job: StoredJob): Holder => ({ job, id: idOf(job.record), name: nameOf(job.record) });

/** Adds jobs for one leader, and applies the rules for keys, deduplication and capacity to each. */
export class Admission {
  readonly #writer: JobWriter;
  readonly #capacity: Capacity;

  constructor(writer: JobWriter, capacity: Capacity) {
    this.#writer = writer;
    this.#capacity = capacity;
  }

  /**
   * @param isResent - whether an earlier leader may have stored the jobs
   * @returns undefined if all of them are stored
   */
  add(records: readonly QueueRecord[], isResent: boolean): AddVerdicts | undefined {
    let verdicts: AddVerdicts | undefined;
    // A `busy` error guarantees that the job will not run, but an unreachable replica may already have a resent job. So
    // a resent job is never refused as `busy`.
    for (const record of this.#unknown(records, isResent)) {
      const verdict = this.#admit(record, { isResent, mayOverfill: isResent, hasEvents: true });
      if (verdict === "added") continue;
      verdicts ??= { refused: {}, duplicates: {}, reasons: {} };
      if (verdict === "full") {
        verdicts.refused[record.seq] = { error: "busy" };
        verdicts.reasons.busy ??= this.#capacity.whyFull;
      } else {
        const { id, name } = verdict.duplicateOf;
        if (!verdict.isParked) verdicts.refused[record.seq] = { id };
        if (record.key !== undefined && name !== record.key) verdicts.duplicates[record.seq] = name;
      }
    }
    return verdicts;
  }

  /** Adds the jobs of a bulk, whether or not they fit. @returns the duplicates */
  addAll(records: readonly JobRecord[], isResent: boolean): BulkVerdicts["duplicates"] {
    const duplicates: [number, string, boolean][] = [];
    let left = records.length;
    for (const record of this.#unknown(records, isResent)) {
      const verdict = this.#admit(record, { isResent, mayOverfill: true, hasEvents: left-- <= bulkEventsMax });
      if (typeof verdict === "object")
        duplicates.push([record.seq, verdict.duplicateOf.name, verdict.isParked === true]);
    }
    return duplicates;
  }

  /**
   * An upper bound for the capacity that these jobs need.
   *
   * @param seen - the keys of the earlier jobs of their bulk. The keys of these jobs are added to the set
   */
  demandOf(records: readonly JobRecord[], seen: Set<string>): Footprint {
    const { store } = this.#writer.term.copy;
    const demand = noFootprint();
    for (const record of records) {
      const { key, dedupeKey } = record;
      if (key && (store.find(key) !== undefined || seen.has(key))) continue;
      const { replaces, follows } = dedupeKey === "" ? plainMode : (settingsOf(record).dedupe ?? plainMode);
      const isTaken = dedupeKey !== "" && (seen.has(`\0${dedupeKey}`) || this.holderOf(dedupeKey) !== undefined);
      if (isTaken && !replaces && !follows) continue;
      if (key) seen.add(key);
      if (dedupeKey !== "") seen.add(`\0${dedupeKey}`);
      addTo(demand, footprintOf({ record }));
    }
    return demand;
  }

  holderOf(dedupeKey: string): Holder | undefined {
    const { store, now } = this.#writer.term.copy;
    const job = store.index.byDedupeKey.first(dedupeKey);
    if (job !== undefined) return asHolder(job);
    const window = store.entries.value<DedupeWindow>("dedupe", dedupeKey, now);
    if (window === undefined) return undefined;
    return {
      ...window,
      job: store.get(keyOf(window.id)),
      expiresAt: store.entries.record("dedupe", dedupeKey)!.expiresAt,
    };
  }

  /** Frees a `dedupeKey`. @returns false if it is free, or if another job than the named one holds it */
  release(dedupeKey: string, name: string | undefined): boolean {
    const holder = this.holderOf(dedupeKey);
    if (holder === undefined || (name !== undefined && holder.name !== name)) return false;
    if (holder.expiresAt !== undefined) this.#writer.deleteEntry("dedupe", dedupeKey);
    for (const job of this.#writer.term.copy.store.index.byDedupeKey.all(dedupeKey))
      this.#writer.amend(job, { dedupeRole: "none" });
    return true;
  }

  /** The jobs that have yet to be admitted, read lazily. */
  *#unknown(records: readonly QueueRecord[], isResent: boolean): Iterable<JobRecord> {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    for (const record of records) {
      if (record.type !== "job") continue;
      // A merge sets a job aside if it comes from a superseded copy, and its key is taken. The resend of its `add`
      // decides whether it is a duplicate.
      if (!store.knows(record) || (isResent && isDoubtful(store.get(record)?.state))) yield { ...record, addedAt: now };
    }
    // Old completion records expire here. Only new jobs make them grow, so no timer is needed.
    for (const record of store.expirations(now)) term.write(record);
  }

  /** @param record - a copy whose `dueAt` is still its delay */
  #admit(record: JobRecord, { isResent, mayOverfill, hasEvents }: AdmitOptions): Verdict {
    const writer = this.#writer;
    const { store } = writer.term.copy;
    const settings = record.key === undefined ? noSettings : settingsOf(record);
    const { addedAt: now, dueAt: delayMs } = record;
    const dueAt = settings.dueAt === undefined ? now + delayMs : Math.max(now, settings.dueAt + writer.skewMs);
    Object.assign(record, { dueAt });
    const { replace, dedupe = plainMode } = settings;
    // BullMQ does not distinguish keys from IDs, so a BullMQ job's custom ID also conflicts with an equal generated ID.
    let replaced = record.key ? store.find(record.key, settings.adapter === undefined ? "key" : undefined) : undefined;
    if (replaced !== undefined && !replace) {
      if (hasEvents) writer.events.emit({ type: "duplicated" }, replaced.record);
      return { duplicateOf: asHolder(replaced) };
    }
    const holder = record.dedupeKey === "" ? undefined : this.holderOf(record.dedupeKey);
    if (holder !== undefined && (replaced === undefined || holder.job !== replaced)) {
      if (!dedupe.replaces || !store.index.isDelayed(holder.job))
        return this.#deduplicate(record, dedupe, holder, mayOverfill);
      replaced = holder.job;
    }
    if (!this.#fits(record, replaced, mayOverfill)) return "full";
    // Making space may have evicted the job that is replaced.
    if (replaced?.list !== undefined) writer.remove(replaced);
    if (holder !== undefined && dedupe.replaces) this.#emitDuplicate(record.dedupeKey, nameOf(record), holder.name);
    writer.add(record, settings, hasEvents);
    // An earlier leader may have added this resent job too, with another due time. A merge compares only state records,
    // so the job gets one, which carries its due time.
    if (isResent && dueAt > now) writer.term.write(amended(store.get(record)!, {}));
    // A job that replaces the holder inherits its deduplication window, unless it asks to extend it. So if the holder
    // had no window, the new job gets none.
    const inheritsNoWindow =
      dedupe.replaces && !dedupe.extends && holder !== undefined && holder.expiresAt === undefined;
    if (dedupe.windowMs !== undefined && !inheritsNoWindow) {
      const job = store.get(record)!;
      this.#setWindow(
        record.dedupeKey,
        asHolder(job),
        (dedupe.extends ? undefined : holder?.expiresAt) ?? record.addedAt + dedupe.windowMs,
      );
    }
    return "added";
  }

  #deduplicate(record: JobRecord, mode: DedupeMode, holder: Holder, mayOverfill: boolean): Verdict {
    const { index } = this.#writer.term.copy.store;
    const { dedupeKey, addedAt: now, dueAt } = record;
    const { job } = holder;
    const isParked = mode.follows === true && job?.list === index.running;
    if (isParked) {
      if (!this.#fits(record, index.parkedByDedupeKey.first(dedupeKey), mayOverfill)) return "full";
      // The parked job must wait for the running one, even if the window closes first. So the running job holds the key
      // again.
      if (holder.expiresAt !== undefined) {
        this.#writer.amend(job, { dedupeRole: "holder" });
        this.#writer.deleteEntry("dedupe", dedupeKey);
      }
      this.#writer.park(record);
    } else if (mode.replaces) return { duplicateOf: holder };
    this.#emitDuplicate(dedupeKey, holder.name, nameOf(record));
    if (mode.extends && mode.windowMs !== undefined) this.#setWindow(dedupeKey, holder, now + mode.windowMs);
    if (mode.reschedules && job !== undefined && index.isDelayed(job))
      this.#writer.requeue(job, keptDelayed(requeued(job, now, dueAt - now)), now);
    return { duplicateOf: holder, isParked };
  }

  #fits(record: JobRecord, replaced: StoredJob | undefined, mayOverfill: boolean): boolean {
    const more = footprintOf({ record });
    if (replaced !== undefined) addTo(more, footprintOf(replaced), -1);
    return this.#capacity.makeSpace(more) || mayOverfill;
  }

  /** Opens or extends a deduplication window. From now on the window holds the key, and the job does not. */
  #setWindow(dedupeKey: string, { id, name, job, expiresAt }: Holder, until: number): void {
    this.#writer.setEntry("dedupe", dedupeKey, { id, name } satisfies DedupeWindow, until);
    if (expiresAt === undefined) this.#writer.amend(job!, { dedupeRole: "none" });
  }

  #emitDuplicate(dedupeKey: string, kept: string, dropped: string): void {
    this.#writer.events.emit({ type: "deduplicated", dedupeKey, kept, dropped });
  }
}
