import { describe, expect, test } from "vitest";
import { PeerError } from "../../../src/protocol/classic/classic-peer-core.ts";
import { parseAddress } from "../../../src/protocol/core/model/address.ts";
import { seedAddress } from "../../support/core/world.ts";
import { seededRuns } from "../../support/seeded.ts";
import { ClassicWorld, deliveredTo } from "./classic-peers.ts";

const secondMs = 1_000;

seededRuns("the first peer gossips once a second one joins, which receives all ten messages", 4, (randomSeed) => {
  const world = new ClassicWorld(randomSeed, { seeds: 3, peer: { messages: 10 } }).startPeers(1, 0);
  world.run(70 * secondMs);
  expect(world.peers[0]!.eventsOf("joined")).toMatchObject([{ alone: true }]);
  expect(world.peers[0]!.eventsOf("gossip")).toEqual([]);
  world.startPeers(1, 0).run(70 * secondMs);
  const bodies = Array.from({ length: 10 }, (_none, index) => `GOSSIP${index + 1}`);
  for (const peer of world.peers) expect(deliveredTo(peer).map((text) => text.split(":")[3])).toEqual(bodies);
});

describe("liveness", () => {
  seededRuns(
    "a stopped neighbor is dead after three missed liveness tests, and other neighbors are still tested on time",
    4,
    (randomSeed) => {
      const world = new ClassicWorld(randomSeed, { seeds: 3 }).startPeers(8, 200);
      world.run(20 * secondMs);
      const stopped = world.peers[2]!;
      const observers = world.peers.filter((peer) => peer.core.neighbors().includes(stopped.address));
      const stoppedAt = world.now;
      stopped.process.freeze();
      world.run(60 * secondMs);
      expect(observers.length).toBeGreaterThan(0);
      for (const observer of observers) {
        const silences = observer.eventsOf("silent").filter((event) => event.peer === stopped.address);
        expect(silences.map((event) => event.silences)).toEqual([1, 2, 3]);
        const dead = observer.eventsOf("dead").filter((event) => event.peer === stopped.address);
        expect(dead).toHaveLength(1);
        expect(dead[0]!.at - stoppedAt).toBeGreaterThan(26 * secondMs);
        expect(dead[0]!.at - stoppedAt).toBeLessThanOrEqual((39 + 3) * secondMs);
        const others = observer.core.neighbors().filter((address) => address !== stopped.address);
        for (const other of others) {
          const answers = observer.eventsOf("alive").filter((event) => event.peer === other);
          const times = answers.map(({ at }) => at).filter((at) => at > stoppedAt);
          for (let i = 1; i < times.length; i++) expect(times[i]! - times[i - 1]!).toBeLessThan(13.5 * secondMs);
        }
      }
    },
  );

  test("a reply after two missed liveness tests keeps a neighbor alive, and resets the count", () => {
    const world = new ClassicWorld(1, { seeds: 1 }).startPeers(2, 0);
    world.run(5 * secondMs);
    const [one, two] = [world.peers[0]!, world.peers[1]!];
    for (let i = 0; i < 3; i++) {
      two.process.freeze();
      world.run(26 * secondMs);
      two.process.thaw();
      world.run(26 * secondMs);
    }
    expect(one.eventsOf("silent").length).toBeGreaterThan(0);
    expect(one.eventsOf("dead")).toEqual([]);
    expect(one.core.neighbors()).toEqual([two.address]);
  });

  test("a peer that was stopped itself accuses no other peer", () => {
    const world = new ClassicWorld(2, { seeds: 3 }).startPeers(5, 100);
    world.run(10 * secondMs);
    const sleeper = world.peers[1]!;
    for (let i = 0; i < 5; i++) {
      sleeper.process.freeze();
      world.run((5 + i * 13) * secondMs);
      sleeper.process.thaw();
      world.run(2 * secondMs);
    }
    expect(sleeper.eventsOf("dead")).toEqual([]);
    expect(sleeper.eventsOf("silent")).toEqual([]);
  });

  test("a neighbor that dies before its first test is reported like any other, within 45 s", () => {
    const world = new ClassicWorld(1, { peer: { messages: 10 } });
    const seeds = Array.from({ length: 2 }, () => world.startOriginalSeed());
    const peer = world.startPeer("10.2.0.1:7001");
    // Right after a round is the worst moment: the first silence is a whole one away.
    world.run(13.1 * secondMs);
    const from = parseAddress("10.3.0.1:8000")!;
    for (const seed of seeds) seed.core.list.push(from);
    const young = world.startSpeaker(from);
    young.call((core) => core.say(peer.address, { type: "connect-request", from }));
    world.run(6 * secondMs);
    expect(young.core.heard.map(({ type }) => type)).toEqual(["connect-accepted", "gossip", "gossip"]);
    young.process.crash();
    world.run(45 * secondMs);
    expect(peer.eventsOf("dead").map((event) => event.peer)).toEqual([from]);
    for (const seed of seeds) expect(seed.core.list).toEqual([peer.address]);
  });

  seededRuns("a neighbor that is stopped as soon as it is linked has two intervals to come back", 7, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 1 });
    const peer = world.startPeer("10.2.0.1:7001");
    world.run(world.random.below(20 * secondMs));
    const from = parseAddress("10.3.0.1:8000")!;
    const original = world.startSpeaker(from);
    original.call((core) => core.say(seedAddress(0), { type: "registration", address: from }));
    expect(world.network.runUntil(() => peer.core.neighbors().length > 0, 20 * secondMs)).toBe(true);
    original.process.freeze();
    const stoppedAt = world.now;
    world.run(45 * secondMs);
    const [dead] = peer.eventsOf("dead");
    expect(dead!.at - stoppedAt).toBeGreaterThan(26 * secondMs);
  });

  test("the report goes to every seed of the config, also to one that was down for a moment", () => {
    const world = new ClassicWorld(3);
    const seeds = Array.from({ length: 3 }, () => world.startOriginalSeed());
    world.startPeers(5, 500);
    world.run(10 * secondMs);
    world.peers[0]!.process.crash();
    world.run(45 * secondMs);
    for (const seed of seeds) expect(seed.core.list).not.toContain(world.peers[0]!.address);
  });
});

