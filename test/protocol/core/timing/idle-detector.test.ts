import { describe, expect, test } from "vitest";
import { IdleDetector } from "../../../../src/protocol/core/timing/idle-detector.ts";
import { ExperimentWorld } from "../../../../tools/lab/experiments/world.ts";

describe("idle detection", () => {
  test("a peer is idle from 30 s after the last change until the next one", () => {
    const idleDetector = new IdleDetector();
    expect(idleDetector.factor(0)).toBe(4);
    expect(idleDetector.markActive(100)).toBe(true);
    expect(idleDetector.markActive(200)).toBe(false);
    expect(idleDetector.factor(30_199)).toBe(1);
    expect(idleDetector.factor(30_200)).toBe(4);
    expect(idleDetector.markActive(30_300)).toBe(true);
    expect(idleDetector.factor(30_300)).toBe(1);
  });

  test("idle peers seldom check non-neighbors, and a death speeds the checks up", () => {
    // As in a large network, where each look is a dial.
    const world = new ExperimentWorld(7, { broadcast: { straightPeersMax: 0 } }, { seeds: 0 });
    world.grow(12, { settleMs: 10_000 });
    const dialsIn = (forMs: number) => {
      const before = world.network.counters.dials;
      world.network.run(forMs);
      return world.network.counters.dials - before;
    };
    const young = dialsIn(15_000);
    world.network.run(60_000);
    const still = dialsIn(15_000);
    world.peers[2]!.process.crash();
    world.network.run(3_000);
    const afterDeath = dialsIn(15_000);
    expect(still).toBeLessThan(young / 2);
    expect(afterDeath).toBeGreaterThan(2 * still);
  });
});
