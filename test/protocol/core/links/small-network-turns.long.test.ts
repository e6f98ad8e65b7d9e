/** In a network of up to 13 peers, calm peers take turns too, and detect failures as they would without. */
import { expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { type PeerTuning, presets } from "../../../../src/protocol/core/config.ts";
import { heartbeatCapability } from "../../../../src/protocol/core/model/message.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";

/** A network whose upkeep has slowed down. `oldCount` of its peers appear to run a release without heartbeats. */
async function idle(size: number, oldCount = 0, tuning: PeerTuning = {}): Promise<ApiWorld> {
  const world = new ApiWorld({ bandwidth: "unlimited", tuning });
  world.alter = (message) => {
    if (message.type !== "hello" || !world.peers.slice(0, oldCount).some(({ id }) => id === message.self.id))
      return message;
    return { ...message, capabilities: message.capabilities & ~heartbeatCapability };
  };
  for (let i = 0; i < size; i++) {
    world.add();
    await world.run(170);
  }
  await world.run(80_000);
  world.frames = [];
  return world;
}

function deathsIn(world: ApiWorld): string[] {
  const dead: string[] = [];
  for (const peer of world.peers) peer.on("dead", (event) => dead.push(event.peer.id));
  return dead;
}

function neighborOf(world: ApiWorld, peer: Peer): Peer {
  return world.peers.find(({ id }) => id === peer.neighbors()[0]!.id)!;
}

test("an idle peer of twelve writes to a socket less than twice per second", async () => {
  const world = await idle(12);
  await world.run(160_000);
  const writeOf = ({ from, to, sentAt }: ApiWorld["frames"][number]): string => `${from} ${to} ${sentAt}`;
  const writesOf = (type?: string) =>
    new Set(world.frames.filter(({ message }) => (type ?? message.type) === message.type).map(writeOf));
  expect(writesOf().size / 12 / 160).toBeLessThan(1.8);
  // The digests of anti-entropy, every 8 s, share their writes with heartbeats.
  const heartbeats = writesOf("heartbeat");
  const shared = [...writesOf("summary")].filter((write) => heartbeats.has(write));
  expect(160 / (shared.length / 12)).toBeCloseTo(8, 0);
  // The sweep checks a peer about twice a minute.
  const checks = () => world.peers.reduce((sum, peer) => sum + peer.counters().checks, 0);
  const before = checks();
  await world.run(60_000);
  expect((checks() - before) / 12).toBeLessThan(3);
});

test.each([2, 3, 4])("%i peers take no turns", async (size) => {
  const world = await idle(size);
  await world.run(20_000);
  expect(world.count(["heartbeat"])).toBe(0);
});

test.each([0, 4])("a frozen peer is dead everywhere within 4.5 s, if %i of twelve peers are older", async (old) => {
  const world = await idle(12, old);
  const peers = [...world.peers];
  while (peers.length > 3) {
    const victim = peers.splice(peers.length % 2 === 0 ? 0 : -1, 1)[0]!;
    world.of(victim).process.freeze();
    await world.run(4_500);
    const statuses = peers.map((peer) => world.of(peer).process.core.peer(victim.id)?.status);
    expect(new Set(statuses)).toEqual(new Set(["dead"]));
    await world.run(30_230);
  }
});

test("a peer survives a stall of 2.5 s that begins when one broken link gets it accused", async () => {
  const world = await idle(12);
  const dead = deathsIn(world);
  const suspects = new Set<string>();
  for (const observer of world.peers) observer.on("suspect", ({ peer }) => suspects.add(peer.id));
  for (const victim of world.peers.slice(0, 8)) {
    await world.run(30_170);
    world.separate(victim, neighborOf(world, victim));
    suspects.clear();
    await world.until(
      (async () => {
        while (!suspects.has(victim.id)) await world.sleep(5);
      })(),
    );
    world.of(victim).process.freeze();
    await world.run(2_500);
    world.of(victim).process.thaw();
    await world.run(3_000);
    world.network.heal();
  }
  expect(dead).toEqual([]);
});

test("with the preset classic, a peer survives a stall as long as a probe, a check and the grace period", async () => {
  const world = await idle(6, 0, presets.classic);
  const dead = deathsIn(world);
  for (const victim of world.peers) {
    await world.run(203_000);
    world.of(victim).process.freeze();
    await world.run(18_700);
    world.of(victim).process.thaw();
  }
  expect(world.count(["heartbeat"])).toBeGreaterThan(0);
  expect(dead).toEqual([]);
});

test.each(["to", "from"])("a link that loses all packets %s a peer is dropped, and nobody dies", async (direction) => {
  const world = await idle(12);
  const dead = deathsIn(world);
  const one = world.peers[0]!;
  const other = neighborOf(world, one);
  const [from, to] = direction === "to" ? [other, one] : [one, other];
  world.network.cut(from.address, to.address);
  await world.run(7_000);
  expect(to.neighbors().map(({ id }) => id)).not.toContain(from.id);
  await world.run(20_000);
  expect(from.neighbors().map(({ id }) => id)).not.toContain(to.id);
  expect(dead).toEqual([]);
});