describe("right after joining", () => {
  test("a peer gossips and tests its first neighbors as soon as it has joined", () => {
    const world = new ClassicWorld(1, { peer: { messages: 10 } });
    const seed = world.startOriginalSeed();
    const original = world.startSpeaker("10.3.0.1:8000");
    seed.core.list.push(original.address);
    world.startPeer("10.2.0.1:7001");
    world.run(secondMs);
    const told = original.core.heard.map((message) => ("body" in message ? message.body : message.type));
    expect(told.toSorted()).toEqual(["GOSSIP1", "connect-request", "liveness-request"]);
  });
});

test("an original peer that starts listening just after it is listed gets a link promptly", () => {
  const world = new ClassicWorld(1);
  const seed = world.startOriginalSeed();
  const address = parseAddress("10.3.0.1:8000")!;
  seed.core.list.push(address);
  const peer = world.startPeer("10.2.0.1:7001");
  world.run(300);
  world.startSpeaker(address);
  world.run(secondMs);
  expect(peer.core.neighbors()).toEqual([address]);
});

test("a restarted original peer gets a new connect request, because it has forgotten the link", () => {
  const world = new ClassicWorld(1);
  const seed = world.startOriginalSeed();
  const address = parseAddress("10.3.0.1:8000")!;
  seed.core.list.push(address);
  const start = () => world.startSpeaker(address);
  const first = start();
  const peer = world.startPeer("10.2.0.1:7001");
  world.run(5 * secondMs);
  first.process.crash();
  world.publish(peer);
  world.run(3 * secondMs);
  const { heard } = start().core;
  world.run(30 * secondMs);
  expect(heard.filter(({ type }) => type === "connect-request")).toHaveLength(1);
  expect(peer.core.neighbors()).toEqual([address]);
});

