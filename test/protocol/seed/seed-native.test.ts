import { describe, expect, test } from "vitest";
import { nativeVersion } from "../../../src/protocol/core/links/hello.ts";
import { type Address, parseAddress, splitAddress } from "../../../src/protocol/core/model/address.ts";
import type { Message, Registered } from "../../../src/protocol/core/model/message.ts";
import type { AnyMessage } from "../../../src/sim/virtual-peer.ts";
import { seedAddress } from "../../support/core/world.ts";
import { idOf } from "../../support/numbered.ts";
import { seededRuns } from "../../support/seeded.ts";
import { helloOf, peerAddress, SeedWorld } from "./registering-peers.ts";

const secondMs = 1_000;
const seed = seedAddress(0);
const at = expect.any(Number);
const register: Message = { type: "register" };
const unregister: Message = { type: "unregister" };

function classicRegistration(port: number): AnyMessage {
  return { type: "registration", address: parseAddress(`0.0.0.0:${port}`)! };
}

function deathReport(dead: Address): AnyMessage {
  return { type: "death-report", dead, timestamp: "1700000000.5", reporterIp: "10.9.9.9" };
}

/** Sends these native messages at once, and returns the replies within one second. */
function conversation(world: SeedWorld, from: string, ...lines: Message[]) {
  const speaker = world.startSpeaker(from);
  speaker.call((core) => core.say(seed, ...lines));
  world.run(secondMs);
  const { heard, ends } = speaker.core;
  return { speaker, heard, ends, answer: heard.find((one): one is Registered => one.type === "registered") };
}

