/**
 * The named values of a queue. The later write wins a merge. A deletion leaves a tombstone, or a replica that missed it
 * would bring the value back.
 */

import type { QueueSettings } from "../types.ts";
import { type EntryRecord, type QueueRecord, recordBytes } from "./records.ts";
import { SortedList } from "./sorted-list.ts";

/** An entry's name is its kind, a colon, and a name within that kind. */
export type EntryKind = "setting" | "label" | "schedule" | "dedupe" | "rate" | "history";

/**
 * Obliterating a queue leaves a tombstone for this label, which distinguishes the queue from one that is merely empty.
 */
export const erasedLabel = "hearsay.erased";

export { databaseLabel, isDatabaseLabel } from "./labels.ts";

/** The value of a `dedupe` entry: the job that opened the deduplication window. That job may no longer be stored. */
export interface DedupeWindow {
  readonly id: string;
  readonly name: string;
}

/**
 * The time and term of a write. If both sides of a partition write in the same millisecond, the term breaks the tie, so
 * that all entries of one call win or lose together.
 */
export interface Moment {
  readonly now: number;
  readonly term?: number;
}

/**
 * Whether standbys get this record too. A standby may have to continue the queue, and then needs its pause, settings
 * and schedules.
 */
export function isForStandbys(record: QueueRecord): boolean {
  if (record.type === "entry") return /^(?:setting|schedule|label):/.test(record.name);
  const { type } = record;
  return (
    type === "pause" || type === "resetValues" || type === "replicaCount" || type === "voters" || type === "foundings"
  );
}

/** Limit for the remembered deletions of entries. An outdated file can bring back one that was deleted before those. */
const tombstonesMax = 10_000;

const compareNames = (one: EntryRecord, other: EntryRecord): number =>
  one.name === other.name ? 0 : one.name < other.name ? -1 : 1;

function isNewer(one: EntryRecord, other: EntryRecord): boolean {
  const lead =
    one.at - other.at ||
    one.step - other.step ||
    (one.term ?? 0) - (other.term ?? 0) ||
    one.expiresAt - other.expiresAt;
  return lead === 0 ? one.value > other.value : lead > 0;
}

/** A schedule's entry, with the time of its next run. */
export interface TimedSchedule {
  readonly entry: EntryRecord;
  readonly nextAt: number;
}

const timed = (entry: EntryRecord): TimedSchedule => ({ entry, nextAt: JSON.parse(entry.value).nextAt });

