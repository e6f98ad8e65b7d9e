/** Peers that start together on few cores carry the load of services. `npm run lab -- fleet` shows such a run. */
import { join } from "node:path";
import { expect } from "vitest";
import { bundle } from "../../../tools/checker/bundle.js";
import { type FleetReport, runFleet } from "../../../tools/lab/fleet/fleet.js";
import { tempFolder } from "../../support/cleanup.js";
import { seededRuns } from "../../support/seeded.js";

const twoCores = { cores: 2 };
// With these costs the join takes about as long as that of real processes, whose caches are cold at each turn.
const twoSlowCores = { cores: 2, costs: { handshakeMs: 8, verifyMs: 0.5, frameMs: 0.15 } };
const coreEach = { cores: "each" } as const;

function expectNoLoss({ joinMs, failed, missing, falseDeaths }: FleetReport): void {
  expect(joinMs, "time to join").toBeDefined();
  expect({ failed, missing, falseDeaths }).toEqual({ failed: {}, missing: 0, falseDeaths: 0 });
}

/** Nobody is suspected, and the two cores are not full: a collapse takes all of both. */
function expectCalm({ last }: FleetReport): void {
  expect(last.suspicions, "suspicions in the last 10 s").toBe(0);
  expect(last.corePercent, "percent of a core in the last 10 s").toBeLessThan(150);
}

for (const [peers, joinLimitMs, p99Ms, runs] of [
  [32, 3_000, 500, 9],
  [64, 7_000, 2_000, 6],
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

seededRuns("64 peers are calm 10 s after other programs have filled their machine", 3, async (randomSeed) => {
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
  3,
  async (randomSeed) => {
    const burst = { atMs: 5_000, forMs: 10_000 };
    const report = await runFleet({ peers: 64, processors: twoCores, randomSeed, burst, forMs: 35_000 });
    expectNoLoss(report);
    expectCalm(report);
  },
);

seededRuns("a slow start of 128 peers takes few dials and frames of news", 3, async (randomSeed) => {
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

seededRuns("128 peers that start together batch their news before any round trip is late", 3, async (randomSeed) => {
  const { join } = await runFleet({ peers: 128, processors: twoCores, randomSeed, forMs: 1_000 });
  expect((join.frames.news! + join.frames.topics!) / 128, "frames of a peer").toBeLessThan(100);
});

// In a saturated fleet, the delays of two random seeds differ by more than this rule saves. No fixed bound can tell
// whether it works, so each run is compared with the same run without the rule.
seededRuns(
  "a saturated fleet delivers its queued broadcasts before it builds links",
  3,
  async (randomSeed) => {
    const script = join(tempFolder(), "eager-fleet.mjs");
    await bundle("tools/lab/fleet/fleet.ts", script, [
      { file: "src/core/timing/dial-queue.ts", from: "dialTrips * this.#delays.queueingMs > yieldMs", to: "false" },
    ]);
    const options = { peers: 128, processors: twoSlowCores, randomSeed };
    const { last, failed, falseDeaths } = await runFleet(options);
    const eager = await (await import(script)).runFleet(options);
    expect({ failed, falseDeaths }).toEqual({ failed: {}, falseDeaths: 0 });
    expect(last.dials, "dials in the last 10 s").toBeLessThan(eager.last.dials);
    expect(last.delays.publish!.p99Ms, "p99 in the last 10 s").toBeLessThan(eager.last.delays.publish.p99Ms);
  },
  { timeoutMs: 300_000 },
);

seededRuns("a caller has links to its neighbors and to responders only", 3, async (randomSeed) => {
  const report = await runFleet({ peers: 64, processors: coreEach, randomSeed, kinds: ["request"], forMs: 10_000 });
  expectNoLoss(report);
  // A link whose peers have just ceased to be neighbors may still stand.
  expect(report.links.stray).toBeLessThan(64);
});
