/** The checker's calls of `waitFor`. */
import { afterEach, expect, test, vi } from "vitest";
import { JobWaits } from "../../../src/durable/queue/client/job-waits.ts";
import { drawDirectoryPlan } from "../../../tools/checker/directories/draw-plan.ts";
import { simulateDirectories } from "../../../tools/checker/directories/simulate.ts";
import { drawQueuePlan } from "../../../tools/checker/queues/draw-plan.ts";
import { simulateQueue } from "../../../tools/checker/queues/simulate.ts";
import { workloads } from "../../../tools/checker/workloads.ts";

afterEach(() => void vi.restoreAllMocks());

const simulate = {
  queues: (randomSeed: number) => simulateQueue({ ...drawQueuePlan(randomSeed), waits: true }),
  directories: (randomSeed: number) => simulateDirectories({ ...drawDirectoryPlan(randomSeed), waits: true }),
};
const names = ["queues", "directories"] as const;

test.each(names)("fresh seeds of %s wait for their jobs, and those that tests name stay as they are", (name) => {
  const waitsFrom = (first: number) => Array.from({ length: 11 }, (_, index) => workloads[name](first + index).waits);
  expect([waitsFrom(1).includes(true), waitsFrom(1_000_000).includes(true)]).toEqual([false, true]);
});

test.each(names.flatMap((name) => [1, 3, 4, 8].map((randomSeed) => [name, randomSeed] as const)))(
  "each wait ends as its job did in %s, seed %i",
  async (name, randomSeed) => {
    const { violations, history } = await simulate[name](randomSeed);
    expect(violations).toEqual([]);
    // A plan with features keeps no results, so its jobs have usually gone before the wait begins.
    const usualEnd = name === "queues" && drawQueuePlan(randomSeed).features !== undefined ? "gone" : "resolved";
    expect(history.lines.some((line) => line.event === "waited" && line.code === usualEnd)).toBe(true);
  },
);

test.each(names)("%s finds a wait that never ends, and one with a wrong result", async (name) => {
  const promises = async () => new Set((await simulate[name](3)).violations.map(({ promise }) => promise));
  vi.spyOn(JobWaits.prototype, "fetch").mockReturnValue();
  expect(await promises()).toContain("calls settle");
  vi.spyOn(JobWaits.prototype, "wait").mockResolvedValue("another run");
  expect(await promises()).toContain("result or stated error");
});
