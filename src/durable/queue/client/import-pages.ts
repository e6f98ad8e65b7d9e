/**
 * Splits the items of an import into pages. Workers may start a job as soon as its page has arrived, so order matters:
 *
 * - A schedule shares a page with its next run. Otherwise that run could start without advancing it.
 * - Parked jobs come last. Otherwise they would find their `dedupeKey` free, and start before its holder.
 * - Attributes share the page of their job, as far as they fit.
 */

import type { Group } from "../group/group.ts";
import { type Item, isJob, scheduleIn, type WholeJob } from "../model/export-items.ts";
import { contentBytes, type EntryRecord, idOf, type QueueRecord, recordBytes } from "../model/records.ts";

/** `head` holds the records that must share a page. The records of `tail` go into the same page if they fit. */
type Unit = readonly [head: readonly QueueRecord[], tail: readonly QueueRecord[]];

const bytesOf = (records: readonly QueueRecord[]): number => records.reduce((sum, one) => sum + recordBytes(one), 0);

function unitOf({ record, state, attributes = [] }: WholeJob, schedule?: EntryRecord): Unit {
  return [[record, state, schedule].filter((one) => one !== undefined), attributes];
}

async function* unitsOf(items: AsyncIterable<Item>, jobMaxBytes: number): AsyncIterable<Unit> {
  const schedulesByRun = new Map<string, EntryRecord>();
  const parked: WholeJob[] = [];
  for await (const item of items) {
    if (!isJob(item)) {
      const run = scheduleIn(item)?.run;
      if (run === undefined) yield [[item], []];
      else schedulesByRun.set(idOf(run), item);
    } else if (item.state?.phase === "waiting" && item.state.extension?.dedupeRole === "parked") parked.push(item);
    else {
      const id = idOf(item.record);
      const schedule = schedulesByRun.get(id);
      schedulesByRun.delete(id);
      if (schedule === undefined || contentBytes(schedule) + contentBytes(item.record) <= jobMaxBytes)
        yield unitOf(item, schedule);
      else {
        yield unitOf(item);
        yield [[schedule], []];
      }
    }
  }
  for (const job of parked) yield unitOf(job);
  for (const schedule of schedulesByRun.values()) yield [[schedule], []];
}

/** Groups items into pages that each fit one `import` command. */
export async function* importPages(items: AsyncIterable<Item>, group: Group): AsyncIterable<QueueRecord[]> {
  let page: QueueRecord[] = [];
  let bytes = 0;
  function* append(records: readonly QueueRecord[], reservedBytes: number): Iterable<QueueRecord[]> {
    const addedBytes = bytesOf(records);
    if (page.length > 0 && bytes + addedBytes + reservedBytes > group.pageBytes) {
      yield page;
      page = [];
      bytes = 0;
    }
    page.push(...records);
    bytes += addedBytes;
  }
  for await (const [head, tail] of unitsOf(items, group.jobMaxBytes)) {
    yield* append(head, bytesOf(tail));
    for (const record of tail) yield* append([record], 0);
  }
  if (page.length > 0) yield page;
}
