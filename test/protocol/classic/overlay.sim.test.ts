import { describe, expect, test } from "vitest";
import { oneWayLinks } from "../../support/graph.ts";
import { seededRuns } from "../../support/seeded.ts";
import { ClassicWorld, deliveredTo, type SimPeer } from "./classic-peers.ts";

describe("the overlay of classic peers", () => {
  for (const peers of [2, 3, 5, 6, 10, 20, 50]) {
    const runs = peers > 20 ? 2 : 3;
    seededRuns(`${peers} peers started one after the other are connected as soon as they have joined`, 3, (seed) => {
      const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(peers, 300);
      expect(world.network.runUntil(() => world.allJoined(), 10_000)).toBe(true);
      expect(
        world.network.runUntil(() => world.whole(), 5_000),
        "whole within 5 s",
      ).toBe(true);
      world.run(60_000);
      expect(world.components()).toBe(1);
      expect(oneWayLinks(world.graph())).toEqual([]);
    });

    seededRuns(`${peers} peers started in the same moment hear each other from the first message on`, runs, (seed) => {
      const world = new ClassicWorld(seed, { seeds: 3, peer: { messages: 3, messageIntervalMs: 1_000 } }).startPeers(
        peers,
        0,
      );
      world.run(20_000);
      expect(world.published.length).toBe(peers * 3);
      expect(world.missing()).toEqual([]);
      expect(world.repeated()).toEqual([]);
    });
  }

  test("the first of several peers to register hears all messages, even if no other chooses it", () => {
    const world = new ClassicWorld(107, { seeds: 3, peer: { messages: 3, messageIntervalMs: 1_000 } }).startPeers(6, 0);
    world.run(20_000);
    expect(world.missing()).toEqual([]);
  });

  seededRuns("every message reaches every peer that had joined when it was published, and once", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3, peer: { messages: 10 } }).startPeers(20, 400);
    world.run(70_000);
    expect(world.published.length).toBe(200);
    expect(world.missing()).toEqual([]);
    expect(world.repeated()).toEqual([]);
  });

  seededRuns("every message arrives once over links with 5 % loss", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3, peer: { messages: 10 }, network: { lossRate: 0.05 } }).startPeers(
      12,
      400,
    );
    world.run(100_000);
    expect(world.published.length).toBe(120);
    expect(world.missing()).toEqual([]);
    expect(world.repeated()).toEqual([]);
  });

  test("peers exceed 4 neighbors only to admit a peer that lacks links, and fewer than 1 % exceed 9", () => {
    const degrees: number[] = [];
    for (let seed = 1; seed <= 8; seed++) {
      const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(40, 300);
      world.run(30_000);
      for (const peer of world.alive) degrees.push(peer.core.neighbors().length);
    }
    // A peer accepts 8. Its own requests, for the ladder rule and for two neighbors, may be answered after that.
    expect(degrees.filter((degree) => degree > 9).length / degrees.length).toBeLessThan(0.01);
    expect(Math.max(...degrees)).toBeLessThanOrEqual(16);
    expect(degrees.filter((degree) => degree > 4).length / degrees.length).toBeLessThan(0.2);
  });

  seededRuns("survivors re-link by themselves when a third of the peers is killed at once", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(15, 300);
    world.run(20_000);
    for (const peer of world.peers.slice(0, 5)) peer.process.crash();
    // One round of liveness tests notices all of them.
    expect(
      world.network.runUntil(() => world.whole(), 20_000),
      "whole again within 20 s",
    ).toBe(true);
    const text = world.publish(world.alive[0]!);
    world.run(2_000);
    for (const peer of world.alive.slice(1)) expect(deliveredTo(peer).filter((one) => one === text)).toHaveLength(1);
  });

  seededRuns("a neighbor that a message can't reach is replaced without waiting for a liveness test", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(8, 300);
    world.run(20_000);
    const dead = world.peers[2]!;
    dead.process.crash();
    world.publish(world.alive[0]!);
    world.run(1_000);
    for (const peer of world.alive) expect(peer.core.neighbors()).not.toContain(dead.address);
    expect(world.whole(), world.describe()).toBe(true);
  });

  seededRuns("a peer whose only neighbor dies finds another within a liveness round", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(8, 300);
    world.run(20_000);
    const [lonely, only] = world.peers as [SimPeer, SimPeer];
    // Cut off with one other, until it has given up the rest.
    world.network.partition([[lonely.address, only.address]]);
    world.run(60_000);
    expect(lonely.core.neighbors()).toEqual([only.address]);
    world.network.heal();
    only.process.crash();
    const found = () => world.whole() && lonely.core.neighbors().length > 0;
    expect(world.network.runUntil(found, 20_000)).toBe(true);
  });

  seededRuns("a partitioned network reconnects after the partition heals", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(12, 300);
    world.run(20_000);
    const half = world.peers.slice(0, 6).map((peer) => peer.address);
    world.network.partition([[...half, world.seeds[0]!.address]]);
    world.run(90_000);
    world.network.heal();
    expect(world.network.runUntil(() => world.whole(), 60_000)).toBe(true);
  });

  seededRuns("a peer that was stopped for two minutes is linked two-way again soon after", 2, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(10, 300);
    world.run(20_000);
    const sleeper = world.peers[4]!;
    sleeper.process.freeze();
    world.run(120_000);
    for (const seed of world.seeds) expect(seed.core.peers()).not.toContain(sleeper.address);
    sleeper.process.thaw();
    const back = () => world.whole() && sleeper.core.neighbors().length > 0;
    world.network.runUntil(back, 60_000);
    expect(world.whole(), world.describe()).toBe(true);
    world.run(12_000);
    expect(world.holding(sleeper.address).length).toBeGreaterThan(1);
  });

  seededRuns("a requester that never hears of its acceptance leaves no one-way link behind", 4, (seed) => {
    const world = new ClassicWorld(seed, { seeds: 3, network: { lossRate: 0.2, latencyMs: [10, 900] } }).startPeers(
      10,
      300,
    );
    world.run(30_000);
    world.network.setLoss(0);
    world.network.setLatency([10, 50]);
    world.network.runUntil(() => world.whole(), 120_000);
    expect(world.whole(), world.describe()).toBe(true);
  });

  seededRuns("any schedule of crashes, stops, cuts and restarts ends in one connected overlay", 3, anySchedule);

  // A neighbor drops the peer and links to it again. The peer then restarts while cut off, unaware of that link.
  test("the overlay also reconnects if a peer is linked again just before it restarts", () => anySchedule(307));
});