describe("a seed that serves a native peer", () => {
  test("identifies itself as a seed, and returns the lease, the peer's observed address and contacts", () => {
    const world = new SeedWorld(1, { seeds: 1 });
    const { heard } = conversation(world, "10.3.0.1:7001", ...helloOf(1, { address: peerAddress(1) }, register));
    const contact = world.seeds[0]!.core.self.contact;
    expect(heard).toEqual([
      { type: "hello", version: nativeVersion, network: "test", capabilities: 1, self: contact, epoch: 1 },
      { type: "registered", leaseMs: 25_000, observedIp: "10.3.0.1", contacts: [], classic: [] },
    ]);
    const classic = world.startSpeaker("10.3.0.2:7002");
    classic.call((core) => core.say(seed, classicRegistration(7002)));
    world.run(secondMs);
    const { answer } = conversation(world, "10.3.0.3:7003", ...helloOf(3, {}, register));
    expect(answer).toMatchObject({
      contacts: [{ id: idOf(1), address: peerAddress(1) }],
      classic: ["10.3.0.2:7002"],
    });
  });

  test("puts native peers on the classic list, by the address of their hello", () => {
    const world = new SeedWorld(2, { seeds: 1 });
    world.startPeer(1);
    world.run(secondMs);
    const classic = world.startSpeaker("10.3.0.2:7002");
    classic.call((core) => core.say(seed, classicRegistration(7002)));
    world.run(secondMs);
    expect(classic.core.heard).toEqual([{ type: "peer-list", peers: [peerAddress(1), "10.3.0.2:7002"] }]);
  });

  test("returns a random sample of at most 64 contacts and 32 classic addresses, without the requester", () => {
    const world = new SeedWorld(3, { seeds: 1, seed: { leaseMs: 3_600_000 } });
    for (let i = 0; i < 150; i++) world.startPeer(i);
    const classic = world.startSpeaker("10.3.0.2:7002");
    for (let port = 1; port <= 50; port++) {
      classic.call((core) => core.say(seed, classicRegistration(port)));
    }
    world.run(5 * secondMs);
    expect(world.seeds[0]!.core.size).toBe(200);
    const named = new Map<string, number>();
    for (let i = 0; i < 60; i++) {
      const { answer, speaker } = conversation(world, "10.3.0.1:7001", ...helloOf(5, {}, register));
      speaker.process.crash();
      const ids = answer!.contacts.map(({ id }) => id);
      expect(ids).toHaveLength(64);
      expect(new Set(ids).size).toBe(64);
      expect(ids).not.toContain(idOf(5));
      expect(new Set(answer!.classic).size).toBe(32);
      for (const id of ids.slice(3)) named.set(id, (named.get(id) ?? 0) + 1);
    }
    // 25 times each on average, apart from the three peers that always come first.
    expect(named.size).toBe(146);
    expect(Math.max(...named.values())).toBeLessThan(45);
    expect(Math.min(...named.values())).toBeGreaterThan(8);
  });

  test("begins a long sample with the peers that it has heard from last", () => {
    const world = new SeedWorld(3, { seeds: 1 });
    for (let i = 0; i < 80; i++) world.startPeer(i);
    for (const latest of [80, 81, 82]) {
      world.run(secondMs);
      world.startPeer(latest);
    }
    world.run(secondMs);
    const { answer } = conversation(world, "10.3.0.1:7001", ...helloOf(99, {}, register));
    expect(answer!.contacts.slice(0, 3).map(({ id }) => id)).toEqual([82, 81, 80].map((index) => idOf(index)));
  });

  test("returns few contacts for a regular renewal, and many for an early one or a restarted peer", () => {
    const world = new SeedWorld(3, { seeds: 1, seed: { leaseMs: 60_000 } });
    for (let i = 0; i < 30; i++) world.startPeer(i);
    world.run(5 * secondMs);
    const namedTo = (epoch: number) => {
      const { answer, speaker } = conversation(world, "10.3.0.1:7001", ...helloOf(99, { epoch }, register));
      speaker.process.crash();
      return answer!.contacts.length;
    };
    expect(namedTo(1)).toBe(30);
    world.run(20 * secondMs);
    expect(namedTo(1)).toBe(30);
    world.run(40 * secondMs);
    expect(namedTo(1)).toBe(8);
    world.run(40 * secondMs);
    expect(namedTo(2)).toBe(30);
  });

  test.each(["0.0.0.0:6001", "[::]:6001"])("substitutes the observed address for %s", (says) => {
    const world = new SeedWorld(4, { seeds: 1 });
    const peer = world.startPeer(1, { says: parseAddress(says)! });
    world.run(secondMs);
    const seen = `${splitAddress(peer.address).ip}:6001`;
    expect(world.seeds[0]!.core.peers()).toEqual([seen]);
    const { answer } = conversation(world, "10.3.0.3:7003", ...helloOf(3, {}, register));
    expect(answer!.contacts).toEqual([{ id: idOf(1), address: seen }]);
    expect(answer!.observedIp).toBe("10.3.0.3");
  });

  test("identifies a peer by its id, so a new address or epoch replaces the old one", () => {
    const world = new SeedWorld(5, { seeds: 1 });
    const [here, there] = [peerAddress(1), peerAddress(2)];
    const core = world.seeds[0]!.core;
    conversation(world, "10.3.0.1:1", ...helloOf(1, { address: here, epoch: 10 }, register));
    conversation(world, "10.3.0.1:2", ...helloOf(1, { address: there, epoch: 20 }, register));
    expect(core.peers()).toEqual([there]);
    expect(world.seeds[0]!.eventsOf("moved")).toEqual([{ type: "moved", at, peer: there, from: here }]);
    const late = conversation(world, "10.3.0.1:3", ...helloOf(1, { address: here, epoch: 10 }, register));
    expect(late.answer).toBeUndefined();
    expect(late.ends).toEqual(["closed"]);
    expect(world.seeds[0]!.eventsOf("refused")).toMatchObject([{ what: "register", why: "stale" }]);
    conversation(world, "10.3.0.1:4", ...helloOf(1, { address: here, epoch: 10 }, unregister));
    expect(core.peers()).toEqual([there]);
    // A peer whose clock went back must not be locked out.
    const back = conversation(world, "10.3.0.1:5", ...helloOf(1, { address: there, epoch: 5 }, register));
    expect(back.answer).toBeDefined();
    conversation(world, "10.3.0.1:6", ...helloOf(1, { address: there, epoch: 5 }, unregister));
    expect(core.peers()).toEqual([]);
    expect(world.seeds[0]!.eventsOf("unregistered")).toEqual([{ type: "unregistered", at, peer: there }]);
  });

  test("reassigns an address to a newer id, or to a classic registration once the native lease has ended", () => {
    const world = new SeedWorld(6, { seeds: 1 });
    const address = parseAddress("10.3.0.9:7009")!;
    const contacts = () => {
      const { answer, speaker } = conversation(world, "10.3.0.3:7003", ...helloOf(3, {}, register));
      speaker.process.crash();
      return { ids: answer!.contacts.map(({ id }) => id), classic: answer!.classic };
    };
    const speaker = world.startSpeaker(address);
    const say = (...lines: AnyMessage[]) => {
      speaker.call((core) => core.say(seed, ...lines));
      world.run(secondMs);
    };
    say(classicRegistration(7009));
    expect(contacts()).toEqual({ ids: [], classic: [address] });
    say(...helloOf(1, { address }, register));
    expect(contacts()).toEqual({ ids: [idOf(1)], classic: [] });
    say(...helloOf(2, { address }, register));
    expect(contacts()).toEqual({ ids: [idOf(2)], classic: [] });
    say(classicRegistration(7009));
    expect(contacts()).toEqual({ ids: [idOf(2)], classic: [] });
    world.run(40 * secondMs);
    say(classicRegistration(7009));
    expect(contacts()).toEqual({ ids: [], classic: [address] });
  });

  seededRuns("forgets native peers that die, stopped or killed, and keeps those that answer", 4, (randomSeed) => {
    const world = new SeedWorld(randomSeed, { seeds: 1 });
    for (let i = 0; i < 10; i++) world.startPeer(i);
    // It registers once and never again, but answers when it is tested.
    const lazy = world.startSpeaker("10.3.0.9:7009");
    lazy.call((core) => core.say(seed, ...helloOf(99, { address: lazy.address }, register)));
    world.run(20 * secondMs + world.random.below(20 * secondMs));
    world.peers[0]!.process.crash();
    world.peers[1]!.process.freeze();
    world.run(60 * secondMs);
    const expected = [...world.peers.slice(2).map(({ address }) => address), lazy.address];
    expect(world.seeds[0]!.core.peers().sort()).toEqual(expected.sort());
    const evidence = Object.fromEntries(
      world.seeds[0]!.eventsOf("removed").map((event) => [event.peer, event.evidence]),
    );
    expect(evidence).toEqual({ [peerAddress(0)]: "refused", [peerAddress(1)]: "silent" });
  });

  test("verifies a death report about a native peer as about any other", () => {
    const world = new SeedWorld(7, { seeds: 1 });
    for (let i = 0; i < 2; i++) world.startPeer(i);
    world.run(2 * secondMs);
    world.peers[1]!.process.crash();
    const reporter = world.startSpeaker("10.9.9.9:6666");
    for (const peer of world.peers) {
      reporter.call((core) => core.say(seed, deathReport(peer.address)));
    }
    world.run(secondMs);
    expect(world.seeds[0]!.core.peers()).toEqual([peerAddress(0)]);
    expect(world.seeds[0]!.eventsOf("kept")).toMatchObject([{ peer: peerAddress(0), reporters: 1 }]);
  });

  test("sends only its network name to a peer of another network", () => {
    const world = new SeedWorld(8, { seeds: 1 });
    const { heard, ends } = conversation(world, "10.3.0.1:1", ...helloOf(1, { network: "other" }, register));
    expect(heard).toMatchObject([{ type: "hello", network: "test" }]);
    expect(ends).toEqual(["closed"]);
    expect(world.seeds[0]!.eventsOf("mismatched")).toEqual([
      { type: "mismatched", at, remote: expect.stringMatching(/^10\.3\.0\.1:/), ours: "test", theirs: "other" },
    ]);
    expect(world.seeds[0]!.core.size).toBe(0);
  });

  test.each<[string, Message[]]>([
    ["a request before the hello", [register]],
    ["a second hello", [...helloOf(1), ...helloOf(1)]],
    ["a second request", helloOf(1, {}, register, register)],
    ["what is for peers", helloOf(1, {}, { type: "neighbor-request", priority: "high" })],
    ["its own answer", helloOf(1, {}, { type: "registered", leaseMs: 1, observedIp: "", contacts: [], classic: [] })],
  ])("hangs up on %s", (_what, lines) => {
    const world = new SeedWorld(9, { seeds: 1 });
    const { ends } = conversation(world, "10.3.0.1:1", ...lines);
    expect(ends).toEqual(["closed"]);
    expect(world.seeds[0]!.eventsOf("refused")).toMatchObject([{ what: lines.at(-1)!.type, why: "unexpected" }]);
  });

  test("closes a connection after five seconds, whether it is silent or lingers after the reply", () => {
    const world = new SeedWorld(10, { seeds: 1, network: { latencyMs: [10, 10] } });
    for (const lines of [[], helloOf(1), helloOf(2, {}, register)]) {
      const { speaker, ends } = conversation(world, "10.3.0.1:1", ...lines);
      world.run(4_019);
      expect(ends).toEqual([]);
      world.run(20);
      expect(ends).toEqual(["closed"]);
      speaker.process.crash();
    }
  });

  test("limits concurrent connections, and accepts new ones when others close", () => {
    const world = new SeedWorld(11, { seeds: 1, seed: { conversationsMax: 3 } });
    const silent = world.startSpeaker("10.3.0.1:1");
    for (let i = 0; i < 5; i++) silent.call((core) => core.say(seed));
    world.run(secondMs);
    expect(silent.core.ends).toEqual(["closed", "closed"]);
    expect(world.seeds[0]!.eventsOf("refused")).toMatchObject([
      { why: "conversations-full" },
      { why: "conversations-full" },
    ]);
    world.run(5 * secondMs);
    expect(conversation(world, "10.3.0.2:1", ...helloOf(1, {}, register)).answer).toBeDefined();
  });

  test("limits registrations in both dialects, and keeps the existing ones", () => {
    const world = new SeedWorld(12, { seeds: 1, seed: { registrationsMax: 2 } });
    for (const i of [1, 2]) conversation(world, `10.3.0.1:${i}`, ...helloOf(i, {}, register));
    const third = conversation(world, "10.3.0.1:3", ...helloOf(3, {}, register));
    expect(third.ends).toEqual(["closed"]);
    expect(world.seeds[0]!.eventsOf("refused")).toMatchObject([{ what: "register", why: "registrations-full" }]);
    const moved = conversation(world, "10.3.0.1:4", ...helloOf(2, { address: peerAddress(9), epoch: 2 }, register));
    expect(moved.answer).toBeDefined();
    expect(world.seeds[0]!.core.peers()).toEqual([peerAddress(1), peerAddress(9)]);
  });

  test("closes every connection when it leaves, and does nothing afterwards", () => {
    const world = new SeedWorld(13, { seeds: 1 });
    world.startPeer(2);
    const { speaker, ends } = conversation(world, "10.3.0.1:1", ...helloOf(1));
    world.seeds[0]!.call((core) => core.leave());
    world.run(secondMs);
    expect(ends).toEqual(["closed"]);
    expect(speaker.process.alive).toBe(true);
    expect(world.seeds[0]!.core.nextWake).toBe(Number.POSITIVE_INFINITY);
  });
});
