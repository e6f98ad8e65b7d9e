/** A checker that could not fail would prove nothing. */
import { join } from "node:path";
import { assert, expect, test, vi } from "vitest";
import { bundle } from "../../../tools/checker/bundle.ts";
import type { Plan } from "../../../tools/checker/common/plan.ts";
import { type PlantedBug, plantedBugs } from "../../../tools/checker/planted-bugs.ts";
import { Simulator } from "../../../tools/checker/simulator.ts";
import { SimulatorPool } from "../../../tools/checker/simulator-pool.ts";
import { workloads } from "../../../tools/checker/workloads.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { eventsOfChecker } from "../../tools/checker/run-checker.ts";

// More at once would starve the other tests.
vi.setConfig({ maxConcurrency: 2 });

const seedsMax = 2_000;
const folder = tempFolder();
const unplanted = join(folder, "unplanted.mjs");
await bundle("tools/checker/thread.ts", unplanted);
const control = closedAtEnd(new SimulatorPool(unplanted, 2));

/** Tries the seed that has found the bug before, and then all from 1, or from 100,000 for the newer plans. */
async function search(name: string, bug: PlantedBug): Promise<Plan | undefined> {
  const script = join(folder, `${name}.mjs`);
  await bundle("tools/checker/thread.ts", script, bug.edits);
  const simulator = new Simulator(script);
  const first = bug.foundBy < 100_000 ? 1 : 100_000;
  try {
    for (const randomSeed of new Set([bug.foundBy, ...Array.from({ length: seedsMax }, (_none, at) => first + at)])) {
      const plan = workloads[bug.workload ?? "peers"](randomSeed);
      if (bug.needs?.(plan) === false) continue;
      if ((await simulator.run(plan)).violations.some(({ promise }) => promise === bug.violates)) return plan;
    }
    return undefined;
  } finally {
    await simulator.close();
  }
}

test.concurrent.each(Object.entries(plantedBugs))(
  "random plans find the planted bug %s",
  { timeout: 900_000 },
  async (name, bug) => {
    const plan = await search(name, bug);
    assert(plan !== undefined, `none of ${seedsMax} plans violates "${bug.violates}"`);
    if (plan.randomSeed !== bug.foundBy) console.warn(`to save this search, give ${name} foundBy: ${plan.randomSeed}`);
    expect((await control.run(plan)).violations, "without the bug").toEqual([]);
  },
);

test("the command stops at the first plan that shows a planted bug", async () => {
  const { code, events, stderr } = await eventsOfChecker("--plant", "short-delay", "--runs", `${seedsMax}`);
  const [found, summary] = events.slice(-2);
  expect([code, found?.violations[0].promise], stderr).toEqual([1, "no early start"]);
  expect(summary).toMatchObject({ runs: found.randomSeed, failed: 1 });
});

test.each([
  ["an endless loop", "for (;;);"],
  ["uncaught Error: stray", 'void Promise.reject(new Error("stray"));'],
])("a run that ends in %s is a violation", async (text, code) => {
  const script = join(tempFolder(), "thread.mjs");
  const from = "drainHooks.begin(limitMs!);";
  await bundle("tools/checker/thread.ts", script, [
    { file: "src/peer/api/shutdown/graceful-shutdown.ts", from, to: code + from },
  ]);
  const simulator = new Simulator(script, 5_000);
  atEnd(() => simulator.close());
  const plan = { randomSeed: 1, latencyMaxMs: 1, seeds: 0, contacts: 1, slots: [{ concurrency: 1 }], steps: [] };
  const { violations } = await simulator.run(plan);
  expect(violations).toMatchObject([{ promise: "host keeps running", message: expect.stringContaining(text) }]);
});
