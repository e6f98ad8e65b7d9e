import { expect } from "vitest";
import { type FleetReport, runFleet } from "../../../tools/lab/fleet/fleet.ts";
import { seededRuns } from "../../support/seeded.ts";
import { twoSlowCores } from "./slow-cores.ts";

const twoCores = { cores: 2 };
const coreEach = { cores: "each" } as const;

function expectNoLoss({ joinMs, failed, missing, falseDeaths }: FleetReport): void {
  expect(joinMs, "time to join").toBeDefined();
  expect({ failed, missing, falseDeaths }).toEqual({ failed: {}, missing: 0, falseDeaths: 0 });
}

/** Checks that no peer is suspected, and that the two cores are not saturated, as they would be in a collapse. */
function expectCalm({ last }: FleetReport): void {
  expect(last.suspicions, "suspicions in the last 10 s").toBe(0);
  expect(last.corePercent, "percent of a core in the last 10 s").toBeLessThan(150);
}

for (const [peers, joinLimitMs, p99Ms, runs] of [
  [32, 3_000, 500, 3],
  [64, 7_000, 2_000, 2],
] as const) {
  seededRuns(`${peers} peers on two cores start together, and stay calm`, runs, async (randomSeed) => {
    const report = await runFleet({ peers, processors: twoCores, randomSeed, joinLimitMs, forMs: 20_000 });
    expectNoLoss(report);
    expectCalm(report);
    for (const [kind, delays] of Object.entries(report.first.delays)) {
      expect(delays.p99Ms, `p99 of ${kind} in the first 10 s`).toBeLessThanOrEqual(p99Ms);
    }
  });
}

seededRuns("64 peers are calm 10 s after other programs have filled their machine", 1, async (randomSeed) => {
  const overload = { programs: 64, atMs: 5_000, forMs: 10_000 };
  const report = await runFleet({
    peers: 64,
    processors: twoCores,
    randomSeed,
    joinLimitMs: 7_000,
    forMs: 35_000,
    overload,
  });
  expect(report.joinMs, "time to join").toBeDefined();
  expect(report.falseDeaths).toBe(0);
  expectCalm(report);
});

seededRuns(
  "64 peers fail no call in a burst that fills their machine, and are calm 10 s later",
  1,
  async (randomSeed) => {
    const burst = { atMs: 5_000, forMs: 10_000 };
    const report = await runFleet({ peers: 64, processors: twoCores, randomSeed, burst, forMs: 35_000 });
    expectNoLoss(report);
    expectCalm(report);
  },
);

seededRuns("a slow start of 128 peers takes few dials and frames of news", 1, async (randomSeed) => {
  const { join, falseDeaths } = await runFleet({
    peers: 128,
    processors: twoSlowCores,
    randomSeed,
    forMs: 1_000,
  });
  expect(falseDeaths).toBe(0);
  expect(join.dials / 128, "dials of a peer").toBeLessThan(8.5);
  expect((join.frames.news! + join.frames.topics!) / 128, "frames of a peer").toBeLessThan(150);
});

seededRuns("128 peers that start together batch their news before any round trip is late", 1, async (randomSeed) => {
  const { join } = await runFleet({ peers: 128, processors: twoCores, randomSeed, forMs: 1_000 });
  expect((join.frames.news! + join.frames.topics!) / 128, "frames of a peer").toBeLessThan(100);
});

seededRuns("a caller has links to its neighbors and to responders only", 1, async (randomSeed) => {
  const report = await runFleet({ peers: 64, processors: coreEach, randomSeed, kinds: ["request"], forMs: 10_000 });
  expectNoLoss(report);
  // A link whose peers have just ceased to be neighbors may still be open.
  expect(report.links.stray).toBeLessThan(64);
});
