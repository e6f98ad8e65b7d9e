import { describe, expect, test } from "vitest";
import { Handshakes } from "../../../../src/protocol/core/links/handshake.ts";
import { Reconnect } from "../../../../src/protocol/core/membership/reconnect.ts";
import { type Address, joinAddress } from "../../../../src/protocol/core/model/address.ts";
import type { Contact } from "../../../../src/protocol/core/model/identity.ts";
import { partIo } from "../../../support/component/context.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { addressOf, contactOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

const minuteMs = 60_000;

/** The times of all calls, in minutes from the start, until a peer is found at `met`. */
function callsOf(addresses: readonly Address[], known: readonly Contact[], met?: Address): number[] {
  const calls: number[] = [];
  const { io } = partIo<never>();
  const handshakes = new Handshakes({ contact: contactOf(1, 0), epoch: 1, network: "test" }, io);
  const reconnect = new Reconnect(handshakes, { known: () => known, hasFullDirectory: true }, io);
  reconnect.expect(0, addresses);
  while (io.timers.next !== Number.POSITIVE_INFINITY) {
    const now = io.timers.next;
    io.timers.run(now);
    for (const handshake of [...handshakes.all]) {
      calls.push(now / minuteMs);
      if (handshake.address === met) reconnect.forget({ address: met });
      handshakes.close(handshake);
    }
  }
  return calls;
}

describe("addresses that a peer was started with", () => {
  const [one, other] = [contactOf(1, 1), contactOf(1, 2)];

  test("start addresses are not redialed once their peers are known", () => {
    expect(callsOf([one.address, other.address], [other, one])).toEqual([]);
  });

  test("a silent start address is redialed with backoff, and forgotten after a day", () => {
    const calls = callsOf([one.address], []);
    expect(calls[0]).toBeLessThan(1);
    expect(calls.filter((minutes) => minutes < 60).length).toBeLessThan(50);
    expect(calls.filter((minutes) => minutes > 120).length).toBeLessThan(250);
    expect(calls.at(-1)! / 60).toBeGreaterThan(23);
    expect(calls.at(-1)! / 60).toBeLessThan(25);
  });

  test("a start address is no longer redialed once a peer has answered", () => {
    expect(callsOf([one.address, other.address], [one], other.address)).toHaveLength(1);
    expect(callsOf([one.address, other.address], [], other.address).length).toBeGreaterThan(150);
  });
});

seededRuns(
  "peers that all start at once, with the addresses of all, are one network within seconds",
  2,
  (randomSeed) => {
    const world = new PeerWorld(randomSeed);
    const peers = Array.from({ length: 20 }, (_, i) => addressOf(i + 1));
    for (const _ of peers) world.start({ peers });
    world.run(15_000);
    for (const { core } of world.peers) expect(core.present).toBe(20);
  },
);

/** Two racks of six, started with the addresses of all twelve while the line between them is down. */
function startRacks(randomSeed: number, directory: "full" | "neighbors"): PeerWorld {
  const world = new PeerWorld(randomSeed, { tuning: { directory: { directory } } });
  const addresses = Array.from({ length: 12 }, (_, i) => addressOf(i + 1));
  world.network.partition([addresses.slice(0, 6), addresses.slice(6)]);
  for (const _ of addresses) world.start({ peers: addresses });
  return world;
}

/** How many of all peers a message reaches. Over a new link, where no tree leads yet, its announcement may wait for 8 s. */
function reachOf(world: PeerWorld): number {
  const key = world.publish(world.peers[0]!);
  world.run(10_000);
  return world.peers.filter(({ arrived }) => arrived.includes(key)).length;
}

describe("two racks that start while the line between them is down", () => {
  for (const directory of ["full", "neighbors"] as const) {
    test(`merge some minutes after the line is restored, with ${directory} member lists`, () => {
      const world = startRacks(1, directory);
      world.run(10 * minuteMs);
      expect(reachOf(world)).toBe(6);
      world.network.heal();
      world.run(5 * minuteMs);
      expect(reachOf(world)).toBe(12);
    });
  }
});

const first = joinAddress("10.0.0.1", 5000)!;
const second = joinAddress("10.0.0.2", 5000)!;
const service = joinAddress("web-headless", 5000)!;

test("an isolated peer keeps redialing every few seconds, however long it has been alone", () => {
  for (let randomSeed = 1; randomSeed <= 8; randomSeed++) {
    const world = new PeerWorld(randomSeed);
    const peer = world.start({ peers: [second] });
    world.run(60_000);
    world.start({ peers: [] });
    world.run(4_000);
    expect(peer.core.neighbors()).toHaveLength(1);
  }
});

test("the resolved addresses of a peer's DNS name are dialed, but not those of a seed's name", () => {
  const world = new PeerWorld(1);
  world.start({ peers: [] });
  const peer = world.start({ peers: [service] });
  world.run(10_000);
  peer.call((core, now) => core.resolved(now, joinAddress("seeds", 5000)!, [first]));
  world.run(10_000);
  expect(peer.core.isAlone).toBe(true);
  peer.call((core, now) => core.resolved(now, service, [first]));
  world.run(4_000);
  expect(peer.core.neighbors()).toHaveLength(1);
});

test.each([
  ["an overloaded start, in the queue of its contact", true, false, 30_000],
  ["an overloaded start, to a machine that does not answer", true, true, 3_000],
  ["a calm start, to a frozen contact", false, false, 3_000],
])("the first dial after %s times out on schedule", (_name, isOverloaded, isConnecting, endsAt) => {
  const { io, run } = partIo<never>();
  const failures: number[] = [];
  const self = { contact: contactOf(1, 0), epoch: 1, network: "test" };
  const handshakes = new Handshakes(self, { ...io, isConnecting: () => isConnecting }, (now) => failures.push(now));
  if (isOverloaded) io.timers.load.penalize(0);
  handshakes.dial(0, "search", addressOf(2));
  run(minuteMs);
  expect(failures).toEqual([endsAt]);
});
