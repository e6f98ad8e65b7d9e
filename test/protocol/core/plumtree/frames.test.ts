/** Tests which frames one peer's broadcast sends in response to each input. */
import { describe, expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import type { LinkId } from "../../../../src/protocol/core/effects.ts";
import { History } from "../../../../src/protocol/core/history/history.ts";
import { noTree, RepairFetcher } from "../../../../src/protocol/core/history/repair-fetcher.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import { type Batch, NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import type { Announcement, Beacon } from "../../../../src/protocol/core/model/message.ts";
import { announcementsMax } from "../../../../src/protocol/core/plumtree/announcements.ts";
import { Plumtree, type PlumtreeEvent } from "../../../../src/protocol/core/plumtree/plumtree.ts";
import { treesMax } from "../../../../src/protocol/core/plumtree/trees.ts";
import { partIo } from "../../../support/component/context.ts";
import { spreadIdOf as idOf, neighborOf } from "../../../support/numbered.ts";

function batch(origin: number, seq: number, count = 1): Batch {
  const address = "127.0.0.1:6001" as Address;
  const contents = Array.from({ length: count }, () => ({ topic: "t", payload: new Uint8Array() }));
  return new NewBatch({ origin: idOf(origin), epoch: 1, seq, publishedAt: 0, address }, contents);
}

function entry(origin: number, seq: number, more: Partial<Announcement> = {}): Announcement {
  return { origin: idOf(origin), epoch: 1, seq, count: 1, tree: idOf(origin), ...more };
}

function beacon(root: number, distance = 1): Beacon {
  return { root: idOf(root), epoch: 1, distance };
}

/** Peer 0, with neighbors 0, 1, … in the slots of these numbers. */
function peerWith(count: number, isLarge = false) {
  const delivered: number[] = [];
  const { io, sent, run, neighbors } = partIo<PlumtreeEvent>((_now, event) => {
    if (event.type === "delivered") delivered.push(event.batch.seq);
  });
  const history = new History(peerDefaults.history);
  const fetch = new RepairFetcher(history, io);
  const broadcast = new Plumtree(idOf(0), peerDefaults.broadcast, history, fetch, io, () => isLarge);
  for (let slot = 0; slot < count; slot++) {
    neighbors.push(neighborOf(slot, (100 + slot) as LinkId));
    broadcast.neighborUp(neighbors[slot]!);
  }
  const take = () => sent.splice(0).map(([link, message]) => ({ slot: link - 100, message }));
  take();
  return {
    broadcast,
    load: io.load,
    timers: io.timers,
    neighbors,
    delivered,
    take,
    receive: (now: number, slot: number, message: Parameters<Plumtree["receive"]>[2]) =>
      broadcast.receive(now, neighbors[slot]!, message),
    /** Publishes a message, and tells the slots that it was sent to. */
    publish: (now: number, one: Batch) => broadcast.publish(now, one).map(({ slot }) => slot),
    gossip: (now: number, slot: number, tree: number, round: number, one: Batch) =>
      broadcast.receive(now, neighbors[slot]!, { type: "gossip", tree: idOf(tree), round, batch: one }),
    ihave: (now: number, slot: number, ...entries: Announcement[]) =>
      broadcast.receive(now, neighbors[slot]!, { type: "ihave", entries }),
    beacons: (now: number, slot: number, ...beacons: Beacon[]) =>
      broadcast.receive(now, neighbors[slot]!, { type: "beacons", beacons }),
    /** Like `runTo`, while the peer is overloaded. */
    overloadedTo(from: number, to: number) {
      for (let now = from; now <= to; now += 100) {
        io.load.penalize(now);
        run(now);
      }
      return take();
    },
    /** Wakes it as often as it wants, and takes what it has sent. */
    runTo(now: number) {
      run(now);
      return take();
    },
  };
}

/** A peer that receives peer 9's tree through slot 0, and sends only announcements to slots 1 and 2. */
function leaf(isLarge = false) {
  const peer = peerWith(3, isLarge);
  peer.gossip(0, 0, 9, 2, batch(9, 1));
  for (const slot of [1, 2]) peer.receive(1, slot, { type: "prune", tree: idOf(9) });
  // The first announcement on a link comes soon: these are the later ones.
  peer.gossip(2, 0, 9, 2, batch(8, 1));
  peer.runTo(20_000);
  return peer;
}

describe("under overload", () => {
  const asked = (frames: ReturnType<ReturnType<typeof leaf>["take"]>) =>
    frames.filter(({ message }) => message.type === "want" || message.type === "graft");
  const want = (slot: number) => ({ slot, message: { type: "want", origin: idOf(7), epoch: 1, seqs: [1, 1] } });

  test("a batch is not fetched while the tree delivers others with the same delay", () => {
    const { gossip, ihave, overloadedTo } = leaf();
    // All of them were published at the time 0, when the first ones took 2 ms.
    for (let seq = 2; seq <= 40; seq++) gossip(30_000, 0, 9, 2, batch(8, seq));
    overloadedTo(30_000, 30_000);
    ihave(30_000, 1, entry(7, 1, { tree: idOf(9) }));
    // The wait of 20 s ends on the grid of coalesced timers, after 20 steps of 1,024 ms.
    expect(asked(overloadedTo(30_000, 50_400))).toEqual([]);
    expect(asked(overloadedTo(50_400, 50_500))).toContainEqual(want(1));
  });

  test("the extended wait for an announced batch ends with the overload", () => {
    const { gossip, ihave, overloadedTo, runTo } = leaf();
    for (let seq = 2; seq <= 40; seq++) gossip(30_000, 0, 9, 2, batch(8, seq));
    overloadedTo(30_000, 30_000);
    ihave(30_000, 1, entry(7, 1, { tree: idOf(9) }));
    expect(asked(runTo(32_000))).toContainEqual(want(1));
  });

  test("a batch that the parent has only announced is fetched at once, and the tree stays", () => {
    const { ihave, overloadedTo } = leaf();
    overloadedTo(30_000, 30_000);
    ihave(30_000, 0, entry(7, 1, { tree: idOf(9) }));
    expect(asked(overloadedTo(30_000, 30_000))).toEqual([want(0)]);
  });

  test("a publisher stays on a distant tree, because a new one costs every peer beacons and grafts", () => {
    const { beacons, publish, overloadedTo, runTo, timers } = peerWith(3);
    const grows = (frames) => frames.some(({ message }) => message.beacons?.some(({ root }) => root === idOf(0)));
    beacons(0, 0, beacon(9, 500));
    overloadedTo(0, 5_000);
    for (let seq = 1; seq <= 20; seq++) publish(5_000, batch(0, seq));
    expect(grows(overloadedTo(5_000, 10_000))).toBe(false);
    runTo(30_000);
    timers.run(30_000);
    for (let seq = 21; seq <= 40; seq++) publish(30_000, batch(0, seq));
    expect(grows(runTo(35_000))).toBe(true);
  });

  test("a new child immediately gets announcements of earlier batches", () => {
    const { gossip, overloadedTo, receive, take } = leaf();
    overloadedTo(30_000, 30_000);
    gossip(30_000, 0, 9, 2, batch(9, 2));
    receive(30_001, 1, { type: "graft", tree: idOf(9) });
    expect(take()).toEqual([{ slot: 1, message: { type: "ihave", entries: [entry(9, 2)] } }]);
  });
});

describe("announcements", () => {
  test.each([
    ["large", 2],
    ["small", 0],
  ])("in a %s network, a message after a pause is announced to %i neighbors within 300 ms", (size, count) => {
    const { gossip, runTo } = leaf(size === "large");
    for (const seq of [2, 3, 4]) {
      gossip(20_000 + 2_000 * seq, 0, 9, 2, batch(9, seq));
      expect(runTo(20_300 + 2_000 * seq)).toHaveLength(count);
    }
  });

  test("in a large network, the announcements of a steady stream still wait", () => {
    const { gossip, runTo } = leaf(true);
    gossip(30_000, 0, 9, 2, batch(9, 2));
    runTo(30_900);
    for (let seq = 3; seq < 9; seq++) {
      gossip(28_000 + 1_000 * seq, 0, 9, 2, batch(9, seq));
      expect(runTo(28_900 + 1_000 * seq)).toEqual([]);
    }
  });

  test("a stream of any length needs one entry per announcement frame", () => {
    const { gossip, runTo } = leaf();
    for (let seq = 2; seq <= 1_001; seq++) gossip(30_000, 0, 9, 2, batch(9, seq));
    const frames = runTo(40_000);
    expect(frames.map(({ slot }) => slot).sort()).toEqual([1, 2]);
    for (const { message } of frames)
      expect(message).toEqual({ type: "ihave", entries: [entry(9, 2, { count: 1_000 })] });
  });

  test("the announcement of a batch covers its last message", () => {
    const { gossip, runTo } = leaf();
    gossip(30_000, 0, 9, 2, batch(9, 2, 5));
    const expected = { type: "ihave", entries: [entry(9, 2, { count: 5 })] };
    expect(runTo(40_000).map(({ message }) => message)).toEqual([expected, expected]);
  });

  test("of a range that peers may have missed, each retained part is announced up to its last message", () => {
    const { broadcast, gossip, runTo } = leaf();
    for (const one of [batch(9, 2, 3), batch(9, 7), batch(9, 9, 4)]) gossip(30_000, 0, 9, 2, one);
    runTo(40_000);
    broadcast.announce(40_000, { origin: idOf(9), epoch: 1, seq: 3, count: 8 });
    const entries = [
      entry(9, 3, { count: 2, tree: noTree }),
      entry(9, 7, { count: 1, tree: noTree }),
      entry(9, 9, { count: 2, tree: noTree }),
    ];
    const frames = runTo(50_000).sort((one, other) => one.slot - other.slot);
    expect(frames).toEqual([0, 1, 2].map((slot) => ({ slot, message: { type: "ihave", entries } })));
  });

  test("announcing a batch that has filled slowly is not mistaken for a stall", () => {
    const { gossip, load, timers, take } = leaf();
    gossip(30_000, 0, 9, 2, batch(9, 2));
    gossip(35_000, 0, 9, 2, batch(9, 3, 1_000));
    timers.run(35_000);
    expect(take().map(({ message }) => message.type)).toEqual(["ihave", "ihave"]);
    expect([load.stalledMs(30_000), load.isBusy]).toEqual([0, false]);
  });

  test("a batch is not announced back to the neighbor that announced it", () => {
    const { gossip, ihave, runTo } = leaf();
    for (let seq = 2; seq <= 9; seq++) gossip(30_000, 0, 9, 2, batch(9, seq));
    ihave(30_010, 1, entry(9, 4, { count: 2 }));
    const frames = runTo(40_000);
    const told = (slot: number) =>
      frames.flatMap((one) => (one.slot === slot && one.message.type === "ihave" ? one.message.entries : []));
    expect(told(1).map(({ seq, count }) => [seq, count])).toEqual([
      [2, 2],
      [6, 4],
    ]);
    expect(told(2).map(({ seq, count }) => [seq, count])).toEqual([[2, 8]]);
  });

  test("an ihave is answered immediately with the older batches that its sender lacks", () => {
    const { gossip, ihave, runTo } = leaf();
    gossip(30_000, 0, 9, 2, batch(9, 2));
    ihave(30_100, 1);
    expect(runTo(30_100)).toEqual([]);
    ihave(31_000, 1);
    expect(runTo(31_000)).toEqual([{ slot: 1, message: { type: "ihave", entries: [entry(9, 2)] } }]);
  });

  test("a missing announced batch is requested, from the next announcer if the first is silent", () => {
    const { ihave, runTo } = leaf();
    ihave(30_000, 1, entry(9, 2, { count: 50 }));
    ihave(30_010, 2, entry(9, 2, { count: 50 }));
    expect(runTo(30_299)).toEqual([]);
    const graft = { type: "graft", tree: idOf(9) };
    const want = { type: "want", origin: idOf(9), epoch: 1, seqs: [2, 51] };
    const asked = (slot: number) => [graft, want].map((message) => ({ slot, message }));
    expect(runTo(30_300)).toEqual(asked(1));
    expect(runTo(30_800)).toEqual(asked(2));
    expect(runTo(60_000)).toEqual([]);
  });

  test("only batches that are still missing are requested, and they continue along their tree", () => {
    const { gossip, ihave, receive, runTo } = leaf();
    ihave(30_000, 1, entry(9, 2, { count: 50 }));
    gossip(30_010, 0, 9, 2, batch(9, 10, 5));
    const frames = runTo(30_300).map(({ message }) => message);
    expect(frames).toEqual([{ type: "want", origin: idOf(9), epoch: 1, seqs: [2, 9, 15, 51] }]);
    receive(30_310, 2, { type: "graft", tree: idOf(9) });
    receive(30_320, 1, { type: "repair", ageMs: 0, round: 3, batch: batch(9, 2, 8) });
    const sent = runTo(30_320).filter(({ message }) => message.type === "gossip");
    expect(sent).toMatchObject([{ slot: 0 }, { slot: 2, message: { tree: idOf(9), round: 4 } }]);
  });

  test("absurdly long announced ranges are neither iterated nor stored", () => {
    const { broadcast, ihave, runTo } = leaf();
    const most = Number.MAX_SAFE_INTEGER;
    const entries = Array.from({ length: 1_024 }, (_, i) => entry(i + 50, 1, { count: most - 5 }));
    ihave(30_000, 1, ...entries, entry(9, 7, { count: most }), entry(9, most - 1, { count: 3 }));
    const asked = runTo(30_300).filter(({ message }) => message.type === "want");
    expect(asked.length).toBeLessThanOrEqual(entries.length + 2);
    expect([...broadcast.trees.all()].length).toBeLessThanOrEqual(treesMax);
  });
});

describe("batches repaired by anti-entropy", () => {
  test("a repaired batch is announced to the neighbors that may lack it, which request it immediately", () => {
    const { delivered, ihave, receive, runTo } = peerWith(4);
    ihave(5, 2, entry(9, 1, { tree: noTree }));
    const want = { type: "want", origin: idOf(9), epoch: 1, seqs: [1, 1] };
    expect(runTo(5)).toEqual([{ slot: 2, message: want }]);
    ihave(6, 1, entry(9, 1, { tree: noTree }));
    for (const slot of [2, 1]) receive(50, slot, { type: "repair", ageMs: 0, round: 2, batch: batch(9, 1) });
    expect(delivered).toEqual([1]);
    const entries = [entry(9, 1, { tree: noTree })];
    expect(runTo(10_000)).toEqual([0, 3].map((slot) => ({ slot, message: { type: "ihave", entries } })));
  });
});

describe("a congested neighbor", () => {
  test("a congested neighbor gets announcements instead of batches until it has caught up", () => {
    const { neighbors, publish, take } = peerWith(2);
    neighbors[0]!.isCongested = true;
    expect(publish(2, batch(0, 1))).toEqual([1]);
    expect(take().map(({ slot, message }) => [slot, message.type])).toEqual([[1, "gossip"]]);
    neighbors[0]!.isCongested = false;
    expect(publish(4, batch(0, 2))).toEqual([0, 1]);
  });

  test("the announcements queued for a congested neighbor are bounded", () => {
    const { neighbors, receive, runTo } = peerWith(2);
    neighbors[0]!.isCongested = true;
    for (let origin = 1; origin <= 5_000; origin++) {
      receive(2, 1, { type: "gossip", tree: idOf(1), round: 1, batch: batch(origin, 1) });
    }
    const entries = runTo(60_000).flatMap(({ message }) => (message.type === "ihave" ? message.entries : []));
    expect(entries.length).toBeLessThanOrEqual(announcementsMax);
    expect(entries.at(-1)?.origin).toBe(idOf(5_000));
  });
});

describe("trees", () => {
  test("a shorter path to the root is adopted, and advertised immediately to more distant neighbors", () => {
    const { beacons, runTo } = peerWith(3);
    beacons(5, 0, beacon(9, 3));
    beacons(6, 1, beacon(9, 1));
    beacons(7, 2, beacon(9, 7));
    beacons(8, 1, beacon(9, 1));
    const sent = runTo(10_000);
    const changes = sent.filter(({ message }) => message.type === "graft" || message.type === "prune");
    expect(changes.map(({ slot, message }) => [slot, message.type])).toEqual([
      [0, "graft"],
      [1, "graft"],
      [0, "prune"],
    ]);
    const told = sent.flatMap(({ slot, message }) =>
      message.type === "beacons" ? message.beacons.map(({ distance }) => [slot, distance]) : [],
    );
    expect(told).toEqual([
      [1, 4],
      [2, 4],
      [0, 2],
      [2, 2],
    ]);
  });

  test("when the parent is lost, a neighbor no farther from the root takes its place at once", () => {
    const { beacons, broadcast, neighbors, runTo } = peerWith(4);
    for (const [slot, round] of [
      [0, 4],
      [1, 2],
      [2, 5],
      [3, 3],
    ] as const)
      beacons(5, slot, beacon(9, round));
    runTo(10_000);
    broadcast.neighborDown(10_000, neighbors.splice(1, 1)[0]!);
    const grafts = runTo(10_000).filter(({ message }) => message.type === "graft");
    expect(grafts).toEqual([{ slot: 3, message: { type: "graft", tree: idOf(9) } }]);
  });

  test("a neighbor without other neighbors gets the beacons of all trees", () => {
    const { beacons, receive, runTo } = peerWith(2);
    for (const root of [7, 8, 9]) beacons(5, 0, beacon(root));
    runTo(10_000);
    receive(10_001, 1, { type: "graft", tree: undefined });
    const told = [7, 8, 9].map((root) => beacon(root, 2));
    expect(runTo(11_000)).toEqual([{ slot: 1, message: { type: "beacons", beacons: told } }]);
  });

  test("a prune that crosses a graft in transit changes nothing", () => {
    const { beacons, gossip, receive, runTo } = leaf();
    beacons(30_000, 1, beacon(9, 0));
    expect(runTo(30_000).map(({ slot, message }) => [slot, message.type])).toContainEqual([1, "graft"]);
    receive(30_010, 1, { type: "prune", tree: idOf(9) });
    gossip(30_100, 0, 9, 2, batch(5, 1));
    expect(runTo(30_100).map(({ slot, message }) => [slot, message.type])).toContainEqual([1, "gossip"]);
  });

  test("the number of trees is bounded, and the least recently used is evicted", () => {
    const { beacons, broadcast, gossip, take } = peerWith(2);
    gossip(1, 0, 9_999, 1, batch(9_999, 1));
    for (let root = 1; root <= 3_000; root++) beacons(5, 0, beacon(root));
    expect([...broadcast.trees.all()].length).toBe(treesMax);
    take();
  });
});
