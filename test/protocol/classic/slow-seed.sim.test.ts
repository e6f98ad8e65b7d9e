import { expect } from "vitest";
import { at, latency, runScenario, scenario } from "../../../src/sim/index.ts";
import { seededRuns } from "../../support/seeded.ts";

seededRuns("peers that mistook a slow seed for a classic one stop speaking that dialect", 3, (randomSeed) => {
  const lastAt = new Map<string, number>();
  const slowStart = scenario({
    randomSeed,
    peers: 14,
    seeds: 1,
    joinEveryMs: 200,
    forMs: 120_000,
    config: { overlay: { activeViewMax: 3, passiveViewMax: 3 } },
    workload: { everyMs: 1_000, bytes: 0, from: "random" },
    steps: [at(0, latency({ kind: "constant", ms: 1_100 }, 6_000))],
  });
  const { violations } = runScenario(slowStart, {
    travelled: ({ message, at }) => lastAt.set("text" in message ? "text" : message.type, at),
  });
  expect(violations).toEqual([]);
  expect(lastAt.has("registration"), "the seed was taken for a classic one").toBe(true);
  for (const type of ["registration", "connect-request", "text"])
    expect(lastAt.get(type) ?? 0, type).toBeLessThan(60_000);
});
