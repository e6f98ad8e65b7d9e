/** The caller's side of the commands that take several pages. */

import type { AttributeRecord, EntryRecord, QueueRecord } from "../model/records.ts";
import type { ScheduleEntry } from "../model/schedule-entry.ts";
import type { ArgsOf, CommandName, OfJob, Range, RangePage, ResultOf, Selection } from "../protocol/commands.ts";

/** Sends one command to the leader. */
export type Send = <Name extends CommandName>(
  name: Name,
  args: ArgsOf<Name>,
  records?: readonly QueueRecord[],
) => Promise<ResultOf<Name>>;

/**
 * The items of a range, as they were at one moment. If the leader changes between two pages, the reading begins again.
 */
export async function readRange<Item>(
  wanted: Range,
  read: (range: Range) => Promise<[page: RangePage, items: readonly Item[]]>,
): Promise<{ items: Item[]; total: number }> {
  let items: Item[] = [];
  for (let range = wanted; ;) {
    const [{ rest, total, hasShifted }, more] = await read(range);
    if (hasShifted) items = [];
    else items.push(...more);
    if (!hasShifted && rest === undefined) return { items, total };
    range = hasShifted ? wanted : rest!;
  }
}

/** A range of the lines of a job's log, and the total number of lines. */
export async function readLog(
  send: Send,
  job: string | OfJob,
  wanted: Range,
): Promise<{ lines: string[]; total: number }> {
  const { items, total } = await readRange(wanted, async (range) => {
    const { value, records = [] } = await send("logs", { ...(typeof job === "string" ? { job } : job), range });
    return [value!, (records as AttributeRecord[]).map((line) => line.value)];
  });
  return { lines: items, total };
}

/** The keys or IDs of a range of the jobs of a selection. */
export async function readNames(send: Send, selection: Selection, wanted: Range): Promise<string[]> {
  const { items } = await readRange(wanted, async (range) => {
    const { value } = await send("names", { selection, range });
    return [value!, value!.names];
  });
  return items;
}

/** A schedule, with `nextAt` in milliseconds since 1970. */
export type NamedSchedule = ScheduleEntry & { name: string };

function schedulesIn({ value, records = [] }: ResultOf<"schedules">): NamedSchedule[] {
  return (records as EntryRecord[]).map((entry) => {
    const schedule: ScheduleEntry = JSON.parse(entry.value);
    const skewMs = schedule.timing !== undefined && "everyMs" in schedule.timing ? value!.skewMs : 0;
    return { ...schedule, name: entry.name.slice(entry.name.indexOf(":") + 1), nextAt: schedule.nextAt - skewMs };
  });
}

/** All schedules in order of their names. */
export async function readSchedules(send: Send): Promise<NamedSchedule[]> {
  const all: NamedSchedule[] = [];
  for (;;) {
    const result = await send("schedules", { after: all.at(-1)?.name });
    all.push(...schedulesIn(result));
    if (!result.value!.hasMore) return all;
  }
}

/** A range of the schedules in the order of their next runs, and the total number of schedules. */
export function readScheduleRange(send: Send, wanted: Range): Promise<{ items: NamedSchedule[]; total: number }> {
  return readRange(wanted, async (range) => {
    const result = await send("schedules", { byTime: range });
    return [result.value!.page!, schedulesIn(result)];
  });
}

/** Counts the schedules by asking for an empty range. */
export async function countSchedules(send: Send): Promise<number> {
  return (await readScheduleRange(send, { start: 1, end: 0, isReversed: false })).total;
}

/** Acts on the jobs of a selection, and yields their keys or IDs page by page. */
export async function* sweep(send: Send, args: ArgsOf<"sweep">): AsyncGenerator<string[], void, void> {
  let { cursor, limit } = args;
  do {
    const { value } = await send("sweep", { ...args, cursor, limit });
    yield value!.names;
    cursor = value!.cursor;
    if (limit !== undefined) limit -= value!.names.length;
  } while (cursor !== undefined && (limit === undefined || limit > 0));
}