describe("registrations", () => {
  seededRuns("a peer registers with ⌊n/2⌋+1 of n seeds", 2, (randomSeed) => {
    for (const [seeds, majority] of [
      [1, 1],
      [2, 2],
      [3, 2],
      [4, 3],
      [5, 3],
      [7, 4],
    ] as const) {
      const world = new ClassicWorld(randomSeed, { seeds });
      const peer = world.startPeer("10.2.0.1:7001");
      world.run(5 * secondMs);
      expect(world.holding(peer.address)).toHaveLength(majority);
    }
  });

  test("an original seed gets only one registration, because it would list the peer twice", () => {
    const world = new ClassicWorld(1);
    const seed = world.startOriginalSeed();
    world.startPeers(4, 500);
    world.run(300 * secondMs);
    expect(seed.core.list).toHaveLength(4);
    expect(world.whole()).toBe(true);
  });

  seededRuns("dead and stopped seeds are replaced, so that the majority is reached", 4, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 5 });
    world.seeds[0]!.process.crash();
    world.seeds[3]!.process.freeze();
    const peer = world.startPeer("10.2.0.1:7001");
    world.run(10 * secondMs);
    const living = [1, 2, 4].map((index) => world.seeds[index]!);
    expect(living.every((seed) => seed.core.peers().includes(peer.address))).toBe(true);
  });

  test("a stopped seed does not delay a join, because the peer uses the other seeds' lists", () => {
    const world = new ClassicWorld(9, { seeds: 3 }).startPeers(4, 100);
    world.run(5 * secondMs);
    world.seeds[0]!.process.freeze();
    const late = world.startPeer("10.2.250.250:9999");
    expect(world.network.runUntil(() => late.core.joined, secondMs)).toBe(true);
  });

  test("a peer that reaches no seed reports it, retries with backoff, and joins when one appears", () => {
    const world = new ClassicWorld(2);
    world.seedAddresses.push(seedAddress(0), seedAddress(1));
    world.startPeers(3, 0);
    world.run(60 * secondMs);
    const failures = world.peers[0]!.eventsOf("seed-failed");
    expect(failures.length).toBeGreaterThan(6);
    expect(failures.length).toBeLessThan(60);
    expect(failures.every(({ answering }) => answering === 0)).toBe(true);
    expect(failures.at(-1)!.retryInMs).toBeGreaterThan(failures[0]!.retryInMs);
    expect(() => world.publish(world.peers[0]!)).toThrowError(PeerError);
    world.startSeed(1);
    expect(world.network.runUntil(() => world.allJoined() && world.whole(), 25 * secondMs)).toBe(true);
  });

  test("a restarted peer appears once in every list, and never in its own candidates", () => {
    const world = new ClassicWorld(4, { seeds: 1 }).startPeers(4, 200);
    world.run(5 * secondMs);
    const peer = world.peers[1]!;
    peer.process.crash();
    world.run(2 * secondMs);
    const again = world.startPeer(peer.address);
    world.run(60 * secondMs);
    expect(world.seeds[0]!.core.peers().filter((address) => address === peer.address)).toHaveLength(1);
    expect(again.core.neighbors()).not.toContain(peer.address);
    expect(world.whole(), world.describe()).toBe(true);
  });
});

