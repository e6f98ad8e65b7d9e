import { expect, test } from "vitest";
import { PeerWorld } from "../../support/core/peer-world.ts";

test("a peer that joins counts its dials, and the repairs that bring it the history", () => {
  const world = new PeerWorld(1).grow(4);
  world.publish(world.any());
  world.run(5_000);
  expect(world.peers.map(({ core }) => core.counters.repairs)).toEqual([0, 0, 0, 0]);
  const late = world.start();
  world.run(5_000);
  expect(late.core.counters.dials).toBeGreaterThan(0);
  expect(late.core.counters).toMatchObject({ delivered: 1, repairs: 1 });
});

test("the health check of a killed neighbor and its dial are both counted", () => {
  const world = new PeerWorld(1).grow(2);
  const [survivor, victim] = world.peers;
  const before = survivor!.core.counters;
  world.kill(victim!);
  world.run(5_000);
  expect(survivor!.core.counters.checks).toBeGreaterThan(before.checks);
  expect(survivor!.core.counters.dials).toBeGreaterThan(before.dials);
});
