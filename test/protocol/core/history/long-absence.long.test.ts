/** After an absence that is longer than messages are kept, a peer learns what it has missed, and nothing else. */
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";

/** The gaps of a peer from now on, as `first+count`. */
function gapsOf(peer: Peer): string[] {
  const gaps: string[] = [];
  peer.on("gap", ({ first, count }) => void gaps.push(`${first}+${count}`));
  return gaps;
}

describe.each(["retained", "none"] as const)("with the history %s", (history) => {
  async function scene(size: number) {
    const config = { history: { retainedMaxAgeMs: 5_000 }, reconcile: { history } };
    const network = await createTestNetwork({ peers: size, seeds: 1, config });
    await network.advance(2_000);
    const peers = [...network.peers] as [Peer, Peer, ...Peer[]];
    const say = (peer: Peer) => network.until(peer.publish("t", "x", { allowAlone: true }));
    const pause = () => network.advance(40_000);
    return { network, peers, say, pause, gaps: peers.map(gapsOf) };
  }

  test("missed last messages are one gap, and the next message follows it", async () => {
    const { network, peers, say, pause, gaps } = await scene(3);
    const [away, publisher] = peers;
    await say(publisher);
    await network.advance(1_000);
    network.partition([away]);
    await say(publisher);
    await say(publisher);
    await pause();
    network.heal();
    await pause();
    expect(gaps).toEqual([["2+2"], [], []]);
    const messages = away.subscribe("t");
    await say(publisher);
    expect((await network.until(messages.next(), { limitMs: 4_000 })).value?.seq).toBe(4);
    expect(gaps).toEqual([["2+2"], [], []]);
  });

  test("all peers on both sides of a partition learn what the other side published", async () => {
    const { network, peers, say, pause, gaps } = await scene(14);
    network.partition(peers.slice(0, 7));
    await network.advance(15_000);
    for (const index of [0, 13, 13]) await say(peers[index]!);
    await pause();
    network.heal();
    await network.until(() => gaps.every(({ length }) => length > 0), { limitMs: 300_000 });
    expect(gaps).toEqual(peers.map((_, index) => [index < 7 ? "1+2" : "1+1"]));
  });

  test("a frozen peer learns of an unseen publisher's messages through a peer that never met it either", async () => {
    const { network, peers, say, pause, gaps } = await scene(2);
    const [away, witness] = peers;
    network.freeze(away);
    await pause();
    const job = network.addPeer();
    await network.until(job.caughtUp());
    await say(job);
    await network.until(job.close());
    await network.advance(700_000);
    const successorGaps = gapsOf(network.addPeer());
    await pause();
    network.crash(witness);
    network.thaw(away);
    await pause();
    expect([gaps[0], successorGaps]).toEqual([["1+1"], []]);
  });

  test.each(["cut off", "frozen"])(
    "a peer that was %s gets a gap without a count if no witness is left",
    async (how) => {
      const { network, peers, say, pause, gaps } = await scene(2);
      const [away, publisher] = peers;
      if (how === "frozen") network.freeze(away);
      else network.partition([away]);
      await pause();
      await say(publisher);
      network.crash(publisher);
      const newGaps = gapsOf(network.addPeer());
      await pause();
      if (how === "frozen") network.thaw(away);
      else network.heal();
      await pause();
      expect([gaps[0], newGaps]).toEqual([["1+0"], []]);
    },
  );

  test("a publisher that wakes, publishes and crashes before it has reconnected causes a gap without a count", async () => {
    const { network, peers, pause, gaps } = await scene(2);
    const [reader, publisher] = peers;
    const heard: unknown[] = [];
    reader.listen("t", (message) => void heard.push(message));
    network.freeze(publisher);
    await pause();
    network.thaw(publisher);
    await network.until(publisher.publish("t", "x", { ack: false }));
    network.crash(publisher);
    network.addPeer();
    await pause();
    expect([heard, gaps[0]]).toEqual([[], ["1+0"]]);
  });

  test("a thawed peer reports a gap even if it meets a successor before it drops the dead publisher", async () => {
    const { network, peers, say, pause, gaps } = await scene(2);
    const [away, publisher] = peers;
    network.freeze(away);
    network.partition([publisher]);
    await pause();
    await say(publisher);
    network.crash(publisher);
    const successor = network.addPeer();
    const newGaps = gapsOf(successor);
    await pause();
    network.thaw(away);
    await network.until(() => successor.neighbors().length > 0);
    expect(away.neighbors().map(({ id }) => id)).toContain(publisher.id);
    await pause();
    expect([gaps[0], newGaps]).toEqual([["1+0"], []]);
  });

  test("a peer that missed nothing gets no gap, also when its only neighbor is replaced later", async () => {
    const { network, peers, say, pause, gaps } = await scene(2);
    await say(peers[1]);
    network.partition([peers[0]]);
    await pause();
    network.heal();
    await pause();
    network.crash(peers[1]);
    network.addPeer();
    await pause();
    expect([peers[0].neighbors().length, gaps.flat()]).toEqual([1, []]);
  });

  test("a newcomer gets no gap for messages that expired before its start", async () => {
    const { network, peers, say, pause } = await scene(2);
    await say(peers[0]);
    await pause();
    const late = network.addPeer();
    const [gaps, messages] = [gapsOf(late), late.subscribe("t")];
    await network.until(late.caughtUp());
    await say(peers[0]);
    await pause();
    expect([gaps, messages.buffered]).toEqual([[], 1]);
  });
});

