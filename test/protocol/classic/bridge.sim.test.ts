import { describe, expect, test } from "vitest";
import { bridgeWith, calledFor } from "../../../src/protocol/classic/bridge.ts";
import { classicForm } from "../../../src/protocol/classic/texts.ts";
import { type Address, parseAddress } from "../../../src/protocol/core/model/address.ts";
import { type Batch, NewBatch } from "../../../src/protocol/core/model/batch.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { OriginalSeedCore } from "../../support/core/toy-cores.ts";
import { seededRuns } from "../../support/seeded.ts";
import { linesOf, MixedWorld } from "./bridge-peers.ts";
import { deliveredTo } from "./classic-peers.ts";

const secondMs = 1_000;

test.each([
  ["an unknown Hearsay program", false],
  ["a native peer, which would ask in return again", true],
])("a bridge sends a connect request back only if it keeps the link: %s", (_who, isNative) => {
  const [own, from] = ["10.0.0.1:5000", "10.0.0.2:5000"] as [Address, Address];
  const dialed: Address[] = [];
  const nothing = () => {};
  const dial = (address: Address) => 100 + dialed.push(address);
  const effects = { dial, send: nothing, end: nothing, close: nothing, notify: nothing } as never;
  const natives = () => (isNative ? [from] : []);
  const io = { effects, random: seededRandom(1), hearsayPeers: natives, members: natives, emit: nothing };
  const bridge = bridgeWith(nothing as never)(own, io);
  bridge.linkUp(0, 1 as never, from, "classic");
  bridge.receive(0, 1 as never, { type: "connect-request", from });
  bridge.linkEnded(0, 1 as never);
  expect(dialed).toEqual(isNative ? [] : [from]);
});

describe("messages between classic and native peers", () => {
  seededRuns("every message reaches every peer of either kind exactly once", 17, (randomSeed) => {
    const world = new MixedWorld(randomSeed);
    world.startMix(1 + world.random.below(6), 1 + world.random.below(6), 1_000);
    expect(
      world.poll(() => world.components() === 1, 60 * secondMs),
      world.describe(),
    ).toBe(true);
    world.run(15 * secondMs);
    const lines: string[] = [];
    const texts: { readonly text: string; readonly by: Address }[] = [];
    for (let i = 0; i < 20; i++) {
      const { natives, peers: classics } = world;
      if (world.random.below(2) === 0) {
        const by = natives[world.random.below(natives.length)]!;
        const [envelope] = by.call((core, now) => core.publish(now, `number ${i}`)).messages;
        lines.push(`news: number ${i}`);
        texts.push({ text: classicForm(envelope!).text, by: by.address });
      } else {
        const by = classics[world.random.below(classics.length)]!;
        const { text } = by.call((core, now) => core.publish(now, `GOSSIP${i}`));
        lines.push(`classic: ${text}`);
        texts.push({ text, by: by.address });
      }
      world.run(world.random.below(300));
    }
    world.run(10 * secondMs);
    for (const peer of world.natives) expect(linesOf(peer).sort(), world.describe()).toEqual(lines.sort());
    for (const peer of world.peers) {
      const expected = texts.filter(({ by }) => by !== peer.address).map(({ text }) => text);
      expect(deliveredTo(peer).sort(), world.describe()).toEqual(expected.sort());
    }
  });

  seededRuns("every message arrives exactly once despite packet loss and changing links", 7, (randomSeed) => {
    const world = new MixedWorld(randomSeed, { network: { lossRate: 0.05 } });
    world.startMix(4, 6, 500);
    const lines: string[] = [];
    for (let i = 0; i < 60; i++) {
      const living = world.aliveNatives;
      const peer = living[world.random.below(living.length)]!;
      peer.call((core, now) => core.publish(now, `number ${i}`));
      const classic = world.alive[world.random.below(world.alive.length)]!;
      if (classic.core.own !== undefined) {
        lines.push(classic.call((core, now) => core.publish(now, `GOSSIP${i}`)).text);
      }
      if (i === 20) world.natives[0]!.process.crash();
      if (i === 40) world.peers[0]!.process.crash();
      world.run(world.random.below(2_000));
    }
    world.run(60 * secondMs);
    for (const peer of world.aliveNatives) expect(new Set(linesOf(peer)).size).toBe(linesOf(peer).length);
    for (const delivered of world.alive.map(deliveredTo)) expect(new Set(delivered).size).toBe(delivered.length);
  });

  test("a newcomer does not forward messages from before its join to its classic neighbors", () => {
    const world = new MixedWorld(1);
    const [peer, classic] = [world.startNative(), world.startPeer()];
    world.run(10 * secondMs);
    const [first] = peer.call((core, now) => core.publish(now, "now")).messages;
    const envelope = first!;
    const tell = (seq: number, ageMs: number) =>
      peer.call((core, now) => {
        core.side.spread(now, new NewBatch({ ...envelope, seq }, [envelope]), ageMs);
      });
    world.run(secondMs);
    tell(2, 15 * secondMs);
    tell(3, 25 * secondMs);
    world.run(secondMs);
    expect(deliveredTo(classic)).toEqual([classicForm(envelope).text, classicForm({ ...envelope, seq: 2 }).text]);
  });
});

