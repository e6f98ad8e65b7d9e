/** Shows that the checker's stories find the regressions of a release that is known to have them. */
import { expect, test } from "vitest";
import type { StoryEvent } from "../../tools/checker/stories/output.js";
import { eventsOfChecker } from "../tools/checker/run-checker.js";

/** Each pattern matches the services, the last operation and the fault of a story. */
const regressions = {
  "a factory leaves a lazy queue on its old disk": /^shop: .*factories with folders.*lazily\n.*missing jobs/s,
  "application pods unseat dedicated replicas": /^replica: .*shop: .*data directories.*waits for a majority/s,
  "another service takes the seats": /web: .*thumbnails\n.*stop before the other service.*waits for a majority/s,
  "a blue-green deployment without a drain stops the queue": /exits without a drain.*blue-green.*waits for a majority/s,
  "a queue that once had three machines stops at an eviction": /^shop: 2 machines.*evict.*waits for a majority/s,
};

test("the stories report each kind of regression of 0.8 against 0.7", async () => {
  const words = ["--workload", "stories", "--release", "0.8", "--compare", "0.7", "--runs", "42", "--threads", "1"];
  const { code, events, stderr } = await eventsOfChecker(...words);
  const reports = events
    .filter(({ event }) => event === "worse")
    .map(({ services, chapters, faults }: StoryEvent) => [...services, chapters.at(-1), faults.changed].join("\n"));
  const missed = Object.entries(regressions).filter(([, pattern]) => !reports.some((report) => pattern.test(report)));
  expect([code, missed], stderr).toEqual([1, []]);
  expect(events.at(-1)).toMatchObject({ event: "comparison", base: "0.7", changed: "0.8", excused: [] });
});
