/** The latest events of a queue. Those of one change share a row. Listeners continue after an ID, with any leader. */
import { checksumOf } from "../../storage/damage.ts";
import { type EventRecord, recordBytes } from "../model/records.ts";
import { asBuffer, decodePage, encodePage } from "../protocol/codec.ts";
import type { Queue } from "./queue.ts";
import { mustMatch, unbounded } from "./tables.ts";

/** A burst of adds produces events much faster than a listener in a busy process reads them, so the log is long. */
const logMaxBytes = 16_777_216;
/** On a small disk, the log takes at most this share of the queue's capacity. */
const capacityShare = 1 / 16;
/** A full log is cut to this share of its limit, so that one statement deletes many rows. */
const keptShare = 63 / 64;

interface Row {
  readonly last: number;
  readonly events: number;
  readonly bytes: number;
  readonly checksum: number;
  readonly page: Uint8Array;
}

const bytesOf = (events: readonly EventRecord[]): number => events.reduce((sum, one) => sum + recordBytes(one), 0);
const eventsIn = ({ page }: Row): EventRecord[] => decodePage(asBuffer(page)) as EventRecord[];

function* rowsAfter({ id, tables }: Queue, after: number): Iterable<Row> {
  for (const row of tables.statements.eventsAfter.iterate(id, after) as Iterable<unknown> as Iterable<Row>) {
    mustMatch("a page of events", row.checksum, id, row.last, row.events, row.bytes, row.page);
    yield row;
  }
}

function put({ id, tables, state }: Queue, events: readonly EventRecord[]): void {
  const [last, bytes, page] = [events.at(-1)!.id, bytesOf(events), encodePage(events, 0)];
  tables.statements.putEvents.run(
    id,
    last,
    events.length,
    bytes,
    checksumOf(id, last, events.length, bytes, page),
    page,
  );
  state.events += events.length;
  state.eventBytes += bytes;
}

/** Deletes the oldest rows for as long as `isSurplus` says. @returns the last of them */
function dropOldest(queue: Queue, isSurplus: (row: Row) => boolean): Row | undefined {
  let dropped: Row | undefined;
  for (const row of rowsAfter(queue, 0)) {
    if (!isSurplus(row)) break;
    queue.state.events -= row.events;
    queue.state.eventBytes -= row.bytes;
    dropped = row;
  }
  if (dropped !== undefined) queue.tables.statements.dropEvents.run(queue.id, dropped.last);
  return dropped;
}

/** Stores the events of a change. They stay whatever their size, so that a listener notices any gap before them. */
export function appendEvents(queue: Queue, events: readonly EventRecord[], capacityBytes: number): void {
  const { state } = queue;
  const maxBytes = Math.min(logMaxBytes, capacityShare * capacityBytes);
  put(queue, events);
  if (state.eventBytes > maxBytes)
    dropOldest(queue, ({ last }) => state.eventBytes > keptShare * maxBytes && last < state.lastEventId);
}

/** Drops all but the latest `kept` events. @returns how many were dropped */
export function trimEvents(queue: Queue, kept: number): number {
  const { state, tables } = queue;
  const surplus = Math.max(0, state.events - Math.max(0, kept));
  const left = state.events - surplus;
  if (surplus > 0 && left === 0) {
    tables.statements.dropEvents.run(queue.id, unbounded);
    state.events = state.eventBytes = 0;
  } else if (surplus > 0) {
    const dropped = dropOldest(queue, () => state.events > left)!;
    if (state.events < left) put(queue, eventsIn(dropped).slice(state.events - left));
  }
  return surplus;
}

/** The events that follow an ID, as many as fit, and at least one if there is any. */
export function eventsAfter(queue: Queue, after: number, maxBytes: number): EventRecord[] {
  const page: EventRecord[] = [];
  let bytes = 0;
  for (const row of rowsAfter(queue, after))
    for (const event of eventsIn(row)) {
      if (event.id <= after) continue;
      bytes += recordBytes(event);
      if (bytes > maxBytes && page.length > 0) return page;
      page.push(event);
    }
  return page;
}