/** The entries of one replica, indexed by name and by the time at which they can be dropped. */
export class Entries {
  readonly #byName = new Map<string, EntryRecord>();
  /** The entries that never expire. Each entry is in exactly one of this list and the next two. */
  readonly #lasting = new SortedList(compareNames);
  readonly #expiring = new SortedList<EntryRecord>(
    (one, other) => one.expiresAt - other.expiresAt || compareNames(one, other),
  );
  readonly #tombstones = new SortedList<EntryRecord>((one, other) => one.at - other.at || compareNames(one, other));
  #bytes = 0;
  #tombstoneBytes = 0;
  #settings: QueueSettings | undefined;
  #schedulesByTime: SortedList<TimedSchedule> | undefined;

  /** What counts toward `maxBytes`. */
  get bytes(): number {
    return this.#bytes;
  }

  get tombstoneBytes(): number {
    return this.#tombstoneBytes;
  }

  /** The queue's settings. Each start and completion reads them, so they are parsed only after a change. */
  get settings(): QueueSettings {
    this.#settings ??= Object.fromEntries(this.values("setting"));
    return this.#settings;
  }

  /**
   * The schedules in the order of their next runs. Maintaining this list means parsing every change to a schedule, so
   * it is created only when it is first read.
   */
  get schedulesByTime(): SortedList<TimedSchedule> {
    if (this.#schedulesByTime !== undefined) return this.#schedulesByTime;
    this.#schedulesByTime = new SortedList(
      (one, other) => one.nextAt - other.nextAt || compareNames(one.entry, other.entry),
    );
    for (const entry of this.ofKind("schedule")) this.#schedulesByTime.add(timed(entry));
    return this.#schedulesByTime;
  }

  /** The record of an entry, even if it is a tombstone or has expired. */
  record(kind: EntryKind, name: string): EntryRecord | undefined {
    return this.#byName.get(`${kind}:${name}`);
  }

  /** The value of an entry, unless it is deleted or has expired. @param now - needed only for entries that expire */
  value<Value>(kind: EntryKind, name: string, now = 0): Value | undefined {
    const entry = this.record(kind, name);
    return entry?.value && (entry.expiresAt === 0 || entry.expiresAt > now) ? JSON.parse(entry.value) : undefined;
  }

  /** The non-expiring entries of one kind, sorted by name. No entry may change during the iteration. */
  *ofKind(kind: EntryKind, after?: string): Iterable<EntryRecord> {
    const prefix = `${kind}:`;
    for (const entry of this.#lasting.from(({ name }) =>
      after === undefined ? name >= prefix : name > prefix + after,
    )) {
      if (!entry.name.startsWith(prefix)) return;
      yield entry;
    }
  }

  /** The names and parsed values of the entries of {@link ofKind}. */
  values<Value>(kind: EntryKind): [name: string, value: Value][] {
    return Array.from(this.ofKind(kind), ({ name, value }) => [name.slice(kind.length + 1), JSON.parse(value)]);
  }

  holds(record: EntryRecord): boolean {
    return this.#byName.get(record.name) === record;
  }

  records(): EntryRecord[] {
    return [...this.#byName.values()];
  }

  /** The record that sets an entry, or deletes it if the value is undefined. */
  change(kind: EntryKind, name: string, value: unknown, { now, term = 0 }: Moment, expiresAt = 0): EntryRecord {
    const old = this.record(kind, name);
    const at = Math.max(now, old?.at ?? now);
    const step = old?.at === at ? old.step + 1 : 0;
    return { type: "entry", name: `${kind}:${name}`, at, step, term, expiresAt, value: JSON.stringify(value) ?? "" };
  }

  /** @returns false if the record is outdated */
  apply(record: EntryRecord): boolean {
    const old = this.#byName.get(record.name);
    if (old !== undefined && !isNewer(record, old)) return false;
    if (old !== undefined) this.#delete(old);
    // Memory grows only when an entry is written, and each entry carries a timestamp. So expired entries are freed
    // here, and a follower needs no timer for that.
    this.expire(record.at);
    this.#byName.set(record.name, record);
    this.#listOf(record).add(record);
    this.#count(record, 1);
    if (this.#tombstones.size > tombstonesMax) this.#delete(this.#tombstones.first!);
    return true;
  }

  /** Frees the entries that have expired. */
  expire(now: number): void {
    while (this.#expiring.size > 0 && this.#expiring.first!.expiresAt < now) this.#delete(this.#expiring.first!);
  }

  clear(): void {
    for (const entry of this.records()) this.#delete(entry);
  }

  #delete(entry: EntryRecord): void {
    this.#byName.delete(entry.name);
    this.#listOf(entry).delete(entry);
    this.#count(entry, -1);
  }

  #count(entry: EntryRecord, sign: 1 | -1): void {
    if (this.#listOf(entry) === this.#tombstones) this.#tombstoneBytes += sign * recordBytes(entry);
    else this.#bytes += sign * recordBytes(entry);
    if (entry.name.startsWith("setting:")) this.#settings = undefined;
    else if (entry.name.startsWith("schedule:") && entry.value !== "")
      this.#schedulesByTime?.[sign === 1 ? "add" : "delete"](timed(entry));
  }

  #listOf({ expiresAt, value }: EntryRecord): SortedList<EntryRecord> {
    return expiresAt !== 0 ? this.#expiring : value === "" ? this.#tombstones : this.#lasting;
  }
}