function anySchedule(seed: number): void {
  const lossy = seed % 2 === 0;
  const world = new ClassicWorld(seed, { seeds: 3 }).startPeers(12, 300);
  for (let i = 0; i < 12; i++) {
    world.run(1_000 + world.random.below(20_000));
    const peer = world.any();
    switch (world.random.below(6)) {
      case 0:
        if (peer.process.alive) peer.process.crash();
        break;
      case 1:
        if (peer.process.alive && !peer.process.frozen) peer.process.freeze();
        break;
      case 2:
        world.network.partition([world.peers.filter(() => world.random.below(2) === 0).map((one) => one.address)]);
        break;
      case 3:
        world.network.heal();
        break;
      case 4:
        if (lossy) world.network.setLoss(world.random.below(3) * 0.05);
        break;
      case 5:
        if (!peer.process.alive) world.startPeer(peer.address);
        break;
    }
  }
  world.network.heal();
  world.network.setLoss(0);
  for (const peer of world.peers) {
    if (!peer.process.alive) world.startPeer(peer.address);
    else if (peer.process.frozen) peer.process.thaw();
  }
  world.network.runUntil(() => world.allJoined() && world.whole(), 180_000);
  // After a lost packet, a peer may mistake its neighbor for an original, which must not be asked for the link again.
  // If that neighbor restarts unnoticed, one side of the link stays, although the overlay is connected.
  if (lossy) expect(world.components()).toBe(1);
  else expect(world.whole(), world.describe()).toBe(true);
  const text = world.publish(world.peers[0]!);
  world.run(3_000);
  for (const peer of world.alive.slice(1)) expect(deliveredTo(peer).filter((one) => one === text)).toHaveLength(1);
}
