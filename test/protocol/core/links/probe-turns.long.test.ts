/** In a large network, peers contact their neighbors in turn. */
import { expect, test } from "vitest";
import { settled } from "../fanout/streams.ts";

async function idle() {
  const { world } = await settled(24);
  await world.run(40_000);
  world.frames = [];
  return world;
}

test("an idle peer takes about one turn per second, and most turns need no reply", async () => {
  const world = await idle();
  await world.run(40_000);
  expect(world.count(["heartbeat"]) / 24 / 40).toBeCloseTo(1, 0);
  expect(world.count(["probe"]) / 24 / 40).toBeLessThan(0.5);
});

test("a frozen peer is dead within 4.6 s, whichever peer probes next", async () => {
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

test("a peer survives a stall of 1.9 s that begins when one broken link gets it accused", async () => {
  const world = await idle();
  const seen = { suspect: [], dead: [] };
  for (const observer of world.peers)
    for (const type of ["suspect", "dead"]) observer.on(type, ({ peer }) => seen[type].push(peer.id));
  for (const victim of world.peers.slice(0, 8)) {
    await world.run(30_170);
    const { to } = world.frames.findLast(
      ({ from, message }) => from === victim.address && message.type === "heartbeat",
    );
    world.network.cut(to, victim.address);
    world.network.cut(victim.address, to);
    seen.suspect.length = 0;
    for (let ms = 0; ms < 12_000 && !seen.suspect.includes(victim.id); ms += 5) await world.run(5);
    expect(seen.suspect).toContain(victim.id);
    world.of(victim).process.freeze();
    await world.run(1_900);
    world.of(victim).process.thaw();
    await world.run(3_000);
    world.network.heal();
  }
  expect(seen.dead).toEqual([]);
});

test("a peer survives a stall of 2.9 s, whichever peer probes next", async () => {
  const world = await idle();
  const dead = [];
  for (const peer of world.peers) peer.on("dead", (event) => dead.push(event.peer.id));
  for (const victim of world.peers.slice(0, 12)) {
    world.of(victim).process.freeze();
    await world.run(2_900);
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
