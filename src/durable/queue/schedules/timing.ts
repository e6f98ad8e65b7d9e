/**
 * When the runs of a schedule are due.
 *
 * Where a zone's offset changes, a cron expression behaves as in the system's cron. If its minute or its hour begins
 * with a wildcard, it follows real time: it has no run in a skipped hour, and runs in both passes of a repeated one. Any
 * other expression names fixed times, each of which is due when the local time first reaches or passes it.
 *
 * Croner's own rule differs for ranges with a step, for a wildcard in the seconds, and for a gap that ends on the next
 * day. So Croner only finds the local times, which are written here as if they were UTC.
 */

import { Cron } from "croner";
import type { CronTiming, Timing } from "../model/schedule-entry.ts";
import { offsetChangeIn, offsetMsAt } from "./time-zone.ts";

/** The first time of a cron expression after an instant. Infinity if there is none. */
export type CronTimes = (after: number) => number;

/** No UTC offset, and no change of an offset, is larger than a day. */
const dayMs = 86_400_000;

/**
 * The first due time after both `previous` and `now`. So the runs that an outage has missed are not made up.
 *
 * @returns undefined if there is none
 * @throws Error if this process does not understand the timing or know its time zone
 */
export function nextDueAt(timing: Timing, previous: number, now: number): number | undefined {
  const after = Math.max(previous, now);
  if ("everyMs" in timing) {
    if (!(timing.everyMs > 0)) throw new Error("the interval is not positive");
    return previous + timing.everyMs * (Math.floor((after - previous) / timing.everyMs) + 1);
  }
  const at = cronTimesOf(timing)(after);
  return Number.isFinite(at) ? at : undefined;
}

/** Parses an expression. @throws Error if it is invalid. The result throws if the time zone is unknown */
export function cronTimesOf({ cron, timeZone }: CronTiming): CronTimes {
  if (typeof cron !== "string" || typeof timeZone !== "string") throw new Error("this kind of timing is unknown");
  const parsed = new Cron(cron, { utcOffset: 0 });
  const localTimes: CronTimes = (after) => parsed.nextRun(new Date(after))?.getTime() ?? Number.POSITIVE_INFINITY;
  const next = followsRealTime(cron) ? nextRealTime : nextFixedTime;
  return (after) => next(localTimes, timeZone, Math.floor(after));
}

function followsRealTime(cron: string): boolean {
  const fields = cron.trim().toLowerCase().split(/\s+/);
  if (fields.length === 1) return fields[0] === "@hourly";
  const minute = fields.length === 5 ? 0 : 1;
  return fields.slice(minute, minute + 2).some((field) => /^[*?]/.test(field));
}

function nextFixedTime(localTimes: CronTimes, timeZone: string, after: number): number {
  const localOf = (at: number): number => at + offsetMsAt(timeZone, at);
  // In the second pass of a repeated hour, the search begins at the latest local time of the first pass.
  const lastChange = offsetChangeIn(timeZone, after - dayMs, after);
  const local = localTimes(Math.max(localOf(after), localOf(lastChange === undefined ? after : lastChange - 1)));
  if (!Number.isFinite(local)) return local;
  const byOldOffset = local - offsetMsAt(timeZone, local - dayMs);
  const change = offsetChangeIn(timeZone, local - dayMs, byOldOffset);
  return change === undefined ? byOldOffset : Math.max(change, local - offsetMsAt(timeZone, change));
}

function nextRealTime(localTimes: CronTimes, timeZone: string, after: number): number {
  for (let from = after; ;) {
    const offsetMs = offsetMsAt(timeZone, from + 1);
    const at = localTimes(from + offsetMs) - offsetMs;
    const until = Math.min(at, from + dayMs);
    const change = offsetChangeIn(timeZone, from + 1, until);
    if (change !== undefined) from = change - 1;
    else if (at === until || !Number.isFinite(at)) return at;
    // Only an offset change near `after` or near `at` can affect the result, so the days in between are skipped.
    else from = Math.max(until, at - 2 * dayMs);
  }
}
