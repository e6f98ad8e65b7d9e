/** The named values of a queue: its settings, labels, schedules, deduplication windows, rate window and finish counts. */
import { checksumOf } from "../../storage/damage.ts";
import { type EntryRecord, recordBytes } from "../model/records.ts";
import { isCronSchedule, type ScheduleEntry } from "../model/schedule-entry.ts";
import type { QueueSettings } from "../types.ts";
import type { QueueState } from "./queue-state.ts";
import { mustMatch, type Statements, unbounded } from "./tables.ts";

/** An entry's name is its kind, a colon, and a name within that kind. */
export type EntryKind = "setting" | "label" | "schedule" | "dedupe" | "rate" | "history";

interface Row {
  readonly name: Uint8Array;
  readonly expires: number | null;
  readonly next_at: number | null;
  readonly checksum: number;
  readonly value: string;
}

/** Rows are read this many at a time. A schedule can take a whole page. */
const rowsPerRead = 16;

/** As big-endian UTF-16, any string is stored unchanged, and sorts as it does in JavaScript. */
export function bytesOfName(name: string): Buffer {
  return Buffer.from(name, "utf16le").swap16();
}

/** The name of an entry within its kind. */
export function shortNameOf({ name }: EntryRecord): string {
  return name.slice(name.indexOf(":") + 1);
}

function recordOf(name: string, expiresAt: number, value: string): EntryRecord {
  return { type: "entry", name, at: 0, step: 0, expiresAt, value };
}

/** The entries of one queue. */
export class Entries {
  readonly #statements: Statements;
  readonly #queue: number;
  readonly #state: QueueState;
  #settings: QueueSettings | undefined;
  /** No entry expires before this time. */
  #expiryBound = Number.NEGATIVE_INFINITY;

  constructor(statements: Statements, queue: number, state: QueueState) {
    this.#statements = statements;
    this.#queue = queue;
    this.#state = state;
  }

  /** Each start and completion reads them, so they are cached. */
  get settings(): QueueSettings {
    this.#settings ??= this.values("setting");
    return this.#settings;
  }

  /** An entry, even if it has expired. */
  record(kind: EntryKind, name: string): EntryRecord | undefined {
    if ((kind === "rate" || kind === "dedupe") && this.#state.expiring === 0) return undefined;
    const row = this.#statements.entry.get(this.#queue, bytesOfName(`${kind}:${name}`));
    return row && this.decode(row);
  }

  /** An entry that expires, unless it has. */
  current(kind: "rate" | "dedupe", name: string, now: number): EntryRecord | undefined {
    const record = this.record(kind, name);
    return record !== undefined && record.expiresAt > now ? record : undefined;
  }

  value<Value>(kind: EntryKind, name: string): Value | undefined {
    const record = this.record(kind, name);
    return record && JSON.parse(record.value);
  }

  schedule(name: string | undefined): ScheduleEntry | undefined {
    return name === undefined || this.#state.schedules === 0 ? undefined : this.value("schedule", name);
  }

  /** All values of a kind, by name. */
  values<Value>(kind: EntryKind): Record<string, Value> {
    return Object.fromEntries(Array.from(this.ofKind(kind), (one) => [shortNameOf(one), JSON.parse(one.value)]));
  }

  /** The entries of a kind in the order of their names. They may be changed during the iteration. */
  *ofKind(kind: EntryKind, after?: string): Iterable<EntryRecord> {
    const from = after === undefined ? `${kind}9\uffff` : `${kind}:${after}`;
    for (const row of this.rowsBetween(from, `${kind};`)) yield this.decode(row);
  }

  /** The rows whose full names lie between two others, for {@link decode}. */
  *rowsBetween(after: string, before: string): Iterable<object> {
    const end = bytesOfName(before);
    for (let from: Uint8Array = bytesOfName(after); ;) {
      const rows = this.#statements.entriesBetween.all(this.#queue, from, end, rowsPerRead);
      yield* rows;
      if (rows.length < rowsPerRead) return;
      from = rows.at(-1)!.name as Uint8Array;
    }
  }

  decode(row: object): EntryRecord {
    const { name, expires, next_at: nextAt, checksum, value } = row as Row;
    mustMatch("a setting or schedule of a queue", checksum, this.#queue, name, expires, nextAt, value);
    return recordOf(Buffer.from(name).swap16().toString("utf16le"), expires ?? 0, value);
  }

  /** @param expiresAt - 0: never. Windows must expire, and no other entry may */
  set(kind: EntryKind, name: string, value: unknown, expiresAt = 0): void {
    const old = this.record(kind, name);
    if (old !== undefined) this.#count(old, -1);
    const record = recordOf(`${kind}:${name}`, expiresAt, JSON.stringify(value));
    const nextAt = kind === "schedule" ? Math.round(Number((value as ScheduleEntry).nextAt)) || 0 : null;
    const columns = [this.#queue, bytesOfName(record.name), expiresAt || null, nextAt] as const;
    this.#statements.putEntry.run(...columns, checksumOf(...columns, record.value), record.value);
    this.#count(record, 1);
    if (expiresAt !== 0) this.#expiryBound = Math.min(this.#expiryBound, expiresAt);
  }

  delete(kind: EntryKind, name: string): void {
    const record = this.record(kind, name);
    if (record !== undefined) this.remove(record);
  }

  /** Deletes an entry that has just been read. */
  remove(record: EntryRecord): void {
    this.#statements.dropEntry.run(this.#queue, bytesOfName(record.name));
    this.#count(record, -1);
  }

  /** Deletes up to this many entries that have expired. */
  expire(now: number, limit: number): void {
    if (this.#state.expiring === 0 || now < this.#expiryBound) return;
    const { expiringEntries } = this.#statements;
    for (const row of expiringEntries.all(this.#queue, now, limit)) this.remove(this.decode(row));
    const next = expiringEntries.get(this.#queue, unbounded, 1);
    this.#expiryBound = next === undefined ? Number.POSITIVE_INFINITY : this.decode(next).expiresAt;
  }

  #count(record: EntryRecord, sign: 1 | -1): void {
    const state = this.#state;
    state.entryBytes += sign * recordBytes(record);
    if (record.expiresAt !== 0) state.expiring += sign;
    if (record.name.startsWith("setting:")) this.#settings = undefined;
    if (!record.name.startsWith("schedule:")) return;
    state.schedules += sign;
    const schedule: ScheduleEntry = JSON.parse(record.value);
    if (isCronSchedule(schedule)) state.crons += sign;
    // The template of a BullMQ schedule changes with each run.
    const template = schedule.timing === undefined ? "" : JSON.stringify(schedule.template);
    state.scheduleSum += sign * checksumOf(record.name, schedule.run.producer, template);
  }
}
