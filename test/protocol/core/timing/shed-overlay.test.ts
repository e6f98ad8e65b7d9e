/** Each dial costs two peers a handshake. So the overlay of a large network does without most while CPU time is short. */
import { expect, test } from "vitest";
import { impose, type Load } from "../../../support/component/loads.ts";
import { OverlayWorld } from "../../../support/core/overlay-peers.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** Peers that count their dials. */
class LoadedWorld extends OverlayWorld {
  load: Load = "calm";
  dialed = [];

  override startPeer(addresses) {
    const peer = super.startPeer(addresses);
    const { effects } = peer.core;
    const dial = effects.dial.bind(effects);
    effects.dial = (to, dialect) => {
      this.dialed.push({ by: peer, to, neighbors: peer.core.overlay.neighbors.length });
      return dial(to, dialect);
    };
    peer.core.isLarge = true;
    return peer;
  }

  override run(forMs: number): void {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 1_000) {
      for (const { core } of this.alive) impose(this.load, core.timers.load, this.now);
      super.run(Math.min(leftMs, 1_000));
    }
  }

  dialsUnder(load: Load, forMs: number) {
    this.load = load;
    this.dialed = [];
    this.run(forMs);
    return this.dialed;
  }
}

seededRuns("busy peers put off replacing their first neighbors", 2, (randomSeed) => {
  const world = new LoadedWorld(randomSeed).startPeers(30, 50);
  const byFullPeers = (load) => world.dialsUnder(load, 60_000).filter(({ neighbors }) => neighbors === 5).length;
  expect(byFullPeers("busy")).toBe(0);
  expect(byFullPeers("calm")).toBeGreaterThan(15);
});

seededRuns("busy peers put off looking for nearer neighbors", 2, (randomSeed) => {
  const world = new LoadedWorld(randomSeed, { network: { latencyMs: [30, 30] } }).startPeers(30, 50);
  world.run(120_000);
  expect(world.dialsUnder("busy", 60_000).length).toBeLessThan(10);
  expect(world.dialsUnder("calm", 60_000).length).toBeGreaterThan(30);
});

seededRuns("overloaded peers form one network with fewer dials, and add neighbors afterwards", 2, (randomSeed) => {
  const [busy, overloaded] = ["busy", "overloaded"].map((load) => {
    const world = Object.assign(new LoadedWorld(randomSeed), { load }).startPeers(30, 50);
    world.run(5_000);
    return world;
  });
  expect(overloaded.components()).toEqual([30]);
  expect(overloaded.dialed.length / busy.dialed.length).toBeLessThan(0.9);
  overloaded.dialsUnder("calm", 60_000);
  expect(overloaded.meanDegree()).toBeGreaterThan(4.5);
});

seededRuns("a peer that lacks one neighbor seldom dials for it, and never while busy", 2, (randomSeed) => {
  const [calm, busy] = ["calm", "busy"].map((load) => {
    // With an odd number of peers, one slot stays free. On short paths, nobody dials to find a nearer neighbor.
    const world = new LoadedWorld(randomSeed, { network: { latencyMs: [1, 1] } }).startPeers(32, 50);
    world.run(120_000);
    const crashed = world.any();
    crashed.process.crash();
    const dials = world
      .dialsUnder(load, 20_000)
      .filter(({ to, neighbors }) => neighbors === 4 && to !== crashed.address);
    return Math.max(...world.alive.map((peer) => dials.filter(({ by }) => by === peer).length));
  });
  expect(busy).toBe(0);
  expect(calm).toBeGreaterThan(0);
  expect(calm).toBeLessThan(10);
});

test("a newcomer that has a neighbor waits for only one slow start address at a time", () => {
  const world = new LoadedWorld(1, { helpsLonely: false });
  const contacts = Array.from({ length: 8 }, () => world.startPeer([]));
  for (const { process } of contacts) process.freeze();
  const { core, call } = world.startPeer([]);
  call((_core, now) =>
    core.overlay.start(
      now,
      contacts.map(({ address }) => address),
    ),
  );
  world.run(1_000);
  contacts.find(({ address }) => address === world.dialed[0].to).process.thaw();
  world.run(1_500);
  expect([core.overlay.neighbors.length, world.dialed.length]).toEqual([1, 2]);
});

test("a newcomer that waits for slow contacts does not also dial them for a shuffle", () => {
  const world = new LoadedWorld(1, { helpsLonely: false });
  const [first, ...contacts] = Array.from({ length: 6 }, () => world.startPeer([]));
  const newcomer = world.startPeer([first.address]);
  world.run(300);
  world.dialed = [];
  // It has no member list yet.
  newcomer.core.isLarge = false;
  for (const { process, contact } of contacts) {
    process.freeze();
    newcomer.call(({ overlay }, now) => overlay.meet(now, [contact]));
  }
  expect([
    world.dialed.length,
    world.dialsUnder("overloaded", 28_000).filter(({ by }) => by === newcomer).length,
  ]).toEqual([2, 0]);
});
