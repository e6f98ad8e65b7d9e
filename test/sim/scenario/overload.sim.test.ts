import { describe, expect, test } from "vitest";
import { runScenario, ScenarioRun } from "../../../src/sim/scenario/run.ts";
import {
  at,
  corrupt,
  count,
  crash,
  freeze,
  overload,
  publish,
  type Scenario,
  type ScenarioParts,
  scenario,
  share,
  these,
} from "../../../src/sim/scenario/scenario.ts";
import { shrinkScenario } from "../../../src/sim/scenario/shrink.ts";
import { swarmScenario } from "../../../src/sim/scenario/swarm.ts";
import type { TraceLine } from "../../../src/sim/trace/trace-lines.ts";
import { regression } from "../../support/regressions.ts";
import { seededRuns } from "../../support/seeded.ts";

const small: ScenarioParts = { peers: 4, seeds: 1, forMs: 15_000, processors: { cores: "each" } };

describe("the guarantee monitor of a run with simulated CPU time", () => {
  /** The violations if peer 1 says after 10 s that peer 2 is dead. */
  function afterDeath(parts: ScenarioParts): string[] {
    const run = new ScenarioRun(scenario({ ...small, ...parts }));
    run.to(10_000);
    const [observer, subject] = run.processes;
    run.owner.onEvent(observer!, { type: "dead", peer: subject!.core.peer(subject!.id) } as never);
    return run.violations.map(({ promise }) => promise);
  }

  test.each<[string, ScenarioParts]>([
    ["that has just started", {}],
    ["that shares its core with other programs", { steps: [at(2_000, overload(20, 10_000, these(1, 2)))] }],
    ["that publishes a burst", { steps: [at(9_000, publish(these(2), 20, 64))] }],
    ["while a third peer is starved", { steps: [at(2_000, overload(1e6, 10_000, these(4)))] }],
  ])("reports a dead event for a peer %s", (_what, parts) => {
    expect(afterDeath(parts)).toEqual(["alive means alive"]);
  });

  test.each<[string, ScenarioParts]>([
    ["that is starved", { steps: [at(2_000, overload(1e6, 10_000, these(2)))] }],
    ["that was starved", { steps: [at(2_000, overload(1e6, 5_000, these(2)))] }],
    ["if the observer is starved", { steps: [at(2_000, overload(1e6, 10_000, these(1)))] }],
    ["that was frozen", { steps: [at(2_000, freeze(these(2), 1_000))] }],
    [
      "whose relay may be starved",
      { network: { undialableShare: 0.5 }, steps: [at(2_000, overload(1e6, 10_000, these(3)))] },
    ],
  ])("excuses a dead event for a peer %s", (_what, parts) => {
    expect(afterDeath(parts)).toEqual([]);
  });

  test("traces a starved peer, which is declared dead and comes back", () => {
    const lines: TraceLine[] = [];
    const steps = [at(2_000, overload(1e6, 12_000, these(2))), at(2_000, freeze(these(3), 4_000))];
    const report = runScenario(scenario({ ...small, peers: 6, steps }), { trace: (line) => lines.push(line) });
    expect(lines.find(({ event }) => event === "overload")).toMatchObject({ at: 2_000, programs: 1e6, peers: [2] });
    expect(lines.filter(({ event }) => event === "starved").map(({ peer }) => peer)).toEqual([2]);
    expect(lines.some(({ event, address }) => event === "dead" && address === "10.0.0.2:5000")).toBe(true);
    expect(report.work!.worstLagMs).toBeGreaterThan(10_000);
    expect(report.violations).toEqual([]);
  });

  test.each<[string, ScenarioParts, RegExp]>([
    [
      "never returns to idle traffic",
      { peers: 3, config: { links: { probeIntervalMs: 20 } } },
      /still makes [\d.]+ frames/,
    ],
    ["keeps its CPU saturated", { processors: { cores: 1, costs: { frameMs: 300 } } }, /wait for a CPU/],
  ])("reports a network that %s", (_what, parts, message) => {
    const { violations } = runScenario(scenario({ ...small, forMs: 2_000, ...parts }), { promises: ["calm again"] });
    expect(violations).toMatchObject([{ promise: "calm again", message: expect.stringMatching(message) }]);
  });

  test("recovery from overload is not required while a flooder runs", () => {
    const flooded = scenario({
      ...small,
      forMs: 2_000,
      calmMs: 11_000,
      steps: [at(1_000, corrupt(these(2), "flooder"))],
    });
    expect(runScenario(flooded, { promises: ["calm again"] }).violations).toEqual([]);
  });
});

describe("a swarm", () => {
  const numbers = Array.from({ length: 200 }, (_, index) => index + 1);

  test("draws shared cores, simultaneous starts, competing programs and bursts", () => {
    // A run with nothing but one burst is rare.
    const all = Array.from({ length: 2_000 }, (_, index) => swarmScenario(index + 1));
    const drawn = all.filter(({ processors }) => processors);
    expect(new Set(drawn.map(({ processors }) => processors!.cores))).toEqual(new Set([1, 2, "each"]));
    expect(drawn.some(({ joinEveryMs }) => joinEveryMs === 0)).toBe(true);
    for (const kind of ["overload", "publish"]) {
      expect(drawn.some(({ steps }) => steps.every((step) => step.do === kind))).toBe(true);
    }
  });

  test("simulates no CPU time if overload is excluded", () => {
    for (const number of numbers) expect(swarmScenario(number, { without: ["overload"] }).processors).toBeUndefined();
  });
});

test("shrinking drops the processors and their overloads, unless the failure needs them", async () => {
  const processors = { cores: 1, costs: { frameMs: 1 } };
  const first = scenario({ ...small, processors, steps: [at(0, overload(8, 500)), at(0, freeze(these(1), 500))] });
  const shrunk = (kind: string) =>
    shrinkScenario(first, (one: Scenario) => scenario(one).steps.some((step) => step.do === kind), { runsMax: 100 });
  expect((await shrunk("freeze")).processors).toBeUndefined();
  expect(await shrunk("overload")).toMatchObject({ processors: { cores: 1 }, steps: [{ do: "overload" }] });
});

describe("peers that compete for CPU are not declared dead by peers that are not overloaded", () => {
  const crowded = regression("crowded-cores");

  test("in the saved scenario that found this bug", () => {
    expect(runScenario(crowded).violations).toEqual([]);
  });

  seededRuns("while recent crashes speed up the health checks", 12, (randomSeed) => {
    const steps = [at(3_000, crash(count(3))), at(5_900, overload(128, 6_000, share(0.3)))];
    const run = scenario({ ...crowded, randomSeed, peers: 20, forMs: 13_000, calmMs: 2_000, steps });
    expect(runScenario(run, { promises: ["alive means alive"] }).violations).toEqual([]);
  });
});

test("undialable peers that all call each other at once on one core leave no suspect behind", () => {
  expect(runScenario(regression("undialable-on-one-core")).violations).toEqual([]);
});
