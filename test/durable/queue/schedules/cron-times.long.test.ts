import { expect, test } from "vitest";
import { cronTimesOf, nextDueAt } from "../../../../src/durable/queue/schedules/timing.ts";

const minuteMs = 60_000;
const dayMs = 86_400_000;

/** The local time at each quarter of an hour around a day, written as if it were UTC. */
function localTimesAround(timeZone: string, day: string): { at: number; local: number }[] {
  const format = new Intl.DateTimeFormat("sv-SE", { timeZone, dateStyle: "short", timeStyle: "medium" });
  return Array.from({ length: 4 * 96 }, (_, index) => {
    const at = Date.parse(day) - 1.5 * dayMs + index * 15 * minuteMs;
    return { at, local: Date.parse(`${format.format(at).replace(" ", "T")}Z`) };
  });
}

type Field = readonly [text: string, matches: (value: number) => boolean];
const any: Field = ["*", () => true];
const listOf = (...values: number[]): Field => [values.join(), (value) => values.includes(value)];
const minutes: Field[] = [
  listOf(0),
  listOf(30),
  listOf(15, 45),
  ["0-30/30", (m) => m % 30 === 0],
  ["*/30", (m) => m % 30 === 0],
];
const hours: Field[] = [
  any,
  ...[0, 1, 2, 23].map((hour) => listOf(hour)),
  listOf(2, 14),
  ["1-3", (hour) => hour >= 1 && hour <= 3],
  ["0-22/2", (hour) => hour % 2 === 0],
  ["*/2", (hour) => hour % 2 === 0],
];

/** A daemon that wakes up at each step. It compares wildcards with the present, and fixed times with all that it has passed. */
function runsOfDaemon(steps: { at: number; local: number }[], fields: [Field, Field, Field]): number[] {
  const [minute, hour, weekday] = fields;
  const matches = (local: Date) =>
    minute[1](local.getUTCMinutes()) && hour[1](local.getUTCHours()) && weekday[1](local.getUTCDay());
  const isWild = minute[0].startsWith("*") || hour[0].startsWith("*");
  let reached = steps[0]!.local;
  return steps.slice(1).flatMap(({ at, local }) => {
    let isDue = false;
    for (; reached < local; reached += 15 * minuteMs) isDue ||= matches(new Date(reached + 15 * minuteMs));
    return (isWild ? matches(new Date(local)) : isDue) ? [at] : [];
  });
}

test.each([
  ["Europe/Berlin", "2024-03-31", "2024-10-27"],
  ["America/New_York", "2024-03-10", "2024-11-03"],
  // It shifts by half an hour.
  ["Australia/Lord_Howe", "2024-04-06", "2024-10-05"],
  // These change at midnight, and the gap of the last one ends on the next day.
  ["America/Santiago", "2024-04-07", "2024-09-08"],
  ["America/Havana", "2024-03-10", "2024-11-03"],
  ["America/Nuuk", "2024-03-31", "2024-10-27"],
  // It shifts by two hours.
  ["Antarctica/Troll", "2024-03-31", "2024-10-27"],
])("the times of cron expressions in %s are those of a cron daemon", (timeZone, ...days) => {
  for (const steps of days.map((day) => localTimesAround(timeZone, day))) {
    const change = steps.findIndex(({ at, local }) => local - at !== steps[0]!.local - steps[0]!.at);
    expect(change).toBeGreaterThan(0);
    const weekday = listOf(new Date(steps[change - 1]!.local).getUTCDay());
    for (const [index, minute] of minutes.entries()) {
      for (const [other, hour] of hours.entries()) {
        const fields: [Field, Field, Field] = [minute, hour, (index + other) % 3 === 0 ? weekday : any];
        const cron = `${minute[0]} ${hour[0]} * * ${fields[2][0]}`;
        const times = cronTimesOf({ cron, timeZone });
        const runs = runsOfDaemon(steps, fields);
        const starts = [0, ...[-8, -4, -1, 0, 1, 3, 4].map((step) => change + step)].map((step) => steps[step]!.at);
        for (const after of [...starts, steps[change]!.at - 1]) {
          const wanted = runs.find((at) => at > after);
          const found = times(after);
          expect(found > steps.at(-1)!.at ? undefined : found, `${cron} after ${after}`).toBe(wanted);
        }
      }
    }
  }
});

test.each([
  ["*/30 30 2 * * *", "2024-10-27T00:30:30Z", "2024-10-28T01:30:00Z"],
  ["*/30 30 2 * * *", "2024-03-30T12:00:00Z", "2024-03-31T01:00:00Z"],
  ["@hourly", "2024-10-27T00:00:00Z", "2024-10-27T01:00:00Z"],
  ["0 ? * * *", "2024-10-27T00:00:00Z", "2024-10-27T01:00:00Z"],
  ["@daily", "2024-10-26T22:00:00Z", "2024-10-27T23:00:00Z"],
  ["* 2 27 10 *", "2024-01-01T00:00:00Z", "2024-10-27T00:00:00Z"],
  ["* 2 31 3 *", "2024-01-01T00:00:00Z", "2025-03-31T00:00:00Z"],
  ["0 * 2 27 10 * 2024", "2024-10-27T00:59:00Z", "2024-10-27T01:00:00Z"],
])("in Berlin, the time of %s after %s is %s", (cron, after, wanted) => {
  expect(nextDueAt({ cron, timeZone: "Europe/Berlin" }, 0, Date.parse(after))).toBe(Date.parse(wanted));
});
