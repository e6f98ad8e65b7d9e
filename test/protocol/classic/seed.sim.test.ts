import { describe, expect, test } from "vitest";
import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import { type Address, parseAddress } from "../../../src/protocol/core/model/address.ts";
import { seededRuns } from "../../support/seeded.ts";
import { ClassicWorld } from "./classic-peers.ts";

const secondMs = 1_000;

function deathReport(dead: Address): ClassicMessage {
  return { type: "death-report", dead, timestamp: "1700000000.5", reporterIp: "10.9.9.9" };
}

describe("a seed", () => {
  test("lists peers in order of registration with the requester last, using the connection's IP and the stated port", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const seed = world.seeds[0]!.address;
    const asker = (ip: string, port: number) => {
      const original = world.startSpeaker(`${ip}:${port}`);
      original.call((core) => core.say(seed, { type: "registration", address: parseAddress(`0.0.0.0:${port}`)! }));
      world.run(secondMs);
      return original.core.heard;
    };
    expect(asker("10.3.0.1", 7001)).toEqual([{ type: "peer-list", peers: ["10.3.0.1:7001"] }]);
    expect(asker("10.3.0.2", 7002)).toEqual([{ type: "peer-list", peers: ["10.3.0.1:7001", "10.3.0.2:7002"] }]);
    expect(asker("10.3.0.3", 7003)).toEqual([
      { type: "peer-list", peers: ["10.3.0.1:7001", "10.3.0.2:7002", "10.3.0.3:7003"] },
    ]);
  });

  test("lists a peer that registers again once, and last", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const seed = world.seeds[0]!;
    const originals = [1, 2].map((i) => world.startSpeaker(`10.3.0.${i}:700${i}`));
    for (const i of [0, 1, 0]) {
      originals[i]!.call((core) =>
        core.say(seed.address, { type: "registration", address: parseAddress(`10.3.0.${i + 1}:700${i + 1}`)! }),
      );
      world.run(secondMs);
    }
    expect(originals[0]!.core.heard.at(-1)).toEqual({
      type: "peer-list",
      peers: ["10.3.0.2:7002", "10.3.0.1:7001"],
    });
    expect(seed.core.peers()).toEqual(["10.3.0.1:7001", "10.3.0.2:7002"]);
    expect(seed.eventsOf("registered")).toHaveLength(2);
  });

  test("keeps an original peer that never renews while it answers, and removes it once it is gone", () => {
    const world = new ClassicWorld(1, { seeds: 1 });
    const seed = world.seeds[0]!;
    const original = world.startSpeaker("10.3.0.1:7001");
    original.call((core) => core.say(seed.address, { type: "registration", address: parseAddress("10.3.0.1:7001")! }));
    world.run(600 * secondMs);
    expect(seed.core.peers()).toEqual(["10.3.0.1:7001"]);
    original.process.crash();
    // The rest of its lease, and two more in which a neighbor may report it.
    world.run(76 * secondMs);
    expect(seed.core.peers()).toEqual([]);
  });

  seededRuns("a forged death report removes no live peer, however often it is sent", 4, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 3 }).startPeers(6, 300);
    world.run(5 * secondMs);
    const forger = world.startSpeaker("10.9.9.9:6666");
    for (let i = 0; i < 200; i++) {
      const victim = world.peers[world.random.below(6)]!.address;
      forger.call((core) => core.say(world.seeds[i % 3]!.address, deathReport(victim)));
      world.run(100);
    }
    world.run(10 * secondMs);
    for (const seed of world.seeds) {
      expect(seed.eventsOf("removed")).toEqual([]);
      expect(seed.eventsOf("kept").length).toBeGreaterThan(0);
    }
  });

  test("a forged report against a peer that is stopped for a second does not remove it", () => {
    const world = new ClassicWorld(3, { seeds: 1 }).startPeers(3, 0);
    world.run(5 * secondMs);
    const victim = world.peers[0]!;
    victim.process.freeze();
    const forger = world.startSpeaker("10.9.9.9:6666");
    forger.call((core) => core.say(world.seeds[0]!.address, deathReport(victim.address)));
    world.run(secondMs);
    victim.process.thaw();
    world.run(10 * secondMs);
    expect(world.seeds[0]!.core.peers()).toContain(victim.address);
    expect(world.seeds[0]!.eventsOf("kept")).toHaveLength(1);
  });

  test("a report of a peer that refuses connections is confirmed at once", () => {
    const world = new ClassicWorld(4, { seeds: 1, peer: { probeIntervalMs: 3_600_000 } }).startPeers(3, 0);
    world.run(5 * secondMs);
    world.peers[0]!.process.crash();
    const reporter = world.startSpeaker("10.9.9.9:6666");
    reporter.call((core) => core.say(world.seeds[0]!.address, deathReport(world.peers[0]!.address)));
    world.run(500);
    expect(world.seeds[0]!.core.peers()).not.toContain(world.peers[0]!.address);
  });

  test("a death report about an unlisted peer is logged, and changes nothing", () => {
    const world = new ClassicWorld(5, { seeds: 1 });
    const reporter = world.startSpeaker("10.9.9.9:6666");
    reporter.call((core) => core.say(world.seeds[0]!.address, deathReport(parseAddress("10.8.8.8:1")!)));
    world.run(secondMs);
    expect(world.seeds[0]!.events).toMatchObject([{ type: "reported", known: false }]);
  });

  seededRuns("a killed peer has left every seed's list 45 s later, and a stopped one too", 4, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 5 }).startPeers(8, 300);
    world.run((15 + world.random.below(20)) * secondMs);
    const [killed, stopped] = [world.peers[1]!, world.peers[5]!];
    killed.process.crash();
    stopped.process.freeze();
    world.run(45 * secondMs);
    for (const seed of world.seeds) {
      expect(seed.core.peers()).not.toContain(killed.address);
      expect(seed.core.peers()).not.toContain(stopped.address);
    }
  });

  seededRuns("a neighbor's report removes a dead peer, and later reports find it already removed", 4, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 3 }).startPeers(5, 3_000);
    world.run(world.random.below(60 * secondMs));
    const [killed, stopped] = [world.peers[1]!, world.peers[3]!];
    killed.process.crash();
    stopped.process.freeze();
    world.run(120 * secondMs);
    for (const seed of world.seeds) {
      const dead = seed.eventsOf("registered").filter(({ peer }) => [killed.address, stopped.address].includes(peer));
      for (const { peer } of dead) {
        const [removal, ...more] = seed.eventsOf("removed").filter((event) => event.peer === peer);
        expect([removal!.reporters > 0, more]).toEqual([true, []]);
        const reports = seed.eventsOf("reported").filter(({ report }) => report.dead === peer);
        expect(reports.filter(({ known, wasRemoved }) => !known && !wasRemoved)).toEqual([]);
      }
    }
  });

  test("a dead peer stays listed until it is reported, even if it is the only entry", () => {
    const world = new ClassicWorld(4, { seeds: 1 }).startPeers(1, 0);
    world.run(secondMs);
    world.peers[0]!.process.crash();
    world.run(60 * secondMs);
    expect(world.seeds[0]!.core.size).toBe(1);
    world.run(20 * secondMs);
    expect(world.seeds[0]!.core.size).toBe(0);
  });

  test("an unreported dead peer is removed after three leases, and a restarted one stays", () => {
    const world = new ClassicWorld(4, { seeds: 1, peer: { probeIntervalMs: 3_600_000 } }).startPeers(3, 0);
    const seed = world.seeds[0]!;
    const [gone, restarted] = [world.peers[0]!, world.peers[1]!];
    world.run(5 * secondMs);
    gone.process.crash();
    restarted.process.crash();
    world.run(40 * secondMs);
    world.startPeer(restarted.address);
    world.run(36 * secondMs);
    expect(seed.eventsOf("removed")).toMatchObject([{ peer: gone.address }]);
  });

  seededRuns("a restarted seed knows all peers again within one renewal", 4, (randomSeed) => {
    const world = new ClassicWorld(randomSeed, { seeds: 3 }).startPeers(10, 300);
    world.run(30 * secondMs);
    const seed = world.seeds[0]!;
    const before = seed.core.peers().sort();
    seed.process.crash();
    world.run(world.random.below(60) * secondMs);
    const again = world.startSeed(0);
    world.run(11 * secondMs);
    for (const peer of before) expect(again.core.peers()).toContain(peer);
  });

  test("never sends more than 10,240 bytes: a large network is answered with a sample, the asker last", () => {
    const world = new ClassicWorld(6, { seeds: 1, seed: { leaseMs: 3_600_000 } });
    const seed = world.seeds[0]!;
    const original = world.startSpeaker("10.3.0.1:7001");
    for (let port = 1; port <= 2_000; port++) {
      original.call((core) =>
        core.say(seed.address, { type: "registration", address: parseAddress(`0.0.0.0:${port}`)! }),
      );
      world.run(100);
    }
    world.run(secondMs);
    const last = original.core.heard.at(-1);
    if (last?.type !== "peer-list") throw new Error("no list");
    expect(last.peers.join(",").length).toBeLessThanOrEqual(10_240);
    expect(last.peers.join(",").length).toBeGreaterThan(10_200);
    expect(last.peers.at(-1)).toBe("10.3.0.1:2000");
    expect(new Set(last.peers).size).toBe(last.peers.length);
  });

  test("refuses requests that are meant for peers", () => {
    const world = new ClassicWorld(7, { seeds: 1 });
    const original = world.startSpeaker("10.3.0.1:7001");
    original.call((core) =>
      core.say(world.seeds[0]!.address, { type: "connect-request", from: "10.3.0.1:7001" as Address }),
    );
    world.run(secondMs);
    expect(world.seeds[0]!.events).toMatchObject([{ type: "refused", what: "connect-request", why: "unexpected" }]);
    expect(original.core.heard).toEqual([]);
  });

  test("limits the number of registrations, and reports reaching the limit", () => {
    const world = new ClassicWorld(8, { seeds: 1, seed: { registrationsMax: 2 } });
    const original = world.startSpeaker("10.3.0.1:7001");
    for (const port of [1, 2, 3]) {
      original.call((core) =>
        core.say(world.seeds[0]!.address, { type: "registration", address: parseAddress(`0.0.0.0:${port}`)! }),
      );
      world.run(secondMs);
    }
    expect(world.seeds[0]!.core.size).toBe(2);
    expect(world.seeds[0]!.events.at(-1)).toMatchObject({ type: "refused", why: "registrations-full" });
  });
});
