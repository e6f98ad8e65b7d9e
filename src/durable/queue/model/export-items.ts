/**
 * The units of an export: whole jobs, and the entries that hold a queue's settings, schedules and deduplication
 * windows.
 */
import type { DedupeWindow, EntryKind } from "./entries.ts";
import { childAttribute, decodeChild, encodeChild, type JobAddress } from "./flows.ts";
import {
  type AttributeRecord,
  type EntryRecord,
  idOf,
  type JobKey,
  type JobRecord,
  keyOf,
  type QueueRecord,
  type StateRecord,
} from "./records.ts";
import type { ScheduleEntry } from "./schedule-entry.ts";

/** A job with its current payload, and with its state, which is undefined until its first attempt. */
export interface WholeJob {
  readonly record: JobRecord;
  readonly state: StateRecord | undefined;
  readonly attributes?: readonly AttributeRecord[] | undefined;
}

/** One unit of an export: a job with its state and attributes, or an entry. */
export type Item = WholeJob | EntryRecord;

/** Tells a job from an entry. */
export function isJob(item: Item): item is WholeJob {
  return "record" in item;
}

/** The two parts of an entry's name. */
export function splitName({ name }: EntryRecord): [kind: EntryKind, name: string] {
  const colon = name.indexOf(":");
  return [name.slice(0, colon) as EntryKind, name.slice(colon + 1)];
}

/** The parsed value of a schedule's entry. Undefined for any other entry. */
export function scheduleIn(entry: EntryRecord): ScheduleEntry | undefined {
  return splitName(entry)[0] === "schedule" ? JSON.parse(entry.value) : undefined;
}

/** Converts an item's times to a clock that is ahead by `byMs`. Only times on the queue's clock are changed. */
export function shifted(item: Item, byMs: number): Item {
  const moved = <Times extends ScheduleEntry["run"]>(job: Times): Times => ({
    ...job,
    addedAt: job.addedAt + byMs,
    dueAt: job.dueAt + byMs,
  });
  if (isJob(item))
    return { ...item, record: moved(item.record), state: item.state && { ...item.state, at: item.state.at + byMs } };
  const schedule = scheduleIn(item);
  if (schedule === undefined) return { ...item, expiresAt: item.expiresAt && item.expiresAt + byMs };
  const isInterval = schedule.timing !== undefined && "everyMs" in schedule.timing;
  const nextAt = schedule.nextAt + (isInterval ? byMs : 0);
  return { ...item, value: JSON.stringify({ ...schedule, nextAt, run: moved(schedule.run) }) };
}

/** Like {@link shifted}, for one record of a page. */
export function shiftedRecord(record: QueueRecord, byMs: number): QueueRecord {
  if (record.type === "job") return { ...record, addedAt: record.addedAt + byMs, dueAt: record.dueAt + byMs };
  if (record.type === "state") return { ...record, at: record.at + byMs };
  return record.type === "entry" ? (shifted(record, byMs) as EntryRecord) : record;
}

/**
 * Renames the job to which an attribute of a flow refers, if that has no key. An ID differs from a key only in its form,
 * which begins with that of a peer. The jobs of other queues get their new IDs from other imports.
 */
function withAddress(attribute: AttributeRecord, rename: (producer: string) => string): AttributeRecord {
  function renamed<Address extends JobAddress>(address: Address): Address {
    const { producer, seq } = keyOf(address.job);
    if (address.queue !== "" || !/^[\da-f]{32}-/.test(producer)) return address;
    return { ...address, job: idOf({ producer: rename(producer), seq }) };
  }
  const { name, value } = attribute;
  if (name === childAttribute) return { ...attribute, value: encodeChild(renamed(decodeChild(attribute))) };
  if (name !== "parent" && name !== "failedChild") return attribute;
  return { ...attribute, value: JSON.stringify(renamed(JSON.parse(value))) };
}

/** The same item with another producer in each job ID that it contains. */
export function withProducers(item: Item, rename: (producer: string) => string): Item {
  const renamed = <Key extends JobKey>(key: Key): Key => ({ ...key, producer: rename(key.producer) });
  if (isJob(item)) {
    const { record, state, attributes } = item;
    return {
      record: renamed(record),
      state: state && renamed(state),
      attributes: attributes?.map((one) => renamed(withAddress(one, rename))),
    };
  }
  const schedule = scheduleIn(item);
  if (schedule !== undefined) return { ...item, value: JSON.stringify({ ...schedule, run: renamed(schedule.run) }) };
  if (splitName(item)[0] !== "dedupe") return item;
  const window: DedupeWindow = JSON.parse(item.value);
  const id = idOf(renamed(keyOf(window.id)));
  return { ...item, value: JSON.stringify({ id, name: window.name === window.id ? id : window.name }) };
}
