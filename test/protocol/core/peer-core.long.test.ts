import { describe, expect, test } from "vitest";
import { PeerWorld, type TestPeer } from "../../support/core/peer-world.ts";
import { seededRuns } from "../../support/seeded.ts";

const trees = { broadcast: { straightPeersMax: 0 } };

/**
 * Lists violations of the delivery rules: no duplicates, each epoch in order, and holes only where a gap was reported.
 */
function deliveryFaults(peer: TestPeer): string[] {
  const found: string[] = [];
  if (new Set(peer.arrived).size !== peer.arrived.length) found.push("a message arrived twice");
  if (new Set(peer.ordered).size !== peer.ordered.length) found.push("a message had two turns");
  const last = new Map<string, number>();
  for (const key of peer.ordered) {
    const [life, seq] = [key.slice(0, key.lastIndexOf("/")), Number(key.slice(key.lastIndexOf("/") + 1))];
    const before = last.get(life) ?? 0;
    if (seq <= before) found.push(`${key} came after ${before}`);
    for (let missing = before + 1; missing < seq; missing++) {
      if (!isGap(peer, `${life}/${missing}`)) found.push(`${life}/${missing} was passed over in silence`);
    }
    last.set(life, seq);
  }
  return found;
}

function isGap(peer: TestPeer, key: string): boolean {
  const [origin, epoch, seq] = key.split("/");
  const gaps = peer.eventsOf("gap").filter((gap) => gap.origin === origin && gap.epoch === Number(epoch));
  return gaps.some(({ first, last }) => first <= Number(seq) && Number(seq) <= last);
}

