/** Checks the settings and schedules that a queue stores. All functions throw `HearsayError`. */
import { HearsayError } from "../../../peer/api/errors.ts";
import { checkNames } from "../../../peer/api/options/option-names.ts";
import { durationMaxMs } from "../model/records.ts";
import type { Timing } from "../model/schedule-entry.ts";
import { badOption, checkedKey, integer } from "../options.ts";
import { offsetMsAt } from "../schedules/time-zone.ts";
import { nextDueAt } from "../schedules/timing.ts";
import type { QueueSettings, QueueSettingsChanges, RateLimit, Retention, ScheduleOptions } from "../types.ts";

/** The key of a run contains the schedule's name, and a key has at most 1,024 bytes. */
const scheduleNameMaxBytes = 1_000;
const cronMaxBytes = 1_000;

function checkedRetention(name: string, rule: Retention): Retention {
  if (typeof rule !== "object") throw badOption(name, "an object with count or ageMs", rule);
  checkNames(rule, { count: true, ageMs: true });
  return {
    count: integer(`${name}.count`, rule.count, 0, Number.MAX_SAFE_INTEGER),
    ageMs: integer(`${name}.ageMs`, rule.ageMs, 0, durationMaxMs),
  };
}

function checkedRateLimit(name: string, limit: RateLimit): RateLimit {
  if (typeof limit === "object") checkNames(limit, { max: true, perMs: true });
  if (limit.max === undefined || limit.perMs === undefined)
    throw badOption(name, "an object with max and perMs", limit);
  return {
    max: integer(`${name}.max`, limit.max, 1, Number.MAX_SAFE_INTEGER)!,
    perMs: integer(`${name}.perMs`, limit.perMs, 1, durationMaxMs)!,
  };
}

const checks: Readonly<Record<keyof QueueSettings, (name: string, value: never) => unknown>> = {
  concurrency: (name, value) => integer(name, value, 1, Number.MAX_SAFE_INTEGER),
  rateLimit: checkedRateLimit,
  keepCompleted: checkedRetention,
  keepFailed: checkedRetention,
};

/** Checks the argument of `configure`. @returns a copy without the undefined settings */
export function checkedSettings(changes: QueueSettingsChanges): Record<string, unknown> {
  checkNames(changes, { concurrency: true, rateLimit: true, keepCompleted: true, keepFailed: true });
  const given = Object.entries(changes).filter(([, value]) => value !== undefined);
  return Object.fromEntries(
    given.map(([name, value]) => [
      name,
      value === null ? null : checks[name as keyof QueueSettings](name, value as never),
    ]),
  );
}

/** Checks that a schedule's name is short enough to be part of the keys of its runs. */
export function checkedScheduleName(name: string): string {
  return checkedKey("the name of a schedule", name, scheduleNameMaxBytes);
}

/** The timing that the options of a schedule describe. */
export function timingOf({ everyMs, cron, timeZone }: ScheduleOptions, now: number): Timing {
  if ((everyMs === undefined) === (cron === undefined))
    throw new HearsayError("bad-option", "a schedule needs either everyMs or cron");
  if (cron === undefined) {
    if (timeZone !== undefined) throw new HearsayError("bad-option", "timeZone applies only to cron, not to everyMs");
    return { everyMs: integer("everyMs", everyMs, 1, durationMaxMs)! };
  }
  const timing = { cron: checkedKey("cron", cron, cronMaxBytes).trim(), timeZone: checkedTimeZone(timeZone ?? "UTC") };
  try {
    // The cron parser would take a string with a colon for a single date.
    if (cron.includes(":")) throw new Error("it contains a colon");
    if (nextDueAt(timing, now, now) === undefined) throw new Error("it matches no future time");
  } catch (error) {
    throw new HearsayError(
      "bad-option",
      `${JSON.stringify(cron)} is not a valid cron expression: ${(error as Error).message}`,
    );
  }
  return timing;
}

function checkedTimeZone(timeZone: string): string {
  checkedKey("timeZone", timeZone);
  try {
    offsetMsAt(timeZone, 0);
    return timeZone;
  } catch {
    throw new HearsayError(
      "bad-option",
      `there is no time zone ${JSON.stringify(timeZone)}: use a name such as Europe/Berlin`,
    );
  }
}
