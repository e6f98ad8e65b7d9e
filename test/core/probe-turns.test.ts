/** In a large network, peers probe their neighbors in turn. */
import { expect, test } from "vitest";
import { settled } from "./straight/streams.js";

async function idle() {
  const { world } = await settled(24);
  await world.run(40_000);
  world.frames = [];
  return world;
}

test("an idle peer sends about one probe per second", async () => {
  const world = await idle();
  await world.run(20_000);
  expect(world.count(["probe"]) / 24 / 20).toBeCloseTo(1, 0);
});

test("a frozen peer is dead within 4.6 s, whoever's turn it is", async () => {
  const world = await idle();
  const peers = [...world.peers];
  for (const victim of peers.splice(0, 6)) {
    world.of(victim).process.freeze();
    await world.run(4_600);
    const statuses = peers.map((peer) => world.of(peer).process.core.peer(victim.id).status);
    expect(new Set(statuses)).toEqual(new Set(["dead"]));
    await world.run(15_570);
  }
});

test("a killed peer costs each other peer few checks", async () => {
  const world = await idle();
  const [victim, ...peers] = world.peers;
  const checks = () => peers.reduce((sum, peer) => sum + peer.counters().checks, 0);
  const before = checks();
  world.of(victim).process.crash();
  await world.run(4_000);
  expect((checks() - before) / peers.length).toBeLessThan(4);
});
