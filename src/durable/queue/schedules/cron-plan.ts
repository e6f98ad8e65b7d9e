/**
 * Chooses the next time of a cron schedule, although the machine's clock may have been changed. All times are on that
 * clock.
 *
 * If the next run is far in the future, there are two possible causes. Either the runs before it were removed or
 * promoted, and must not come back. Or the clock was ahead when the run was planned, and the schedule must not wait for
 * that run.
 *
 * The time at which the run was planned distinguishes the two. The cron times from then until the run are *taken*,
 * which means that they get no further run. Earlier cron times are free, unless the schedule's history lists them.
 */
import type { CronSchedule, ScheduleEntry, Span } from "../model/schedule-entry.ts";
import { type CronTimes, cronTimesOf } from "./timing.ts";

/** The fields of an entry that say which run is next. */
export type Plan = Pick<ScheduleEntry, "nextAt" | "history">;

/**
 * After the clock is set back, it repeats times whose runs have already happened, and the schedule skips them. If that
 * would suspend the schedule for longer than this, it runs them again instead, as the system's cron does.
 */
const correctionMaxMs = 3 * 3_600_000;
/**
 * The limit for the spans of a history. Each outage that misses a time, and each correction of the clock, begins a new
 * span.
 */
const spansMax = 6;

/** The plan once the pending run has started or was removed. Undefined if the expression has no further time. */
export function planAfterRun(schedule: CronSchedule, now: number): Plan | undefined {
  const times = cronTimesOf(schedule.timing);
  const taken = takenUpTo(schedule, schedule.nextAt, times, now);
  const nextAt = firstFreeTime(times, taken, now);
  return Number.isFinite(nextAt) ? planOf(nextAt, taken, historyOf(schedule).displacedAt) : undefined;
}

/**
 * The plan that takes the place of the pending run after the clock was set. Undefined if that run is still the right one.
 *
 * @param queueNow - the same instant as `now`, on the queue's clock
 */
export function planForClock(schedule: CronSchedule, now: number, queueNow: number): Plan | undefined {
  const { nextAt, run } = schedule;
  const { taken: past, displacedAt } = historyOf(schedule);
  if (now < plannedAtOf(schedule)) {
    const times = cronTimesOf(schedule.timing);
    const taken = takenUpTo(schedule, nextAt - 1, times, now);
    const soonerAt = firstFreeTime(times, taken, now);
    return soonerAt < nextAt ? planOf(soonerAt, taken, displacedAt ?? nextAt) : undefined;
  }
  // A machine may boot with its clock in 1970, and learn the time a moment later. A run that was planned in between
  // must not count as overdue.
  const leapMs = now - nextAt - (queueNow - run.dueAt);
  if (displacedAt === undefined || now < nextAt || leapMs <= correctionMaxMs) return undefined;
  return planOf(Math.min(displacedAt, firstFreeTime(cronTimesOf(schedule.timing), past, now)), past, displacedAt);
}

/** The plan for a run that takes the place of the pending one, for example with another payload. */
export function planForNewRun(schedule: CronSchedule, now: number, queueNow: number): Plan {
  const { nextAt } = schedule;
  const taken = takenUpTo(schedule, nextAt - 1, cronTimesOf(schedule.timing), now);
  return planForClock(schedule, now, queueNow) ?? planOf(nextAt, taken, historyOf(schedule).displacedAt);
}

/**
 * When the next run was planned. This time is not stored, but can be derived from the run's delay in the entries of
 * every release.
 */
function plannedAtOf({ nextAt, run }: ScheduleEntry): number {
  return nextAt - Math.max(1, run.dueAt - run.addedAt);
}

/**
 * The history of a schedule. If it is lost, any earlier time may have had its run, unless this is the definition's
 * first run.
 */
function historyOf(schedule: CronSchedule): { taken: readonly Span[]; displacedAt?: number | undefined } {
  if (schedule.history?.nextAt === schedule.nextAt) return schedule.history;
  return { taken: schedule.run.seq === 1 ? [] : [[0, plannedAtOf(schedule)]] };
}

function planOf(nextAt: number, taken: readonly Span[], displacedAt: number | undefined): Plan {
  const isAhead = displacedAt !== undefined && displacedAt > nextAt;
  return { nextAt, history: { nextAt, taken, displacedAt: isAhead ? displacedAt : undefined } };
}

function isIn([first, last]: Span, at: number): boolean {
  return first <= at && at <= last;
}

function firstFreeTime(times: CronTimes, taken: readonly Span[], now: number): number {
  return taken.reduce((at, span) => (isIn(span, at) ? times(span[1]) : at), times(now));
}

/**
 * The times that get no further run: those of the history, and those from the planning of the pending run up to
 * `lastAt`.
 */
function takenUpTo(schedule: CronSchedule, lastAt: number, times: CronTimes, now: number): Span[] {
  const plannedAt = plannedAtOf(schedule);
  const isTooLong = ([first, last]: Span): boolean =>
    now < plannedAt && Math.min(last, plannedAt) - times(Math.max(first - 1, now)) > correctionMaxMs;
  const spans = historyOf(schedule).taken.filter((span) => !isTooLong(span));
  if (plannedAt < lastAt) spans.push([plannedAt + 1, lastAt]);
  const joined: Span[] = [];
  for (const span of spans.sort(([one], [other]) => one - other)) {
    const before = joined.at(-1);
    if (before === undefined || times(before[1]) < span[0]) joined.push(span);
    else joined[joined.length - 1] = [before[0], Math.max(before[1], span[1])];
  }
  if (joined.length <= spansMax) return joined;
  // Joining two spans marks the times between them as taken, which is harmless only if those times have passed.
  const [oldest, second, ...rest] = joined as [Span, Span, ...Span[]];
  return second[0] <= now ? [[oldest[0], second[1]], ...rest] : joined.slice(0, spansMax);
}
