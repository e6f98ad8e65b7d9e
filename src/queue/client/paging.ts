/** The caller's side of the commands that take several pages. */
import type { AttributeRecord, EntryRecord, QueueRecord } from "../model/records.js";
import type { ScheduleEntry } from "../model/schedule-entry.js";
import type { ArgsOf, CommandName, OfJob, Range, ResultOf, Selection } from "../protocol/commands.js";

/** Sends one command to the leader. */
export type Send = <Name extends CommandName>(
  name: Name,
  args: ArgsOf<Name>,
  records?: readonly QueueRecord[],
) => Promise<ResultOf<Name>>;

/** Some lines of a job's log, and the number of all. */
export async function readLog(
  send: Send,
  job: string | OfJob,
  wanted: Range,
): Promise<{ lines: string[]; total: number }> {
  const lines: string[] = [];
  for (let range = wanted; ; ) {
    const { value, records = [] } = await send("logs", { ...(typeof job === "string" ? { job } : job), range });
    for (const line of records as AttributeRecord[]) lines.push(line.value);
    if (value!.rest === undefined) return { lines, total: value!.total };
    range = value!.rest;
  }
}

/** The keys or IDs of some jobs of a selection. */
export async function readNames(send: Send, selection: Selection, wanted: Range): Promise<string[]> {
  const names: string[] = [];
  for (let range = wanted; ; ) {
    const { value } = await send("names", { selection, range });
    names.push(...value!.names);
    if (value!.rest === undefined) return names;
    range = value!.rest;
  }
}

/** All schedules in order of their names, with `nextAt` in milliseconds since 1970. */
export async function readSchedules(send: Send): Promise<(ScheduleEntry & { name: string })[]> {
  const all: (ScheduleEntry & { name: string })[] = [];
  for (;;) {
    const { value, records = [] } = await send("schedules", { after: all.at(-1)?.name });
    for (const entry of records as EntryRecord[]) {
      const schedule: ScheduleEntry = JSON.parse(entry.value);
      const skewMs = schedule.timing !== undefined && "everyMs" in schedule.timing ? value!.skewMs : 0;
      all.push({ ...schedule, name: entry.name.slice(entry.name.indexOf(":") + 1), nextAt: schedule.nextAt - skewMs });
    }
    if (!value!.hasMore) return all;
  }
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
