/** The stories that replace machines with an API and a worker each. */
import { expect, test } from "vitest";
import { eventsOfChecker } from "./run-checker.ts";

test("blue-green with a retirement strands no queue", async () => {
  const words = ["--workload", "stories", "--random-seed", "820000", "--runs", "4", "--threads", "1"];
  const { code, events, stderr } = await eventsOfChecker(...words);
  expect([code, events.at(-1)], stderr).toMatchObject([0, { finished: { changed: 4 } }]);
});

test.each([820_027, 820_055])("in story %i, a retirement waits for a machine that is slow to join", async (seed) => {
  const words = ["--workload", "stories", "--random-seed", `${seed}`, "--runs", "1", "--threads", "1"];
  const { events, stderr } = await eventsOfChecker(...words);
  expect(events.at(-1), stderr).toMatchObject({ finished: { changed: 1 } });
});
