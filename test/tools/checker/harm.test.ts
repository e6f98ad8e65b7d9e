/** What a comparison of two commits counts in a history. */
import { expect, test } from "vitest";
import { harmOf } from "../../../tools/checker/compare/harm.js";
import { Story } from "./peers/histories.js";

const three = [{}, {}, {}];
const resolved = { at: 5_010, code: "resolved" };

test("errors count even during an outage, unless the handler was meant to throw", () => {
  const story = new Story(three).outage(4_000, { do: "freeze", slot: 1, forMs: 40_000 });
  story.call(5_000, 1, { kind: "send", to: 1 }, { at: 9_000, code: "gone" });
  story.call(5_000, 1, { kind: "request", throws: 1 }, { at: 9_000, code: "timeout" });
  story.call(5_000, 1, { kind: "job", throws: 1, attempts: 2 }, { at: 9_000, code: "failed" });
  story.call(5_000, 1, { kind: "request", throws: 1 }, { at: 9_000, code: "failed" });
  story.call(5_000, 1, { kind: "request" }, resolved);
  story.add(10_000, 3, { event: "closed", code: "timeout" }).add(10_000, 1, { event: "closed", code: "resolved" });
  expect(harmOf(story.history)?.failedCalls).toBe(4);
});

test("a message counts as lost for each lasting subscriber that missed it, even if a gap was reported", () => {
  const story = new Story([{}, {}, { topic: "publish" }, { topic: "other" }, { isBystander: true }, {}]);
  story.run(5_001, 1, story.call(5_000, 1, { kind: "publish" }, resolved), "listener");
  story.call(5_000, 1, { kind: "publish" }, { at: 9_000, code: "timeout" });
  story.add(6_000, 2, { event: "gap", subject: "p1", first: 1, last: 1, count: 1 });
  story.add(6_000, 6, { event: "ending", how: "crash" });
  expect(harmOf(story.history)).toMatchObject({ lostMessages: 2, gaps: 1 });
});

test("a direct message is lost only for its receiver", () => {
  const story = new Story(three);
  story.call(5_000, 1, { kind: "send", to: 1 }, resolved);
  expect(harmOf(story.history)?.lostMessages).toBe(1);
});

test("a death counts as false while the process still runs, even in a partition", () => {
  const story = new Story(three).outage(4_000, { do: "partition", slot: 1, others: [0], forMs: 9_000 });
  story.add(8_000, 1, { event: "dead", subject: "p2" }).add(9_000, 2, { event: "ending", how: "crash" });
  expect(harmOf(story.add(9_500, 3, { event: "dead", subject: "p2" }).history)?.falseDeaths).toBe(1);
});

test("a job is repeated if it succeeds twice, and not if it is retried after an error", () => {
  const story = new Story(three);
  for (const first of ["returned", "threw"] as const) {
    const call = story.call(5_000, 1, { kind: "job", attempts: 2 }, resolved);
    for (const [index, event] of [first, "returned" as const].entries()) {
      const run = `${call}/${index}`;
      story.add(5_001, 2, { event: "began", call, run, reader: "worker" }).add(5_002, 2, { event, run });
    }
  }
  expect(harmOf(story.history)?.repeatedJobs).toBe(1);
});

test("a run that has crashed has no counts", () => {
  expect(harmOf(new Story(three).add(9_000, 1, { event: "failure", text: "stray" }).history)).toBeUndefined();
});
