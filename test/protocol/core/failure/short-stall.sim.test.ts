/** What a stall costs a peer with the default timeouts. test/peer/net/ has the same stalls in real processes. */
import { expect } from "vitest";
import { newsOf, PeerWorld } from "../../../support/core/peer-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

function stall(world, forMs) {
  const stalled = world.peers[1];
  stalled.process.freeze();
  world.run(forMs);
  stalled.process.thaw();
  return stalled;
}

seededRuns("a peer that stalls for 1.5 s is not declared dead, and declares no other peer dead", 6, (randomSeed) => {
  const world = new PeerWorld(randomSeed).grow(5);
  stall(world, 1_500);
  world.run(10_000);
  expect(world.peers.flatMap(newsOf).filter(({ type }) => type === "dead")).toEqual([]);
  expect(world.directoryFaults()).toEqual([]);
});

seededRuns("one of 20 peers that stalls for 14 s is back within 5 s, and no other is suspected", 3, (randomSeed) => {
  const world = new PeerWorld(randomSeed).grow(20);
  const stalled = stall(world, 14_000);
  const others = world.peers.filter((peer) => peer !== stalled);
  for (const { core } of others) expect(core.peer(stalled.id)?.status).toBe("dead");
  expect(world.agreesWithin(5_000)).toBe(true);
  expect(others.flatMap(newsOf).filter(({ type, id }) => type === "suspect" && id !== stalled.id)).toEqual([]);
});
