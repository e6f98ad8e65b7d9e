import { describe, expect, test } from "vitest";
import { worldRegions } from "../../../src/sim/scenario/latency.ts";
import { runScenario, ScenarioRun } from "../../../src/sim/scenario/run.ts";
import {
  at,
  count,
  crash,
  freeze,
  heal,
  join,
  leave,
  partition,
  restart,
  type Scenario,
  scenario,
  share,
  these,
} from "../../../src/sim/scenario/scenario.ts";
import { shrinkScenario } from "../../../src/sim/scenario/shrink.ts";
import { swarmScenario } from "../../../src/sim/scenario/swarm.ts";
import type { TraceLine } from "../../../src/sim/trace/trace-lines.ts";
import { throughTheWire } from "../../support/core/world.ts";
import { seededRuns } from "../../support/seeded.ts";

/** A partition, crashes, a freeze, restarts, a join and a leave, in forty seconds. */
const eventful = scenario({
  randomSeed: 1,
  peers: 8,
  forMs: 40_000,
  network: { latency: worldRegions, lossRate: 0.01 },
  steps: [
    at(8_000, partition(share(0.5))),
    at(15_000, heal()),
    at(18_000, crash(count(2))),
    at(20_000, freeze(count(1), 4_000)),
    at(26_000, restart(1)),
    at(28_000, restart(1, { identity: "new", address: "new" })),
    at(30_000, join(1)),
    at(33_000, leave(count(1))),
  ],
});

describe("a scenario", () => {
  seededRuns("a scenario keeps the guarantees, and the same random seed repeats it", 2, (randomSeed) => {
    const played = { ...eventful, randomSeed };
    const lines: TraceLine[] = [];
    const report = runScenario(played, { trace: (line) => lines.push(line) });
    expect(report.violations).toEqual([]);
    expect(report.peers).toBe(8);
    expect(report.lastedMs).toBe(60_000);
    expect(lines.filter(({ peer }) => peer === 0).map(({ event }) => event)).toEqual([
      "partition",
      "heal",
      "crash",
      "freeze",
      "restart",
      "restart",
      "join",
      "leave",
    ]);
    expect(lines.some(({ event }) => event === "dead")).toBe(true);
    expect(runScenario(played).hash).toBe(report.hash);
    expect(runScenario({ ...eventful, randomSeed: randomSeed + 1 }).hash).not.toBe(report.hash);
  });

  test("encoding and decoding every message does not change a run", () => {
    const short = { ...eventful, forMs: 10_000, calmMs: 5_000 };
    expect(runScenario(short, { recheck: throughTheWire }).hash).toBe(runScenario(short).hash);
  });

  test("reports how many of the running peers each message has reached", () => {
    const quiet = scenario({
      peers: 5,
      forMs: 10_000,
      calmMs: 5_000,
      workload: { everyMs: 1_000, bytes: 0, from: "one" },
    });
    const { coverage } = runScenario(quiet);
    expect(coverage.length).toBeGreaterThan(7);
    for (const one of coverage.slice(2)) expect(one.reachedMs).toHaveLength(5);
  });

  test("selects the peers of a fault by their numbers", () => {
    const run = new ScenarioRun(scenario({ peers: 4, forMs: 5_000, steps: [at(2_000, crash(these(2, 3)))] }));
    run.to(3_000);
    expect(run.processes.map(({ number, isUp }) => [number, isUp])).toEqual([
      [1, true],
      [2, false],
      [3, false],
      [4, true],
    ]);
  });
});

describe("the guarantee monitor", () => {
  test("reports a message that is delivered twice, with the lines of its publication and delivery", () => {
    const run = new ScenarioRun(scenario({ peers: 3, forMs: 5_000 }));
    run.to(3_000);
    const life = run.processes[0]!;
    const [envelope] = life.core.retained("any")[0]!.messages;
    run.owner.arrived(life, envelope!, 1);
    expect(run.report().violations).toMatchObject([
      { promise: "once", lines: [{ event: "published" }, { event: "given", peer: life.number }] },
    ]);
    expect(run.isOver).toBe(true);
  });
});

describe("a swarm", () => {
  test("draws the same scenario from the same random seed, and a different one from another", () => {
    expect(swarmScenario(5)).toEqual(swarmScenario(5));
    expect(swarmScenario(5)).not.toEqual(swarmScenario(6));
  });
});

describe("shrinking", () => {
  test("keeps only what the failure needs, and never returns to a larger scenario", async () => {
    const fails = ({ steps, peers }: Scenario) => peers >= 5 && steps.some((step) => step.do === "freeze");
    const sizes: number[] = [];
    const progress = (smaller: Scenario) => sizes.push(smaller.peers + smaller.steps.length);
    const smallest = await shrinkScenario({ ...eventful, peers: 40 }, fails, { runsMax: 500, progress });
    expect(sizes).toEqual(sizes.toSorted((a, b) => b - a));
    expect(smallest.steps.map((step) => step.do)).toEqual(["freeze"]);
    expect(smallest.peers).toBe(5);
    expect(smallest.workload.everyMs).toBe(0);
  });
});
