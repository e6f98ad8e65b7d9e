/** Decides what becomes of each job that a producer sends: its key or `dedupeKey` may be taken, or the queue full. */

import type { DedupeWindow } from "../model/entries.js";
import type { StoredJob } from "../model/job-index.js";
import {
  contentBytes,
  type DedupeMode,
  idOf,
  isDoubtful,
  type JobRecord,
  type JobSettings,
  keyOf,
  nameOf,
  type QueueRecord,
  settingsOf,
} from "../model/records.js";
import { bytesOf } from "../model/store.js";
import { requeued } from "../model/transitions.js";
import type { AddVerdicts } from "../protocol/commands.js";
import type { JobWriter } from "./job-writer.js";
import type { Retainer } from "./retention.js";

/** Who has a key. With a window, that job may be gone. */
interface Holder extends DedupeWindow {
  readonly job: StoredJob | undefined;
  readonly expiresAt?: number;
}

type Verdict = "added" | "full" | { readonly duplicateOf: Holder; readonly isParked?: boolean };

const noSettings: JobSettings = {};
const plainMode: DedupeMode = {};

const asHolder = (job: StoredJob): Holder => ({ job, id: idOf(job.record), name: nameOf(job.record) });

/** The admission of one term. */
export class Admission {
  readonly #writer: JobWriter;
  readonly #retainer: Retainer;

  constructor(writer: JobWriter, retainer: Retainer) {
    this.#writer = writer;
    this.#retainer = retainer;
  }

  /**
   * @param isResent - whether an earlier leader may have stored the jobs
   * @returns undefined if all of them are stored
   */
  add(records: readonly QueueRecord[], isResent: boolean): AddVerdicts | undefined {
    const { term } = this.#writer;
    const { store, now } = term.copy;
    let verdicts: AddVerdicts | undefined;
    for (const record of records) {
      // A merge sets a job aside if it comes from a superseded copy, and its key is taken. Its call decides about that.
      if (record.type !== "job" || (store.knows(record) && !(isResent && isDoubtful(store.get(record)?.state))))
        continue;
      const settings = record.key === undefined ? noSettings : settingsOf(record);
      const dueAt =
        settings.dueAt === undefined ? now + record.dueAt : Math.max(now, settings.dueAt + this.#writer.skewMs);
      const verdict = this.#admit({ ...record, addedAt: now, dueAt }, settings, isResent);
      if (verdict === "added") continue;
      verdicts ??= { refused: {}, duplicates: {}, reasons: {} };
      if (verdict === "full") {
        verdicts.refused[record.seq] = { error: "busy" };
        verdicts.reasons.busy ??= this.#retainer.whyFull;
      } else {
        const { id, name } = verdict.duplicateOf;
        if (!verdict.isParked) verdicts.refused[record.seq] = { id };
        if (record.key !== undefined && name !== record.key) verdicts.duplicates[record.seq] = name;
      }
    }
    // Only new jobs make the completion records grow, so no timer is needed.
    for (const record of store.expirations(now)) term.write(record);
    return verdicts;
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

  #admit(record: JobRecord, settings: JobSettings, isResent: boolean): Verdict {
    const writer = this.#writer;
    const { store } = writer.term.copy;
    const { replace, isFirst, dedupe = plainMode } = settings;
    // BullMQ has one name for each job, so there a custom ID can be the duplicate of a generated one.
    let replaced = record.key ? store.find(record.key, settings.adapter === undefined ? "key" : undefined) : undefined;
    if (replaced !== undefined && !replace) {
      writer.events.emit({ type: "duplicated" }, replaced.record);
      return { duplicateOf: asHolder(replaced) };
    }
    const holder = record.dedupeKey === "" ? undefined : this.holderOf(record.dedupeKey);
    if (holder !== undefined && (replaced === undefined || holder.job !== replaced)) {
      if (!dedupe.replaces || holder.job?.list !== store.index.delayed)
        return this.#deduplicate(record, dedupe, holder, isResent);
      replaced = holder.job;
    }
    if (!this.#fits(record, replaced, isResent)) return "full";
    // Making space may have evicted it.
    if (replaced?.list !== undefined) writer.remove(replaced);
    if (holder !== undefined && dedupe.replaces) this.#emitDuplicate(record.dedupeKey, nameOf(record), holder.name);
    writer.add(record, isFirst);
    if (dedupe.windowMs !== undefined) {
      const job = store.get(record)!;
      this.#setWindow(
        record.dedupeKey,
        asHolder(job),
        (dedupe.extends ? undefined : holder?.expiresAt) ?? record.addedAt + dedupe.windowMs,
      );
    }
    return "added";
  }

  #deduplicate(record: JobRecord, mode: DedupeMode, holder: Holder, isResent: boolean): Verdict {
    const { index } = this.#writer.term.copy.store;
    const { dedupeKey, addedAt: now, dueAt } = record;
    const { job } = holder;
    const isParked = mode.follows === true && job?.list === index.running;
    if (isParked) {
      if (!this.#fits(record, index.parkedByDedupeKey.first(dedupeKey), isResent)) return "full";
      // The parked job must wait for this one, even if its window closes first.
      if (holder.expiresAt !== undefined) {
        this.#writer.amend(job, { dedupeRole: "holder" });
        this.#writer.deleteEntry("dedupe", dedupeKey);
      }
      this.#writer.park(record);
    } else if (mode.replaces) return { duplicateOf: holder };
    this.#emitDuplicate(dedupeKey, holder.name, nameOf(record));
    if (mode.extends && mode.windowMs !== undefined) this.#setWindow(dedupeKey, holder, now + mode.windowMs);
    if (mode.reschedules && job?.list === index.delayed)
      this.#writer.requeue(job, requeued(job, now, dueAt - now), now);
    return { duplicateOf: holder, isParked };
  }

  /** `busy` promises that the job will not run, and an unreachable replica may have a resent one. So that always fits. */
  #fits(record: JobRecord, replaced: StoredJob | undefined, isResent: boolean): boolean {
    const bytes = contentBytes(record) - (replaced === undefined ? 0 : bytesOf(replaced));
    return this.#retainer.makeSpace(replaced === undefined ? 1 : 0, bytes) || isResent;
  }

  /** From now on the window holds the key, and the job does not. */
  #setWindow(dedupeKey: string, { id, name, job, expiresAt }: Holder, until: number): void {
    this.#writer.setEntry("dedupe", dedupeKey, { id, name } satisfies DedupeWindow, until);
    if (expiresAt === undefined) this.#writer.amend(job!, { dedupeRole: "none" });
  }

  #emitDuplicate(dedupeKey: string, kept: string, dropped: string): void {
    this.#writer.events.emit({ type: "deduplicated", dedupeKey, kept, dropped });
  }
}
