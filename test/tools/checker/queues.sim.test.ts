/** The checker's plans with a durable queue, and which losses it excuses. */
import { afterEach, expect, test, vi } from "vitest";
import { QueueHandle } from "../../../src/durable/queue/entry/handle.ts";
import type { Plan } from "../../../tools/checker/common/plan.ts";
import { withContacts } from "../../../tools/checker/queues/draw-contacts.ts";
import { drawFirstStartPlan } from "../../../tools/checker/queues/draw-first-starts.ts";
import { simulateQueue } from "../../../tools/checker/queues/simulate.ts";
import { recoveryOf } from "../../../tools/checker/queues/volumes.ts";
import { workloads } from "../../../tools/checker/workloads.ts";
import { seededRuns } from "../../support/seeded.ts";

afterEach(() => void vi.restoreAllMocks());

const calls = (atMs, ...all) => ({ atMs, slot: 0, do: "calls", stages: all.map((call) => [call]) });

function planOf(store, ...steps): Plan {
  const slots = [0, 1].map(() => ({ concurrency: 1, store }));
  return withContacts({ randomSeed: 1, latencyMaxMs: 2, seeds: 1, contacts: 0, queue: { copies: 2 }, slots, steps });
}

seededRuns("random plans keep the queue's guarantees, and determine their runs", 1, async (randomSeed) => {
  const plan = workloads.queues(randomSeed);
  const [one, other] = [await simulateQueue(plan), await simulateQueue(JSON.parse(JSON.stringify(plan)))];
  expect(one.violations).toEqual([]);
  expect(other.history.lines).toEqual(one.history.lines);
});

seededRuns("directories that could found a queue again lose no call, and need no excuse", 7, async (randomSeed) => {
  const report = await simulateQueue(drawFirstStartPlan(randomSeed));
  expect(report).toMatchObject({ violations: [], jobs: { atRisk: 0 } });
  expect(report.coverage.checked).toBe(report.coverage.confirmed);
});

test("two directories wait after the loss of one disk, and their recovery loses no job", async () => {
  const wipe = { atMs: 3_000, slot: 1, do: "crash", downMs: 100, disk: "wiped" };
  const report = await simulateQueue(planOf("directory", calls(2_000, { kind: "add", delayMs: 20_000 }), wipe));
  expect(report).toMatchObject({ violations: [], jobs: { atRisk: 0 } });
  expect(recoveryOf(report.history)).toBeDefined();
});

test.each([
  ["both copies in memory are killed at once", "memory", 0, undefined, 1],
  ["there is time for a repair between two kills", "memory", 12_000, undefined, 0],
  ["both disks lose power", "directory", 0, "power-loss", 0],
  ["both disks are wiped", "directory", 0, "wiped", 1],
])("a loss is excused only without a surviving copy: %s", async (_name, store, gapMs, disk, lost) => {
  const kills = [0, 1].map((slot) => ({ atMs: 3_000 + slot * gapMs, slot, do: "crash", downMs: 100, disk }));
  const report = await simulateQueue(planOf(store, calls(2_000, { kind: "add", delayMs: 20_000 }), ...kills));
  expect(report).toMatchObject({ violations: [], jobs: { atRisk: lost, excused: lost } });
});

test.each([
  ["no other replica runs", 1, 1],
  ["another replica could take the jobs", 2, 0],
])(
  "a stale disk after a drain excuses a loss only if no replica could take the jobs: %s",
  async (_name, replicas, lost) => {
    const drain = { atMs: 8_000, slot: 0, do: "drain", downMs: 100, disk: "stale" };
    const add = calls(7_000, { kind: "add", delayMs: 20_000 });
    const plan = planOf("directory", { atMs: 6_000, slot: 0, do: "backup" }, add, drain);
    const slots = plan.slots.slice(0, replicas);
    const report = await simulateQueue(withContacts({ ...plan, queue: { copies: 1 }, slots }));
    expect(report).toMatchObject({ violations: [], jobs: { atRisk: lost, excused: lost } });
  },
);

test.each([
  ["retry", QueueHandle, true, { refuses: true }, [{ kind: "retry" }]],
  ["remove", QueueHandle, true, { delayMs: 5_000 }, [{ kind: "remove" }]],
  ["resume", QueueHandle, undefined, {}, [{ kind: "pause" }, { kind: "resume" }]],
])("it is a violation if %s does nothing", async (method, owner, result, job, later) => {
  const plan = planOf("directory", calls(2_000, { kind: "add", ...job }), calls(3_000, ...later));
  expect((await simulateQueue(plan)).violations).toEqual([]);
  vi.spyOn(owner.prototype, method).mockReturnValue(result);
  const promises = (await simulateQueue(plan)).violations.map(({ promise }) => promise);
  // The removed job starts, which its sequential model rejects too.
  expect(promises).toEqual([...(method === "remove" ? ["like a single server"] : []), "commands take effect"]);
});

/** A poison job crashes one replica, whose replacement is cut off. The other replica drains meanwhile. */
function strandedPlan(...others): Plan {
  const poison = { kind: "add", crashes: true, waitMs: 1_500 };
  const cut = { atMs: 6_300, slot: 0, do: "cut", others: [1], forMs: 25_000 };
  const drain = { atMs: 8_000, slot: 0, do: "drain", downMs: 1_500 };
  return { ...planOf("memory", calls(4_500, ...others, poison), cut, drain), seeds: 0, contacts: 1 };
}

test("a loss is excused if the only job that is left crashes the last replica in memory during its drain", async () => {
  const report = await simulateQueue(strandedPlan());
  expect(report).toMatchObject({ violations: [], jobs: { atRisk: 1, excused: 1 } });
});

test("a job that has met a crash takes no other job with the last replica", async () => {
  const plan = strandedPlan({ kind: "add", delayMs: 60_000 });
  expect(await simulateQueue(plan)).toMatchObject({ violations: [], jobs: { excused: 0 } });
});