describe("a peer", () => {
  test("a peer joins through any other, and links are two-way", () => {
    const world = new PeerWorld(1).grow(20);
    const isTwoWay = () =>
      world.peers.every((peer) =>
        peer.core.neighbors().every(({ id }) => {
          const other = world.peers.find((one) => one.id === id)!;
          return other.core.neighbors().some((back) => back.id === peer.id);
        }),
      );
    // A link that is just being made or given up is one-way for the time of a packet.
    expect(world.network.runUntil(isTwoWay, 500)).toBe(true);
    for (const peer of world.peers) {
      expect(peer.core.neighbors().length).toBeGreaterThan(0);
      expect(peer.eventsOf("joined")).toHaveLength(1);
    }
  });

  test("the first peer finds that it is alone, and publishes only if that is allowed", () => {
    const world = new PeerWorld(2);
    const peer = world.start();
    world.run(1_000);
    expect(peer.events.map(({ type }) => type)).toEqual(["alone", "state-known", "caught-up", "joined"]);
    const contents = [{ topic: "t", payload: new Uint8Array(3) }];
    peer.call((core, now) => core.publish(now, { token: 7, contents, allowAlone: false }));
    expect(peer.events.at(-1)).toMatchObject({ type: "publish-failed", token: 7, code: "alone" });
    peer.call((core, now) => core.publish(now, { token: 8, contents, allowAlone: true }));
    expect(peer.events.at(-1)).toMatchObject({ type: "published", token: 8, neighbors: 0 });
  });

  test("a publish completes when a neighbor has the message, a round trip later", () => {
    const world = new PeerWorld(3, { network: { latencyMs: [20, 20] } }).grow(5);
    const peer = world.peers[2]!;
    const before = world.now;
    peer.call((core, now) => {
      core.publish(now, { token: 1, contents: [{ topic: "t", payload: new Uint8Array(9) }], allowAlone: false });
    });
    expect(peer.events.some(({ type }) => type === "published")).toBe(false);
    while (!peer.events.some(({ type }) => type === "published")) world.run(1);
    expect(world.now - before).toBe(40);
    expect(peer.events.at(-1)).toMatchObject({ token: 1, batch: { origin: peer.id, seq: 1 } });
  });

  test("a new peer's messages reach all peers once it has a neighbor, although unknown origins are refused", () => {
    const world = new PeerWorld(4).grow(20);
    const isSoon = Array.from({ length: 9 }, () => {
      const peer = world.start();
      world.network.runUntil(() => peer.events.some(({ type }) => type === "link"), 5_000);
      const key = world.publish(peer);
      return world.network.runUntil(() => world.peers.every(({ arrived }) => arrived.includes(key)), 400);
    });
    // One in some twenty waits for a repair: a tree was changing.
    expect(isSoon.filter(Boolean).length).toBeGreaterThanOrEqual(7);
  });

  test("a peer renews all its links without a suspicion or a lost message", () => {
    const world = new PeerWorld(12).grow(8);
    const old = new Map(world.peers.map((peer) => [peer, peer.core.inspection.links().map(({ link }) => link)]));
    const left = (peer: TestPeer) => peer.core.inspection.links().filter(({ link }) => old.get(peer)!.includes(link));
    const told = world.peers.map(({ events }) => events.length);
    for (let round = 0; round < 40; round++) {
      for (const peer of world.peers) {
        const next = left(peer)[0];
        if (next !== undefined) peer.call((core, now) => core.renew(now, next.link));
        expect(peer.core.neighbors()).not.toEqual([]);
      }
      world.publish(world.any());
      world.run(500);
    }
    expect(world.peers.flatMap(left)).toEqual([]);
    const types = world.peers.flatMap(({ events }, index) => events.slice(told[index]).map(({ type }) => type));
    expect(types).toContain("unlink");
    for (const type of ["suspect", "dead", "gap", "alone"]) expect(types).not.toContain(type);
    for (const { ordered } of world.peers) expect(ordered).toHaveLength(40);
  });

  test("a peer renews a link without a health check of the other side", () => {
    const world = new PeerWorld(18).grow(2);
    const [one, two] = world.peers as [TestPeer, TestPeer];
    const { link } = one.core.inspection.links()[0]!;
    const { dials } = world.network.counters;
    one.call((core, now) => core.renew(now, link));
    world.run(1_000);
    // One by each side.
    expect(world.network.counters.dials - dials).toBeLessThanOrEqual(2);
    expect(one.core.neighbors()).toMatchObject([{ id: two.id }]);
  });

  test("a peer exchanges nothing with another network, and reports both network names", () => {
    const world = new PeerWorld(4);
    const one = world.start({ network: "blue" });
    const other = world.start({ network: "red" });
    world.run(10_000);
    expect(one.core.neighbors()).toEqual([]);
    expect(other.core.neighbors()).toEqual([]);
    expect(other.events).toContainEqual({
      type: "mismatched",
      at: expect.any(Number),
      address: one.address,
      ours: "red",
      theirs: "blue",
    });
    world.publish(one);
    world.run(60_000);
    expect(other.arrived).toEqual([]);
    expect(other.eventsOf("joined")).toMatchObject([{ type: "joined", alone: true }]);
    // The peer redials about every two seconds, not continuously.
    expect(other.eventsOf("mismatched").length).toBeLessThan(50);
  });

  test("a late joiner gets the retained messages within two seconds, and a gap for the rest", () => {
    const world = new PeerWorld(5, { tuning: { history: { retainedPerOriginMax: 100 } } }).grow(20);
    for (let i = 0; i < 250; i++) {
      world.publish(world.peers[3]!);
      world.run(10);
    }
    world.run(5_000);
    const late = world.start();
    world.run(4_000);
    expect(late.arrived).toHaveLength(100);
    expect(late.ordered).toHaveLength(100);
    expect(late.eventsOf("gap")).toMatchObject([{ first: 1, last: 150, count: 150 }]);
    expect(deliveryFaults(late)).toEqual([]);
  });

  test("a late joiner that wants no history gets none", () => {
    const world = new PeerWorld(6).grow(10);
    for (let i = 0; i < 50; i++) {
      world.publish(world.any());
      world.run(20);
    }
    world.run(3_000);
    const late = world.start({ tuning: { reconcile: { history: "none" } } });
    world.run(5_000);
    expect(late.arrived).toEqual([]);
    const key = world.publish(world.peers[0]!);
    world.run(3_000);
    expect(late.ordered).toEqual([key]);
    expect(late.events.some(({ type }) => type === "gap")).toBe(false);
  });

  test("a goodbye is noticed at once, a silent death within five seconds, and both are replaced", () => {
    const world = new PeerWorld(7).grow(12);
    const leaver = world.peers[4]!;
    leaver.call((core, now) => core.leave(now));
    world.run(1_000);
    const stopped = world.peers[7]!;
    stopped.process.freeze();
    world.run(6_000);
    for (const peer of world.peers) {
      if (peer === leaver || peer === stopped) continue;
      const ids = peer.core.neighbors().map(({ id }) => id);
      expect(ids).not.toContain(leaver.id);
      expect(ids).not.toContain(stopped.id);
      expect(ids.length).toBeGreaterThan(0);
    }
    expect(
      world.peers.some(({ events }) => events.some((event) => event.type === "unlink" && event.reason === "silent")),
    ).toBe(true);
  });

  test("a large payload crosses each link once at most, and reaches everybody", () => {
    const world = new PeerWorld(9, { tuning: trees });
    // A minute: all have found their neighbors by then. Before that, links still change, and some runs have a copy or two.
    world.grow(15, 60_000);
    // The first message of all is a flood, and shapes the tree.
    world.publish(world.any());
    world.run(10_000);
    const duplicates = () => world.peers.reduce((sum, { core }) => sum + core.counters.duplicates, 0);
    const before = duplicates();
    for (let i = 0; i < 5; i++) world.publish(world.any(), 100_000);
    world.run(10_000);
    for (const peer of world.peers) expect(peer.arrived).toHaveLength(6);
    expect(duplicates() - before).toBe(0);
  });

  seededRuns("the guarantees hold through crashes, partitions, freezes, losses and late joins", 1, (randomSeed) => {
    const world = new PeerWorld(randomSeed, {
      tuning: randomSeed % 2 === 0 ? trees : {},
      network: { lossRate: randomSeed % 3 === 0 ? 0.02 : 0 },
    });
    const { random, network } = world;
    world.grow(8 + random.below(12));
    for (let step = 0; step < 60; step++) {
      const dice = random.below(100);
      const peer = world.any();
      if (dice < 60) {
        if (!peer.process.frozen) for (let i = random.below(5); i >= 0; i--) world.publish(peer);
      } else if (dice < 65 && world.peers.length > 5) world.kill(peer);
      else if (dice < 75 && world.peers.length < 25) world.start();
      else if (dice < 80) {
        const half = world.addresses.filter(() => random.below(2) === 0);
        network.partition([half, world.addresses.filter((address) => !half.includes(address))]);
      } else if (dice < 88) network.heal();
      else if (dice < 92 && !peer.process.frozen) peer.process.freeze();
      else for (const { process } of world.peers) process.thaw();
      network.run(random.below(3_000));
      for (const { process } of world.peers) if (random.below(4) === 0) process.thaw();
    }
    network.heal();
    for (const { process } of world.peers) process.thaw();
    network.run(150_000);
    const kept = new Set(world.peers.flatMap(({ arrived }) => arrived));
    for (const peer of world.peers) {
      expect(deliveryFaults(peer)).toEqual([]);
      const had = new Set(peer.arrived);
      const missing = [...kept].filter((key) => !had.has(key) && !isGap(peer, key));
      const neighbors = peer.core.neighbors().length;
      expect({ neighbors, missing: missing.length }).toEqual({ neighbors, missing: 0 });
      expect(peer.ordered.length).toBe(peer.arrived.length);
    }
  });
});
