/** The stories that replace machines with an API and a worker each. */
import { expect, test } from "vitest";
import { eventsOfChecker } from "./run-checker.js";

test("blue-green strands a queue on release 0.9, and never with a retirement", async () => {
  const words = ["--workload", "stories", "--compare", "0.9", "--random-seed", "820000", "--runs", "4"];
  const { code, events, stderr } = await eventsOfChecker(...words, "--threads", "1", "--verbose");
  expect([code, events.at(-1)], stderr).toMatchObject([0, { finished: { changed: 4 }, better: [820_000, 820_001] }]);
  for (const { faults } of events.filter(({ event }) => event === "better"))
    expect(faults.base).toContain("waits for a majority");
});

test.each([820_027, 820_055])("in story %i, a retirement waits for a machine that is slow to join", async (seed) => {
  const words = ["--workload", "stories", "--random-seed", `${seed}`, "--runs", "1", "--threads", "1"];
  const { events, stderr } = await eventsOfChecker(...words);
  expect(events.at(-1), stderr).toMatchObject({ finished: { changed: 1 } });
});