describe("the links", () => {
  seededRuns("any mix of classic and native peers forms one network, and stays connected", 5, (randomSeed) => {
    const world = new MixedWorld(randomSeed);
    const most = randomSeed % 2 === 0 ? 20 : 5;
    world.startMix(1 + world.random.below(most), 1 + world.random.below(25 - most), 400);
    expect(
      world.poll(() => world.components() === 1, 60 * secondMs),
      world.describe(),
    ).toBe(true);
    for (let i = 0; i < 10; i++) {
      world.run(10 * secondMs);
      expect(world.components(), world.describe()).toBe(1);
    }
  });

  seededRuns("the remaining peers reconnect after any peers are killed, stopped or cut off", 14, (randomSeed) => {
    const world = new MixedWorld(randomSeed);
    world.startMix(2 + world.random.below(6), 2 + world.random.below(8), 300);
    world.run(20 * secondMs);
    for (let i = 0; i < 8; i++) {
      const all = [...world.natives, ...world.peers];
      const { process } = all[world.random.below(all.length)]!;
      const draw = world.random.below(5);
      if (draw === 0) process.crash();
      else if (draw === 1) process.freeze();
      else if (draw === 2) process.thaw();
      else if (draw === 3) {
        const half = all.filter(() => world.random.below(2) === 0).map(({ address }) => address);
        world.network.partition([half]);
      } else if (world.random.below(2) === 0) world.startNative();
      else world.startPeer();
      world.run(world.random.below(20 * secondMs));
    }
    world.network.heal();
    for (const { process } of [...world.natives, ...world.peers]) process.thaw();
    expect(
      world.poll(() => world.components() === 1, 180 * secondMs),
      world.describe(),
    ).toBe(true);
  });

  seededRuns("classic peers that already have enough classic neighbors are still found", 7, (randomSeed) => {
    const world = new MixedWorld(randomSeed);
    // These peers have the lowest addresses and enough neighbors, so none of them needs a Hearsay peer.
    for (let i = 1; i <= 7; i++) world.startPeer(`10.0.0.${i}:7000`);
    world.run(30 * secondMs);
    world.startNatives(2 + world.random.below(8));
    world.run(20 * secondMs);
    expect(world.components(), world.describe()).toBe(1);
  });

  seededRuns("the native peer with the lowest address links to a classic peer below it", 17, (randomSeed) => {
    const world = new MixedWorld(randomSeed);
    const originals = Array.from({ length: 12 }, (_, i) => parseAddress(`10.${i < 2 ? 0 : 9}.0.${i}:7000`)!);
    for (const address of originals) world.startListed(address);
    world.startNatives(3);
    world.run(20 * secondMs);
    const [lowest] = world.natives.toSorted((one, other) => (one.address < other.address ? -1 : 1));
    const neighbors = lowest!.core.side.neighbors();
    expect(neighbors.some(({ address }) => address < lowest!.address)).toBe(true);
    for (const { core } of world.natives) expect(core.side.neighbors().length).toBeLessThanOrEqual(3);
  });

  test("a native peer assigned to three classic peers keeps a slot for a fourth, even with a link to a lower address", () => {
    const world = new MixedWorld(1);
    world.startNatives(10);
    const natives = world.natives.map(({ address }) => address);
    const [lowest] = natives.toSorted() as [Address];
    const isCalled = (address: Address) => calledFor(lowest, natives, [address], 2).length > 0;
    const some = (net: number) => Array.from({ length: 99 }, (_, i) => parseAddress(`10.${net}.0.${i}:7000`)!);
    const ladderPeer = some(0).find((address) => !isCalled(address))!;
    for (const address of [ladderPeer, ...some(9).filter(isCalled).slice(0, 3)]) world.startListed(address);
    world.run(20 * secondMs);
    const { side } = world.natives.find(({ address }) => address === lowest)!.core;
    expect(side.neighbors().map(({ address }) => address)).toContain(ladderPeer);
    const from = parseAddress("10.9.9.9:7000")!;
    const newcomer = world.startSpeaker(from).core;
    newcomer.say(lowest, { type: "connect-request", from });
    world.run(secondMs);
    expect(newcomer.heard).toContainEqual({ type: "connect-accepted" });
  });

  test("an idle original peer that started first gets connect requests from the native peers assigned to it", () => {
    const world = new MixedWorld(1);
    const { heard } = world.startListed("10.9.9.9:7000").core;
    for (let i = 0; i < 10; i++) world.startNative();
    world.run(20 * secondMs);
    // The last two that are called know everybody; some were called before others came.
    const requests = heard.filter(({ type }) => type === "connect-request").length;
    expect(requests).toBeGreaterThanOrEqual(2);
    expect(requests).toBeLessThanOrEqual(8);
    world.natives[0]!.call((core, now) => core.publish(now, "hello"));
    world.run(secondMs);
    // From each of them: an original drops all but the first.
    expect(heard.filter(({ type }) => type === "gossip")).toHaveLength(requests);
  });

  test("three classic peers among a thousand are not flooded with requests, and are well connected", () => {
    const world = new MixedWorld(1);
    const classics = [1, 2, 3].map(() => world.startPeer());
    for (let i = 0; i < 1_000; i++) {
      world.startNative(35);
      if (i % 100 === 0) world.run(secondMs);
    }
    const asked = () => {
      const sum = (address: Address) =>
        world.natives.reduce((total, { core }) => total + (core.asked.get(address) ?? 0), 0);
      return classics.map(({ address }) => sum(address));
    };
    world.run(20 * secondMs);
    const atFirst = asked();
    world.run(300 * secondMs);
    const later = asked();
    for (const [index, { core }] of classics.entries()) {
      expect(atFirst[index]).toBeLessThan(150);
      // About one a second, from a thousand peers; less with every pause.
      expect(later[index]! - atFirst[index]!).toBeLessThan(400);
      expect(core.neighbors().length).toBeGreaterThanOrEqual(2);
      expect(core.neighbors().length).toBeLessThanOrEqual(9);
    }
  });

  test("a peer that dies before its first liveness test is reported to the seeds, within 45 s", () => {
    const world = new MixedWorld(1);
    const peer = world.startNative();
    world.run(13.1 * secondMs);
    const from = parseAddress("10.9.9.9:7000")!;
    const young = world.startListed(from);
    young.call((core) => core.say(peer.address, { type: "connect-request", from }));
    world.run(secondMs);
    young.process.crash();
    for (let i = 0; i < 9; i++) {
      peer.call((core, now) => core.publish(now, `number ${i}`));
      world.run(5 * secondMs);
    }
    expect(world.seed.core.reported).toEqual([from]);
    expect(world.seed.core.list).toEqual([peer.address]);
  });

  test("a peer that is dead is reported to the seeds", () => {
    const world = new MixedWorld(1);
    world.startNative();
    const classic = world.startPeer();
    world.run(10 * secondMs);
    classic.process.crash();
    world.run(45 * secondMs);
    expect(world.seed.core.reported).toEqual([classic.address]);
    expect(world.seed.core.list).not.toContain(classic.address);
  });
});