describe("connect requests", () => {
  test("a fifth requester is refused by a plain close, but accepted when it asks again", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const peer = world.startPeer("10.2.0.1:7001");
    world.run(secondMs);
    const ask = (index: number) => {
      const from = parseAddress(`10.3.0.${index}:8000`)!;
      const original = world.startSpeaker(from);
      original.call((core) => core.say(peer.address, { type: "connect-request", from }));
      world.run(secondMs);
      return original;
    };
    for (const index of [1, 2, 3, 4]) expect(ask(index).core.heard).toEqual([{ type: "connect-accepted" }]);
    const fifth = ask(5);
    expect(fifth.core.heard).toEqual([]);
    expect(peer.core.neighbors()).toHaveLength(4);
    fifth.call((core) => core.say(peer.address, { type: "connect-request", from: fifth.address }));
    world.run(secondMs);
    expect(fifth.core.heard).toEqual([{ type: "connect-accepted" }]);
  });

  test("a request from 0.0.0.0 is attributed to the connection's source address", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const peer = world.startPeer("10.2.0.1:7001");
    world.run(secondMs);
    const original = world.startSpeaker("10.3.0.1:8000");
    original.call((core) => core.say(peer.address, { type: "connect-request", from: parseAddress("0.0.0.0:8000")! }));
    world.run(secondMs);
    expect(peer.core.neighbors()).toEqual(["10.3.0.1:8000"]);
  });

  test("a message of up to 1,024 bytes is delivered, and a longer one is refused by its publisher", () => {
    const world = new ClassicWorld(1, { seeds: 1 }).startPeers(2, 0);
    world.run(5 * secondMs);
    const [one, two] = [world.peers[0]!, world.peers[1]!];
    const head = world.publish(one, "GOSSIP").length;
    const text = world.publish(one, `GOSSIP${"é".repeat(Math.floor((1_024 - head) / 2))}`);
    world.run(secondMs);
    expect(deliveredTo(two).filter((one) => one === text)).toHaveLength(1);
    expect(() => world.publish(one, `GOSSIP${"é".repeat(513)}`)).toThrowError(/1024 bytes/);
    expect(() => world.publish(one, "hello")).toThrowError(/begins with GOSSIP/);
  });
});

describe("the Message List", () => {
  test("is bounded: the oldest text is forgotten first", () => {
    const world = new ClassicWorld(1, { seeds: 1, peer: { seenMax: 100 } }).startPeers(2, 0);
    world.run(5 * secondMs);
    for (let i = 0; i < 1_000; i++) {
      world.publish(world.peers[0]!, `GOSSIP${i}`);
      world.run(20);
    }
    world.run(secondMs);
    expect(new Set(deliveredTo(world.peers[1]!)).size).toBe(1_000);
    expect(world.repeated()).toEqual([]);
  });

  seededRuns("a burst is delivered completely, a few connections at a time", 2, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 1 }).startPeers(6, 100);
    world.run(5 * secondMs);
    for (let i = 0; i < 500; i++) world.publish(world.peers[i % 6]!, `GOSSIP${i}`);
    world.run(60 * secondMs);
    expect(world.missing()).toEqual([]);
    expect(world.repeated()).toEqual([]);
  });
});

describe("strangers", () => {
  test("a neighbor that is killed during a request is reported dead like any other", () => {
    const world = new ClassicWorld(3);
    const seed = world.startOriginalSeed();
    world.startPeers(2, 0);
    // Stopped just before a round, so that a probe and a request are waiting unread when it dies.
    world.run(12_900);
    const [one, two] = [world.peers[0]!, world.peers[1]!];
    two.process.freeze();
    world.run(300);
    two.process.crash();
    world.run(45 * secondMs);
    expect(one.eventsOf("dead").map((event) => event.peer)).toEqual([two.address]);
    expect(seed.core.list).toEqual([one.address]);
  });

  test("forged addresses don't pile up among the neighbors", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const peer = world.startPeer("10.2.0.1:7001");
    world.run(secondMs);
    const liar = world.startSpeaker("10.9.9.9:1");
    for (let port = 2; port < 600; port++) {
      liar.call((core) => core.say(peer.address, { type: "connect-request", from: parseAddress(`10.9.9.9:${port}`)! }));
      if (port % 5 === 0) world.publish(peer, `GOSSIP${port}`);
      world.run(100);
    }
    const linked = peer.eventsOf("linked").length;
    const unlinked = peer.eventsOf("unlinked").length;
    expect(linked).toBeGreaterThan(16);
    expect(linked - unlinked).toBeLessThanOrEqual(16);
    world.run(60 * secondMs);
    expect(peer.core.neighbors()).toEqual([]);
  });

  test("a peer that seeds know by two addresses gets a warning", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const { address, events } = world.startPeer("10.2.0.1:7001", { advertiseIp: "192.0.2.7" });
    world.run(secondMs);
    expect(events).toContainEqual({
      type: "two-names",
      at: expect.any(Number),
      seed: seedAddress(0),
      own: "192.0.2.7:7001",
      also: address,
    });
  });
});
