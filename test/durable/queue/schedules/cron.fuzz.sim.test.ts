import * as fc from "fast-check";
import { expect, test } from "vitest";
import { timingOf } from "../../../../src/durable/queue/entry/stored-options.ts";
import { nextDueAt } from "../../../../src/durable/queue/schedules/timing.ts";
import { HearsayError } from "../../../../src/peer/api/errors.ts";
import { engineErrors, mutatedText } from "../../../support/mutations.ts";

const samples = ["* * * * *", "30 2 * * *", "*/15 0-6 1,15 JAN-JUN MON", "0 0 12 L * ? 2040", "0 9 * * 5#2", "@daily"];
const field = (least: number, most: number) => {
  const value = fc.integer({ min: least, max: most });
  const range = fc.tuple(value, value).map((ends) => ends.sort((a, b) => a - b).join("-"));
  const stepped = fc.tuple(fc.oneof(fc.constant("*"), range), value).map((parts) => parts.join("/"));
  return fc.oneof(
    fc.constant("*"),
    fc.array(fc.oneof(value, range, stepped), { minLength: 1, maxLength: 3 }).map(String),
  );
};
const cron = fc.oneof(
  mutatedText(samples, ["*", "/", "-", ",", " ", "?", "L", "W", "#", "+", "@", ":", "FEB", "SUN"]),
  fc.tuple(field(0, 59), field(0, 23), field(1, 31), field(1, 12), field(0, 7)).map((fields) => fields.join(" ")),
);
const timeZone = fc.constantFrom("UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe", "Pacific/Apia");
const now = fc.integer({ min: Date.UTC(2020, 0), max: Date.UTC(2040, 0) });

test("a cron expression is refused with a reason, or its runs are later, and the same from any moment before them", async () => {
  await fc.assert(
    fc.property(fc.record({ cron, timeZone }), now, fc.maxSafeNat(), (options, at, offset) => {
      let timing: ReturnType<typeof timingOf>;
      try {
        timing = timingOf(options, at);
      } catch (error) {
        expect(error).toBeInstanceOf(HearsayError);
        return void expect(error.message).not.toMatch(engineErrors);
      }
      const first = nextDueAt(timing, at, at)!;
      expect(first).toBeGreaterThan(at);
      for (const between of [at + (offset % (first - at)), first - 1])
        expect(nextDueAt(timing, at, between)).toBe(first);
      expect(nextDueAt(timing, first, first) ?? Number.POSITIVE_INFINITY).toBeGreaterThan(first);
    }),
  );
});
