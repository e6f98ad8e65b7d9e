import { describe, expect, test } from "vitest";
import type { LinkId } from "../../../../src/protocol/core/effects.ts";
import { Registration, type RegistrationEvent } from "../../../../src/protocol/core/membership/registration.ts";
import { type Hello, seedCapability } from "../../../../src/protocol/core/model/message.ts";
import { seedDefaults } from "../../../../src/protocol/seed/seed-core.ts";
import type { AnyMessage } from "../../../../src/sim/virtual-peer.ts";
import { partIo } from "../../../support/component/context.ts";
import { OriginalSeedCore } from "../../../support/core/toy-cores.ts";
import { type Member, seedAddress } from "../../../support/core/world.ts";
import { idOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { helloOf, peerAddress, type RegisteringCore, SeedWorld } from "../../seed/registering-peers.ts";

const secondMs = 1_000;
const minuteMs = 60 * secondMs;

/** An original that stumbles over what it doesn't understand, and hangs up. */
class StumblingSeedCore extends OriginalSeedCore {
  override receive(now: number, link: LinkId, message: AnyMessage): void {
    if (message.type === "hello") this.effects.close(link);
    else super.receive(now, link, message);
  }
}

function leave(peer: Member<RegisteringCore>): void {
  peer.call((core, now) => core.registration.leave(now));
}

function ask(peer: Member<RegisteringCore>): void {
  peer.call((core, now) => core.registration.askAll(now));
}

describe("a peer's registrations", () => {
  test.each([1, 2, 3, 4, 5, 6, 7])("a peer registers with a random majority of %i seeds", (count) => {
    const world = new SeedWorld(count, { seeds: count });
    const majority = Math.floor(count / 2) + 1;
    for (let i = 0; i < 20; i++) world.startPeer(i);
    world.run(2 * secondMs);
    const choices = world.peers.map((peer) => world.holding(peer.address));
    for (const [i, peer] of world.peers.entries()) {
      expect(choices[i]).toHaveLength(majority);
      const { answering, majority: wanted, isSettled } = peer.core.registration;
      expect({ answering, wanted, isSettled }).toEqual({ answering: majority, wanted: majority, isSettled: true });
    }
    for (const one of choices) for (const other of choices) expect(one.some((seed) => other.includes(seed))).toBe(true);
    if (count > majority) expect(new Set(choices.map(String)).size).toBeGreaterThan(1);
  });

  seededRuns(
    "registrations reach a majority whenever there is one, whichever seeds are down or stopped",
    14,
    (randomSeed) => {
      const world = new SeedWorld(randomSeed, { seeds: 5 });
      const [one, other] = [world.random.below(5), world.random.below(5)];
      // A seed that was stopped later on is known to be native: it is not taken for an original.
      world.seeds[one]!.process.crash();
      if (other !== one) world.seeds[other]!.process.freeze();
      const peer = world.startPeer(1);
      world.run(15 * secondMs);
      expect(peer.core.registration.isSettled).toBe(true);
      expect(peer.core.registration.answering + peer.core.of("classic-seed").length).toBeGreaterThanOrEqual(3);
      expect(world.holding(peer.address).length).toBe(peer.core.registration.answering);
    },
  );

  seededRuns("registrations bring in every peer that any of the asked seeds knows", 7, (randomSeed) => {
    const world = new SeedWorld(randomSeed, { seeds: 3 });
    for (let i = 0; i < 12; i++) {
      world.startPeer(i);
      world.run(secondMs);
    }
    const union = new Set(
      world.peers[11]!.core.of("registered").flatMap(({ contacts }) => contacts.map(({ id }) => id)),
    );
    // Any two peers share a seed.
    expect([...union].sort()).toEqual(Array.from({ length: 11 }, (_, i) => idOf(i)).sort());
  });

  seededRuns(
    "registrations are renewed when a third of the lease is left, so that no seed has to probe the peer",
    4,
    (randomSeed) => {
      const world = new SeedWorld(randomSeed, { seeds: 1 });
      const peer = world.startPeer(1);
      world.run(10 * minuteMs);
      const times = peer.core.of("registered").map(({ at }) => at);
      expect(times.length).toBeGreaterThan(30);
      for (let i = 1; i < times.length; i++) {
        const pauseMs = times[i]! - times[i - 1]!;
        expect(pauseMs).toBeGreaterThanOrEqual(15_000);
        expect(pauseMs).toBeLessThanOrEqual(17_200);
      }
      expect(new Set(world.seeds[0]!.events.map(({ type }) => type))).toEqual(new Set(["registered", "renewed"]));
    },
  );

  seededRuns("a restarted seed regains all registrations within one lease", 4, (randomSeed) => {
    const world = new SeedWorld(randomSeed, { seeds: 3 });
    for (let i = 0; i < 10; i++) world.startPeer(i);
    world.run(30 * secondMs);
    const before = world.seeds[0]!.core.peers().sort();
    world.seeds[0]!.process.crash();
    world.run(world.random.below(20) * secondMs);
    world.startSeed(0);
    world.run(25 * secondMs);
    for (const peer of before) expect(world.seeds[0]!.core.peers()).toContain(peer);
  });

  test("a seed that is down is retried with backoff, and each failure is reported", () => {
    const world = new SeedWorld(3);
    const peer = world.startPeer(1, { seeds: [seedAddress(0)] });
    world.run(5 * minuteMs);
    const failed = peer.core.of("seed-failed");
    expect(failed[0]).toMatchObject({ seed: seedAddress(0), failure: "refuses connections" });
    const pauses = failed.map(({ retryInMs }) => retryInMs);
    expect(pauses[0]).toBeLessThanOrEqual(750);
    expect(Math.max(...pauses)).toBeLessThanOrEqual(22_500);
    expect(pauses.slice(6).every((pauseMs) => pauseMs >= 7_500)).toBe(true);
    for (let i = 1; i < failed.length; i++) {
      expect(failed[i]!.at - failed[i - 1]!.at).toBeGreaterThanOrEqual(pauses[i - 1]!);
    }
    world.startSeed(0);
    world.run(25 * secondMs);
    expect(world.holding(peer.address)).toEqual([seedAddress(0)]);
  });

  test("registrations never have more than four links at once, with however many seeds", () => {
    const world = new SeedWorld(4, { seeds: 100 });
    for (const seed of world.seeds) seed.process.freeze();
    const peer = world.startPeer(1);
    world.run(30 * secondMs);
    expect(peer.core.mostLinks).toBe(4);
    expect(peer.core.registration.majority).toBe(33);
    for (const seed of world.seeds) seed.process.thaw();
    world.run(2 * minuteMs);
    expect(peer.core.mostLinks).toBe(4);
    expect(peer.core.registration.answering).toBe(33);
  });

  test("registrations are not made with another network's seed, and both sides can name both networks", () => {
    const world = new SeedWorld(5);
    world.startSeed(0, "other \n net");
    const peer = world.startPeer(1);
    world.run(secondMs);
    expect(peer.core.of("seed-failed")[0]!.failure).toBe(
      'belongs to the network "other \\n net", and this peer to "test"',
    );
    expect(world.seeds[0]!.eventsOf("mismatched")[0]).toMatchObject({ ours: "other \n net", theirs: "test" });
    expect(world.holding(peer.address)).toEqual([]);
  });

  test("a peer at a seed's address gets no registration", () => {
    const world = new SeedWorld(6);
    const stranger = world.startSpeaker("10.1.0.1:5000");
    const peer = world.startPeer(1, { seeds: [seedAddress(0)] });
    world.run(40);
    for (let i = 0; i < 200 && stranger.core.heard.length === 0; i++) world.run(1);
    // It says hello as a peer does.
    stranger.call((core) => core.answerLast(...helloOf(2)));
    world.run(secondMs);
    expect(peer.core.of("seed-failed")[0]!.failure).toBe("is a peer and not a seed");
    expect(stranger.core.heard.map(({ type }) => type)).not.toContain("register");
  });

  test("a silent seed is treated as classic after 2 s, and greeted again with backoff", () => {
    const world = new SeedWorld(7, { network: { latencyMs: [10, 10] } });
    const original = world.startOriginalSeed();
    const peer = world.startPeer(1, { seeds: [original.address] });
    const startedAt = world.now;
    world.run(2_019);
    expect(peer.core.told).toEqual([]);
    expect(peer.core.registration.isSettled).toBe(false);
    world.run(10);
    expect(peer.core.told).toEqual([{ type: "classic-seed", at: startedAt + 2_020, seed: original.address }]);
    expect(peer.core.registration.isSettled).toBe(true);
    world.run(120 * minuteMs);
    const times = peer.core.of("classic-seed").map(({ at }) => at);
    // Each hello takes two seconds to go unanswered. The pauses double, ±50 %.
    const pauses = times.slice(1).map((at, i) => (at - times[i]!) / secondMs - 2);
    for (const [i, middle] of [5, 10, 20, 40, 80, 160, 320, 600, 600].entries()) {
      expect(pauses[i]).toBeGreaterThan(middle / 2 - 0.1);
      expect(pauses[i]).toBeLessThan(middle * 1.5 + 0.1);
    }
    expect(peer.core.of("seed-failed")).toEqual([]);
  });

  seededRuns(
    "a seed that hangs up is treated as classic, and keeps its backoff when contacts are needed",
    20,
    (randomSeed) => {
      const world = new SeedWorld(randomSeed);
      world.launch(seedAddress(0), (effects) => new StumblingSeedCore(effects));
      const peer = world.startPeer(1, { seeds: [seedAddress(0)] });
      world.run(2 * secondMs);
      ask(peer);
      expect(peer.core.told.map(({ type }) => type)).toEqual(["classic-seed"]);
      world.run(20 * minuteMs);
      // The pauses double from 5 s to 10 min, each with jitter.
      const dials = peer.core.dials.length + 1;
      expect(dials - 1).toBeOneOf([8, 9, 10]);
      expect(world.network.runUntil(() => peer.core.dials.length === dials, 15 * minuteMs)).toBe(true);
      ask(peer);
      world.run(20 * secondMs);
      expect(peer.core.dials).toHaveLength(dials);
      expect(peer.core.told.every(({ type }) => type === "classic-seed")).toBe(true);
    },
  );

  test("a seed that has once said hello is never treated as classic", () => {
    const world = new SeedWorld(9, { seeds: 1 });
    const peer = world.startPeer(1);
    world.run(secondMs);
    world.seeds[0]!.process.freeze();
    world.run(3 * minuteMs);
    expect(peer.core.of("classic-seed")).toEqual([]);
    expect(peer.core.of("seed-failed").every(({ failure }) => failure === "does not answer")).toBe(true);
    world.seeds[0]!.process.thaw();
    world.run(25 * secondMs);
    expect(peer.core.registration.answering).toBe(1);
  });

  test("a registration does not time out after a local stall before pending replies are read", () => {
    const told: RegistrationEvent[] = [];
    const self = { contact: { id: idOf(1), address: peerAddress(1) }, epoch: 1, network: "test" };
    const { io, sent } = partIo<RegistrationEvent>((_now, event) => told.push(event));
    const registration = new Registration(self, io);
    const seedHello = { ...helloOf(9)[0]!, capabilities: seedCapability } as Hello;
    registration.start(0, [seedAddress(0)]);
    registration.linkUp(20, 0);
    // A process that was stopped sees its timers before its sockets.
    io.timers.run(60_000);
    registration.receive(60_000, 0, seedHello);
    io.timers.run(120_000);
    registration.receive(120_000, 0, {
      type: "registered",
      leaseMs: 25_000,
      observedIp: "10.0.0.1",
      contacts: [],
      classic: [],
    });
    expect(sent.map(([, { type }]) => type)).toEqual(["hello", "register"]);
    expect(told.map(({ type }) => type)).toEqual(["registered"]);
  });

  seededRuns("a leaving peer deregisters from all seeds at once", 7, (randomSeed) => {
    const world = new SeedWorld(randomSeed, { seeds: 5 });
    for (let i = 0; i < 4; i++) world.startPeer(i);
    world.run(world.random.below(60 * secondMs) + secondMs);
    const [first] = world.peers;
    leave(first!);
    expect(first!.core.registration.all.length).toBeGreaterThan(0);
    world.run(secondMs);
    expect(first!.core.registration.all.length).toBe(0);
    expect(first!.core.nextWake).toBe(Number.POSITIVE_INFINITY);
    expect(world.holding(first!.address)).toEqual([]);
    for (const other of world.peers.slice(1)) expect(world.holding(other.address)).toHaveLength(3);
  });

  test("a peer deregisters even if it leaves before a seed has answered", () => {
    for (let ms = 0; ms < 400; ms += 5) {
      const world = new SeedWorld(ms, { seeds: 1 });
      const peer = world.startPeer(1);
      world.run(ms);
      leave(peer);
      world.run(2 * secondMs);
      expect([ms, world.holding(peer.address)]).toEqual([ms, []]);
    }
  });

  test("deregistration waits for an unreachable seed no longer than the dial timeout", () => {
    const world = new SeedWorld(11, { seeds: 1 });
    const peer = world.startPeer(1);
    world.run(secondMs);
    world.network.partition([[seedAddress(0)], [peerAddress(1)]]);
    leave(peer);
    world.run(4 * secondMs);
    expect(peer.core.registration.all.length).toBe(0);
    expect(peer.core.told.map(({ type }) => type)).toEqual(["registered"]);
  });

  test("a peer that needs contacts asks all seeds at once, and then with backoff", () => {
    const world = new SeedWorld(12, { seeds: 3 });
    const peer = world.startPeer(1);
    world.run(secondMs);
    const before = peer.core.dials.length;
    ask(peer);
    world.run(secondMs / 10);
    expect(peer.core.dials.slice(before)).toHaveLength(3);
    const helped = peer.core.dials.length;
    for (let i = 0; i < 6_000; i++) {
      ask(peer);
      world.run(100);
    }
    // Ten minutes, 15 s ± 50 % between two calls in the end.
    const calls = (peer.core.dials.length - helped) / 3;
    expect(calls).toBeGreaterThan(30);
    expect(calls).toBeLessThan(90);
  });

  test.each(["askAll", "probe"] as const)("a registration that %s has made is renewed like any other", (method) => {
    const world = new SeedWorld(12, { seeds: 3 });
    const peer = world.startPeer(1);
    world.run(secondMs);
    peer.call((core, now) => core.registration[method](now));
    world.run(2 * minuteMs);
    const lastRenewals = new Map(peer.core.of("registered").map(({ seed, at }) => [seed, at]));
    expect([...lastRenewals.values()].map((at) => world.now - at < seedDefaults.leaseMs)).toEqual([true, true, true]);
    expect(world.seeds.flatMap((seed) => seed.eventsOf("removed"))).toEqual([]);
  });

  test("a peer that has once asked all seeds keeps a majority when one of them fails", () => {
    for (const failing of [0, 1, 2]) {
      const world = new SeedWorld(12, { seeds: 3 });
      const peer = world.startPeer(1);
      world.run(secondMs);
      ask(peer);
      world.run(2 * minuteMs);
      world.seeds[failing]!.process.crash();
      world.run(2 * minuteMs);
      const renewals = peer.core.of("registered").filter(({ at }) => world.now - at < seedDefaults.leaseMs);
      expect(new Set(renewals.map(({ seed }) => seed)).size).toBe(2);
    }
  });

  test("a peer that needs contacts first waits for the replies of its chosen seeds", () => {
    const world = new SeedWorld(16, { seeds: 3 });
    const peer = world.startPeer(1);
    ask(peer);
    world.run(secondMs);
    expect(world.holding(peer.address)).toHaveLength(2);
  });

  test("a lost seed is not replaced while more than a majority answers", () => {
    const world = new SeedWorld(15, { seeds: 5 });
    const peer = world.startPeer(1);
    world.run(secondMs);
    ask(peer);
    world.run(secondMs);
    expect(peer.core.registration.answering).toBe(5);
    for (const seed of world.seeds) seed.process.crash();
    world.run(20 * secondMs);
    for (const seed of world.seedAddresses.keys()) world.startSeed(seed);
    world.run(25 * secondMs);
    expect(peer.core.registration.answering).toBeGreaterThanOrEqual(3);
  });

  test("absurd leases are clamped, so that a seed is asked neither constantly nor never", () => {
    for (const [leaseMs, least, most] of [
      [0, 300, 700],
      [Number.MAX_SAFE_INTEGER, 1, 3],
    ] as const) {
      const world = new SeedWorld(13, { seeds: 1, seed: { leaseMs } });
      const peer = world.startPeer(1);
      world.run(20 * minuteMs);
      expect(peer.core.of("registered").length).toBeGreaterThanOrEqual(least);
      expect(peer.core.of("registered").length).toBeLessThanOrEqual(most);
    }
  });

  test("registrations cost nothing when there are no seeds", () => {
    const world = new SeedWorld(14);
    const peer = world.startPeer(1, { seeds: [] });
    expect(peer.core.nextWake).toBe(Number.POSITIVE_INFINITY);
    expect(peer.core.registration).toMatchObject({ isSettled: true, majority: 0, answering: 0 });
    ask(peer);
    leave(peer);
    expect(peer.core.dials).toEqual([]);
  });
});
