/** Authentic frames with which a member could turn honest peers against each other, or silence one of them. */
import { expect, test } from "vitest";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import type { Message, News } from "../../../src/protocol/core/model/message.ts";
import type { PeerRecord } from "../../../src/protocol/core/model/record.ts";
import type { Foe } from "../../support/core/peer-world.ts";
import { PeerWorld, type TestPeer } from "../../support/core/peer-world.ts";

function worldWithFoe(randomSeed: number): { world: PeerWorld; foe: Foe } {
  const world = new PeerWorld(randomSeed).grow(5);
  const foe = world.startFoe();
  world.run(2_000);
  return { world, foe };
}

function news(parts: Partial<News>): Message {
  return { type: "news", records: [], ended: [], accusations: [], ...parts };
}

function recordOf({ id, core }: TestPeer): PeerRecord {
  const { epoch, incarnation, address } = core.peer(id)!;
  return { id, address, epoch, incarnation, hasLeft: false, tags: {}, secrets: [] };
}

/** Links that honest peers have ended because of what came on them. */
function cutsIn({ peers }: PeerWorld): number {
  const isCut = (event: object) => "reason" in event && event.reason === "misbehaved";
  return peers.flatMap(({ events }) => events.filter(isCut)).length;
}

test("the record of a dead peer with hundreds of accusers can still be encoded", () => {
  const { world, foe } = worldWithFoe(2);
  const id = "dd".repeat(16) as PeerRecord["id"];
  const record = { ...recordOf(world.peers[0]!), id, tags: { long: "x".repeat(255) } };
  const accusations = Array.from({ length: 900 }, (_, i) => {
    const accuser = i.toString(16).padStart(32, "0") as PeerRecord["id"];
    return { subject: id, incarnation: record.incarnation, accuser, evidence: "silent" } as const;
  });
  foe.say([news({ ended: [{ record, agoMs: 127 }], accusations })]);
  // What can't be written would end the run.
  world.start();
  world.run(5_000);
  expect(cutsIn(world)).toBe(0);
  for (const { core } of world.peers) expect(core.peer(id)?.status).toBe("dead");
});

test("a newcomer soon corrects false reports that live peers are dead", () => {
  const { world, foe } = worldWithFoe(3);
  const ended = world.peers.map((peer) => ({ record: recordOf(peer), agoMs: 1_000 }));
  const newcomer = world.start({ peers: ["10.9.9.9:5000" as never] });
  for (let i = 0; i < 20; i++) {
    foe.say([news({ ended })]);
    world.run(50);
  }
  world.run(5_000);
  const states = world.peers.map(({ id }) => newcomer.core.peer(id)?.status);
  expect(states).toEqual(world.peers.map(() => "alive"));
});

test("a newcomer's messages reach all peers, although forged peers claim its address", () => {
  const { world, foe } = worldWithFoe(4);
  const next = { ...recordOf(world.peers[0]!), address: "10.0.0.6:5000" as never };
  const invented = ["a1", "a2", "a3", "a4"].map((digits) => ({ ...next, id: digits.repeat(16) as PeerRecord["id"] }));
  foe.say([news({ records: invented })]);
  world.run(300);
  const newcomer = world.start();
  expect(newcomer.address).toBe("10.0.0.6:5000");
  world.run(1_000);
  const key = world.publish(newcomer);
  world.run(1_000);
  for (const { arrived } of world.peers) expect(arrived).toContain(key);
});

test("messages from an unknown peer wait for its record", () => {
  const { world, foe } = worldWithFoe(5);
  const record = {
    ...recordOf(world.peers[0]!),
    id: "ee".repeat(16) as PeerRecord["id"],
    address: "10.0.9.9:5000" as never,
  };
  const { id: origin, epoch, address } = record;
  const head = { origin, epoch, seq: 1, publishedAt: 1, address };
  const batch = new NewBatch(head, [{ topic: "t", payload: new Uint8Array(3) }]);
  foe.say([{ type: "gossip", tree: origin, round: 1, batch }, news({})]);
  world.run(1_000);
  for (const { arrived } of world.peers) expect(arrived).toEqual([]);
  foe.say([news({ records: [record] })]);
  world.run(1_000);
  for (const { arrived } of world.peers) expect(arrived).toEqual([`${origin}/${epoch}/1`]);
});
