/** `hearsay queue jobs`, `show` and `schedules`. */

import type { JobListState, ScheduleInfo } from "../../../../durable/queue/index.ts";
import { jobWithOptions, schedulesWithTiming } from "../../../../durable/queue-admin/details.ts";
import { printable } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { tableLines } from "../../terminal/table.ts";
import { jobFields, jobText, timeText, valueLine } from "./job-print.ts";
import { missingFailure, readObserverQueue } from "./observer-queue.ts";

/** Prints the jobs in a state as they are fetched, or their number. Resolves with the exit code. */
export function runJobList(
  name: string,
  state: JobListState,
  options: ObserverOptions & { readonly limit?: number; readonly count?: boolean },
): Promise<number> {
  const call = { waitMs: options.timeout };
  return readObserverQueue(name, options, async (queue, output, peer) => {
    if (options.count) {
      const count = await queue.count(state, call);
      output.line(String(count));
      output.jsonLine({ name, state, count });
      return exitFine;
    }
    let printed = 0;
    for await (const job of queue.list(state, call)) {
      output.jsonLine(jobFields(job));
      for (const line of jobText(job, peer)) output.line(line);
      if (++printed === options.limit) break;
      await output.waitForDrain();
    }
    if (printed === 0) output.note(`No ${state} jobs`);
    return exitFine;
  });
}

/** Prints one job with its log. Resolves with the exit code. */
export function runShow(name: string, keyOrId: string, options: ObserverOptions): Promise<number> {
  const call = { waitMs: options.timeout };
  return readObserverQueue(name, options, async (queue, output, peer) => {
    const found = await jobWithOptions(peer, queue, keyOrId, call);
    if (found === undefined) throw missingFailure(output, name, "job", keyOrId);
    const { job } = found;
    const log = await queue.logs({ id: job.id }, call);
    output.jsonLine({ ...jobFields(job), options: found.options, log });
    for (const line of jobText(job, peer)) output.line(line);
    for (const [index, line] of (job.stack?.split("\n") ?? []).entries())
      output.line(valueLine(index === 0 ? "stack" : "", printable(line)));
    for (const line of log) {
      output.line(valueLine("log", printable(line)));
      await output.waitForDrain();
    }
    output.line(valueLine("options", printable(JSON.stringify(found.options))));
    if (Object.keys(job.headers).length > 0) output.line(valueLine("headers", printable(JSON.stringify(job.headers))));
    return exitFine;
  });
}

/** Prints one row for each schedule. Resolves with the exit code. */
export function runSchedules(name: string, options: ObserverOptions): Promise<number> {
  return readObserverQueue(name, options, async (queue, output, peer) => {
    const schedules = await schedulesWithTiming(peer, queue, { waitMs: options.timeout });
    const rows = schedules.map((one) => [timeText(one.nextAt), printable(timingText(one)), printable(one.name)]);
    if (rows.length === 0) output.note("No schedules");
    else for (const line of tableLines([["next run", "repeats", "schedule"], ...rows])) output.line(line);
    for (const schedule of schedules) output.jsonLine(schedule);
    return exitFine;
  });
}

function timingText({ everyMs, cron, timeZone }: ScheduleInfo): string {
  if (everyMs !== undefined) return `every ${everyMs / 1_000}s`;
  return cron === undefined ? "set by BullMQ" : `${cron} (${timeZone ?? "worker's time zone"})`;
}