describe("without any known classic peer", () => {
  /** A batch that throws on any property access. */
  const unreadable = new Proxy({} as Batch, {
    get(_target, field) {
      throw new Error(`${String(field)} was read`);
    },
  });

  test("the bridge has no timer or connection, and converts no message", () => {
    const world = new MixedWorld(1);
    const [one] = [world.startNative(), world.startNative()];
    const { side } = one.core;
    world.run(60 * secondMs);
    expect(side.nextWake).toBe(Number.POSITIVE_INFINITY);
    one.call((_core, now) => side.spread(now, unreadable, 0));
    expect(world.network.counters.dials).toBe(1);
  });

  test("the bridge is idle again after the last classic peer is gone", () => {
    const world = new MixedWorld(1);
    const one = world.startNative();
    const classic = world.startPeer();
    world.run(30 * secondMs);
    expect(() => one.call((core, now) => core.side.spread(now, unreadable, 0))).toThrow("read");
    classic.process.crash();
    // It is called again with growing pauses for some minutes, in case that it was cut off only.
    world.run(900 * secondMs);
    expect(one.core.side.nextWake).toBe(Number.POSITIVE_INFINITY);
    one.call((core, now) => core.side.spread(now, unreadable, 0));
  });
});

describe("a classic seed", () => {
  test("gets one registration, and the peers that it lists become candidates unless they are known to be native", () => {
    const world = new MixedWorld(1);
    const seed = world.launch("10.1.0.9:5000", (effects) => new OriginalSeedCore(effects));
    const { list } = seed.core;
    const peers = [world.startNative(), world.startNative()];
    const classic = world.startPeer();
    world.seed.core.list.length = 0;
    classic.process.crash();
    const address = parseAddress("10.9.9.9:7000")!;
    world.startSpeaker(address);
    list.push(address);
    for (const { call } of peers) call((core, now) => core.side.registerWith(now, seed.address));
    for (const { call } of peers) call((core, now) => core.side.registerWith(now, seed.address));
    world.network.run(60 * secondMs);
    expect(list.toSorted()).toEqual([address, ...peers.map((peer) => peer.address)].toSorted());
    for (const { core } of peers) {
      expect(core.side.neighbors().map((neighbor) => neighbor.address)).toEqual([address]);
    }
  });
});

describe("leaving", () => {
  test("closes all links, cancels all timers, and stops answering", () => {
    const world = new MixedWorld(1);
    const peer = world.startNative();
    const classic = world.startPeer();
    world.run(20 * secondMs);
    peer.call((core) => core.side.leave());
    expect(peer.core.nextWake).toBe(Number.POSITIVE_INFINITY);
    world.network.run(60 * secondMs);
    expect(classic.core.neighbors()).toEqual([]);
  });
});
