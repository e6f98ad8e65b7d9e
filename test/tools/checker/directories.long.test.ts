/** The checker's workload for shared data directories. */
import { expect, test } from "vitest";
import { drawDirectoryPlan } from "../../../tools/checker/directories/draw-plan.ts";
import { simulateDirectories } from "../../../tools/checker/directories/simulate.ts";

test("the plans of CI have every layout and every kind of step", () => {
  const plans = Array.from({ length: 30 }, (_none, index) => drawDirectoryPlan(index + 1));
  const layouts = plans.map(({ directories, growth }) => (growth ? "growth" : directories.length));
  expect(new Set(layouts)).toEqual(new Set([1, 3, "growth"]));
  expect(new Set(plans.flatMap(({ steps }) => steps.map((step) => step.do)))).toEqual(
    new Set([
      "calls",
      "crash",
      "drain",
      "close",
      "retire",
      "freeze",
      "partition",
      "full-disk",
      "delete",
      "reset",
      "reset-pipes",
    ]),
  );
});

test("a plan keeps all guarantees, and runs deterministically", async () => {
  const [first, second] = [
    await simulateDirectories(drawDirectoryPlan(3)),
    await simulateDirectories(drawDirectoryPlan(3)),
  ];
  expect(first.violations).toEqual([]);
  expect(second.history.lines).toEqual(first.history.lines);
});

test("a wait gets its result although a merge has left the error of a crashed attempt in the job", async () => {
  const add = (atMs, slot, waitMs = 0) => ({ atMs, slot, do: "calls", stages: [[{ kind: "add", waitMs }]] });
  const { violations, history } = await simulateDirectories({
    randomSeed: 400_130,
    latencyMaxMs: 2,
    pipeLatencyMaxMs: 0,
    seeds: 0,
    contacts: 3,
    directories: [150, 150, 30],
    slots: [
      { directory: 0, concurrency: 0 },
      { directory: 1, concurrency: 4, queues: ["mail"] },
      { directory: 2, concurrency: 0 },
      { directory: 0, concurrency: 0 },
    ],
    waits: true,
    steps: [
      add(10_126, 1, 2_000),
      add(10_999, 2),
      { atMs: 11_000, slot: 1, do: "partition", others: [0, 2, 3], forMs: 6_136 },
      add(14_219, 2),
    ],
  });
  expect(violations).toEqual([]);
  expect(history.lines.flatMap((line) => (line.event === "waited" ? line.code : []))).toEqual(
    Array(3).fill("resolved"),
  );
});

test("a takeover is prompt long after the directory has been deleted twice", async () => {
  const { violations } = await simulateDirectories({
    randomSeed: 1,
    latencyMaxMs: 2,
    pipeLatencyMaxMs: 2,
    seeds: 0,
    contacts: 0,
    directories: [1],
    slots: [
      { directory: 0, concurrency: 4, queues: ["mail"] },
      { directory: 0, concurrency: 0, queues: ["mail"] },
    ],
    steps: [
      { atMs: 35_403, slot: 0, do: "delete", forMs: 1 },
      { atMs: 78_350, slot: 0, do: "delete", forMs: 1 },
      { atMs: 101_350, slot: 1, do: "close", downMs: 4_000 },
    ],
  });
  expect(violations).toEqual([]);
});

test("a deletion of long ago does not delay the replacement of a stalled holder", async () => {
  const { violations } = await simulateDirectories({
    randomSeed: 731_701_319,
    latencyMaxMs: 1,
    pipeLatencyMaxMs: 0,
    seeds: 0,
    contacts: 0,
    directories: [150],
    slots: [
      { directory: 0, changesAddress: true, concurrency: 0 },
      { directory: 0, concurrency: 0, queues: ["mail"] },
      { directory: 0, startMs: 45_821, concurrency: 0 },
    ],
    steps: [
      { atMs: 11_000, slot: 1, do: "freeze", forMs: 11_533 },
      { atMs: 43_533, slot: 0, do: "delete", forMs: 1 },
      { atMs: 43_660, slot: 0, do: "calls", stages: [[{ kind: "remove", key: "b" }]] },
      { atMs: 44_343, slot: 0, do: "drain", downMs: 0 },
      { atMs: 88_190, slot: 0, do: "freeze", forMs: 54_321 },
      { atMs: 88_195, slot: 1, do: "calls", stages: [[{ kind: "add" }]] },
    ],
  });
  expect(violations).toEqual([]);
});
