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

test("the other neighbors confirm a freeze during its grace period", async () => {
  const world = await idle();
  const peers = [...world.peers];
  const times = { suspect: [], dead: [] };
  for (const type of ["suspect", "dead"]) peers.at(-1).on(type, () => times[type].push(world.network.now));
  for (const victim of peers.slice(0, 8)) {
    world.of(victim).process.freeze();
    for (let ms = 0; ms < 5_000; ms += 10) await world.run(10);
    await world.run(15_170);
  }
  expect(times.dead.map((at, index) => at - times.suspect[index])).toEqual(Array(8).fill(800));
});

test("a peer survives a stall of 2.5 s, whoever's turn it is", async () => {
  const world = await idle();
  const dead = [];
  for (const peer of world.peers) peer.on("dead", ({ id }) => dead.push(id));
  for (const victim of world.peers.slice(0, 12)) {
    world.of(victim).process.freeze();
    await world.run(2_500);
    world.of(victim).process.thaw();
    await world.run(30_170);
  }
  expect(dead).toEqual([]);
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
