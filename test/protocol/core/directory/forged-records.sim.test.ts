import { describe, expect, test } from "vitest";
import type { Message } from "../../../../src/protocol/core/model/message.ts";
import type { Foe } from "../../../support/core/peer-world.ts";
import { PeerWorld, type TestPeer } from "../../../support/core/peer-world.ts";
import { randomId } from "../../../support/numbered.ts";

const yearMs = 31_557_600_000;

/** Incarnations that a liar may choose. */
const incarnations: readonly [string, (now: number) => number][] = [
  ["the highest that can be said", () => 2 ** 52],
  ["the one before it", () => 2 ** 52 - 1],
  ["the highest that is believed", (now) => now + 2 ** 45],
];

function goodbyeOf({ id, address, epoch }: TestPeer, incarnation: number): Message {
  const record = { id, address, epoch, incarnation, hasLeft: true, tags: {}, secrets: [] };
  return { type: "news", records: [record], ended: [], accusations: [] };
}

function worldWithFoe(randomSeed: number): { world: PeerWorld; foe: Foe; victim: TestPeer } {
  const world = new PeerWorld(randomSeed).grow(8);
  const foe = world.startFoe();
  world.run(3_000);
  return { world, foe, victim: world.peers[4]! };
}

/** Checks that all member lists become correct within seconds, and stay so. */
function expectTruth(world: PeerWorld): void {
  // The liar is there as well, and in no list.
  const complaints = () => world.directoryFaults().filter((complaint) => !complaint.startsWith("10.9.9.9"));
  world.run(1_000);
  world.network.runUntil(() => complaints().length === 0, 10_000);
  world.run(5_000);
  expect(complaints()).toEqual([]);
}

describe.each(incarnations)("a forged goodbye, with an incarnation that is %s", (_name, incarnationAt) => {
  test("the victim of a forged record is listed everywhere within seconds, and can still refute", () => {
    const { world, foe, victim } = worldWithFoe(1);
    foe.say([goodbyeOf(victim, incarnationAt(world.now))]);
    expectTruth(world);
    const { incarnation } = world.peers[0]!.core.peer(victim.id)!;
    const accusations = world.peers.slice(0, 4).map(({ id }) => {
      return { subject: victim.id, incarnation, accuser: id, evidence: "refused" } as const;
    });
    foe.say([{ type: "news", records: [], ended: [], accusations }]);
    expectTruth(world);
  });

  test("the victim of a forged record is listed again after it restarts", () => {
    const { world, foe, victim } = worldWithFoe(2);
    world.kill(victim);
    world.run(3_000);
    foe.say([goodbyeOf(victim, incarnationAt(world.now))]);
    world.run(3_000);
    world.start({ id: victim.id, address: victim.address });
    expectTruth(world);
  });
});

test("a record with an impossible start time is ignored", () => {
  const { world, foe } = worldWithFoe(3);
  const record = { id: randomId(world.random), address: world.newAddress(), hasLeft: false, tags: {}, secrets: [] };
  const records = [{ ...record, epoch: Number.MAX_SAFE_INTEGER, incarnation: world.now }];
  foe.say([{ type: "news", records, ended: [], accusations: [] }]);
  world.run(500);
  for (const peer of world.peers) {
    for (const { since } of peer.core.peers()) expect(new Date(since).getTime()).toBe(since);
  }
});

test("peers whose clocks are wrong by decades know each other, and hear of each other's changes and goodbyes", () => {
  const world = new PeerWorld(4);
  for (const years of [0, 0, 80, -50, 0, 30, -1, 0]) {
    world.start({ aheadMs: years * yearMs });
    world.run(100);
  }
  world.run(5_000);
  expect(world.directoryFaults()).toEqual([]);
  const leavers = [world.peers[2]!, world.peers[3]!];
  for (const leaver of leavers) world.leave(leaver);
  world.run(2_000);
  for (const peer of world.peers) {
    for (const { id } of leavers) expect(peer.core.peer(id)?.status).toBe("left");
  }
});
