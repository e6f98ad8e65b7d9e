/** What the checker's rules for queues accept and reject, shown with short histories. */
import { expect, test } from "vitest";
import { earlinessMs } from "../../../tools/checker/queues/clocks.ts";
import { drainReportsLosses, noJobLost } from "../../../tools/checker/queues/durability.ts";
import { finishedStaysFinished } from "../../../tools/checker/queues/files.ts";
import { gracefulStopRepeatsNothing, interruptionIsFree } from "../../../tools/checker/queues/graceful-stops.ts";
import { eachJobIsSentOnce, reportNamesOnlyLosses } from "../../../tools/checker/queues/handover.ts";
import { dueJobsStart } from "../../../tools/checker/queues/stalls.ts";
import { Story } from "./peers/histories.ts";

const [memory, directory] = [{ store: "memory" }, { store: "directory" }];
const hourMs = 3_600_000;

/** Process 1 adds the job `j` at 20 s. */
class QueueStory extends Story {
  #processes: number;
  #added: string;

  constructor(slots, copies, job = {}) {
    super(slots, { queue: { copies } });
    this.#processes = slots.length;
    this.#added = this.call(20_000, 1, { kind: "add", ...job }, { at: 20_010, code: "resolved", job: "j" });
  }

  receives(at, peer, totalBytes) {
    return this.add(at, peer, { event: "traffic", totalBytes });
  }

  kills(at, peer, disk?) {
    return this.add(at, peer, { event: "ending", how: "crash", disk }).add(at, peer, { event: "exited" });
  }

  drains(at, peer, forMs, code = "resolved") {
    this.add(at, peer, { event: "ending", how: "drain" });
    if (code === "storage") this.add(at + forMs, peer, { event: "storage", text: "", unsaved: ["j"] });
    return this.add(at + forMs, peer, { event: "closed", code }).add(at + forMs, peer, { event: "exited" });
  }

  /** Starts the next process, which knows these others. */
  starts(at, slot, ...known) {
    const peer = ++this.#processes;
    this.add(at, peer, { event: "spawned", slot }).add(at, peer, { event: "started", name: `p${peer}` });
    for (const other of known) this.add(at, peer, { event: "join", subject: `p${other}` });
    return this.add(at, peer, { event: "ready" });
  }

  runs(at, peer, attempt, endAt, end = { event: "returned" }) {
    const run = `${peer}/${at}`;
    this.add(at, peer, { event: "began", call: this.#added, run, reader: "worker", job: "j", attempt });
    return this.add(endAt, peer, { run, ...end });
  }

  /** Reads the failed list at the end. */
  audits(...entries) {
    const failed = entries.map((entry) => ({ job: "j", call: this.#added, attempts: 0, error: "", ...entry }));
    this.add(200_000, 0, { event: "phase", phase: "probe" });
    this.call(200_001, 1, { kind: "failed" }, { at: 200_010, code: "resolved", failed });
    return this;
  }
}

test.each([
  ["all its copies were killed", [memory, memory], [1, 2], undefined, false],
  ["fewer replicas than `copies` were killed", [memory, memory], [1], undefined, true],
  ["its only disk has lost power", [directory], [1], "power-loss", true],
  ["its only disk has been restored", [directory], [1], "stale", false],
])("a job is lost after %s", (_name, slots, killed, disk, isWrong) => {
  const story = new QueueStory(slots, slots.length);
  for (const peer of killed) story.kills(30_000, peer, disk).starts(31_000, peer - 1);
  expect(story.audits().violates(noJobLost)).toBe(isWrong);
});

test.each([
  [100, 38_000, true],
  [100, 60_000, false],
  [25_000, 56_000, false],
])("a last replica gives up after %i ms, and is replaced at %i ms (violation: %s)", (forMs, startMs, isWrong) => {
  const story = new QueueStory([memory, {}], 1).drains(30_000, 1, forMs, "storage").starts(startMs, 0);
  story.drains(290_000, 3, 100, "storage");
  expect(story.violates(drainReportsLosses)).toBe(isWrong);
});

test("a loss report must not name a job that a running replica keeps", () => {
  const story = new QueueStory([memory, memory], 1).drains(30_000, 1, 100, "storage");
  expect(story.violates(reportNamesOnlyLosses)).toBe(false);
  expect(story.runs(40_000, 2, 1, 40_010).violates(reportNamesOnlyLosses)).toBe(true);
});

test.each([
  [1, false],
  [2, true],
])("a new replica receives the backlog %i times (violation: %s)", (times, isWrong) => {
  const story = new QueueStory([memory], 1, { bytes: 1_000_000 }).starts(30_000, 0, 1);
  expect(story.receives(31_000, 2, times * 1_000_000).violates(eachJobIsSentOnce)).toBe(isWrong);
});

test.each([
  [1, false],
  [2, true],
])("attempt %i follows after a drain has interrupted attempt 1 (violation: %s)", (attempt, isWrong) => {
  const story = new QueueStory([memory, { drainMs: 3_000 }], 1).drains(30_000, 2, 3_000, "timeout");
  story.runs(29_000, 2, 1, 33_000, { event: "threw", isAborted: true }).runs(34_000, 1, attempt, 40_000);
  expect(story.violates(interruptionIsFree)).toBe(isWrong);
});

test.each([
  ["resolved", true],
  ["timeout", false],
])(
  "a job that finishes after its replicas have stopped must not run again if the drain has %s: %s",
  (code, isWrong) => {
    const story = new QueueStory([directory, {}], 1).drains(21_000, 1, 2_000).drains(22_000, 2, 5_000, code);
    story.runs(20_100, 2, 1, 26_000).starts(30_000, 0).runs(35_000, 3, 2, 36_000);
    expect(story.violates(gracefulStopRepeatsNothing)).toBe(isWrong);
  },
);

test.each([
  [true, false],
  [false, true],
])("days later, a finished job may be listed only as doubtful: %s", (isDoubtful, isWrong) => {
  const story = new QueueStory([directory], 1).runs(20_100, 1, 1, 20_200).audits({ isDoubtful });
  story.outage(50_000, { do: "skip", slot: 0, byMs: 48 * hourMs, forMs: 0 });
  expect(story.violates(finishedStaysFinished)).toBe(isWrong);
});

test.each([
  [3, { do: "full-disk" }, true],
  [2, { do: "full-disk" }, false],
  [2, { do: "clock", byMs: hourMs }, true],
  [2, { do: "freeze" }, false],
])("a due job of %i directories waits next to an idle worker during %o (violation: %s)", (count, fault, isWrong) => {
  const story = new QueueStory(Array(count).fill(directory), 2).outage(19_000, { ...fault, slot: 1, forMs: 20_000 });
  expect(story.runs(40_000, 1, 1, 40_010).violates(dueJobsStart)).toBe(isWrong);
});

test("the correction of a clock excuses an early start only if the process did not start with the error", () => {
  const story = new QueueStory([directory], 1).outage(30_000, { do: "clock", slot: 0, byMs: -hourMs, forMs: 8_000 });
  expect(earlinessMs(story.history, 20_000, 40_000)).toBeGreaterThan(hourMs);
  expect(earlinessMs(story.drains(30_000, 1, 100).starts(31_000, 0).history, 20_000, 40_000)).toBeLessThan(10);
});