describe("a network that is partitioned at startup loses nothing, and reports no gap", () => {
  const randomSeeds = Array.from({ length: 12 }, (_, index) => index + 1);

  test.each([2_000, 30_000])("if a peer reads its first list of watermarks %i ms late", async (lateMs) => {
    const all: string[] = [];
    for (const randomSeed of randomSeeds) {
      const network = await createTestNetwork({ peers: 3, randomSeed });
      const [away, ...others] = network.peers as [Peer, ...Peer[]];
      await network.until(() => away.neighbors().length === 2);
      const gaps = network.peers.map(gapsOf);
      network.partition([away]);
      await network.until(() => network.peers.every((peer) => peer.neighbors().length === (peer === away ? 0 : 1)));
      network.heal();
      await network.until(() => others.some((peer) => peer.neighbors().length === 2));
      network.freeze(away);
      await network.advance(lateMs);
      network.thaw(away);
      await network.advance(20_000);
      all.push(...gaps.flat());
    }
    expect(all).toEqual([]);
  });
});

test.each(["cut off", "frozen"])("a peer that is %s just after a newcomer came gets no gap", async (how) => {
  const all: string[] = [];
  for (let randomSeed = 1; randomSeed <= 12; randomSeed++) {
    const network = await createTestNetwork({ peers: 2, randomSeed });
    await network.advance(5_000 + 70 * randomSeed);
    const newcomer = network.addPeer();
    await network.until(() => newcomer.neighbors().length > 0);
    const away = network.peers.find(({ id }) => id === newcomer.neighbors()[0]!.id)!;
    await network.advance(100);
    const gaps = network.peers.map(gapsOf);
    if (how === "frozen") network.freeze(away);
    else network.partition([away]);
    await network.advance(12_000);
    if (how === "frozen") network.thaw(away);
    else network.heal();
    await network.advance(20_000);
    all.push(...gaps.flat());
  }
  expect(all).toEqual([]);
});

describe.each(["freezes", "is cut off"])("if a peer %s soon after a third one joined", (how) => {
  test.each(["idle", "busy"])("the others get no gap, with %s links", async (load) => {
    const all: string[] = [];
    for (let randomSeed = 1; randomSeed <= 12; randomSeed++) {
      const network = await createTestNetwork({ peers: 2, randomSeed });
      const [survivor, victim] = network.peers as [Peer, Peer];
      const run = async (forMs: number) => {
        for (let ms = 0; ms < forMs; ms += 100) {
          if (load === "busy") void victim.publish("t", "x", { ack: false });
          await network.advance(100);
        }
      };
      await run(5_000 + 300 * randomSeed);
      const newcomer = network.addPeer();
      const gaps = [survivor, newcomer].map(gapsOf);
      while (newcomer.neighbors().length < 2) await run(100);
      await run(300);
      if (how === "freezes") network.freeze(victim);
      else network.partition([victim]);
      await network.advance(20_000);
      all.push(...gaps.flat());
    }
    expect(all).toEqual([]);
  });
});
