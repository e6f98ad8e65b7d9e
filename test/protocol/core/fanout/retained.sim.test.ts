import { describe, expect, test, vi } from "vitest";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import { forgeryMarker } from "../../../../src/sim/scenario/forgeries.ts";
import { stateOf } from "../../../support/api/api-world.ts";
import { settled, trees, upTo } from "./streams.ts";

describe("in a small network", () => {
  test("in a small network, messages, requests, checks and shuffles share one connection per pair", async () => {
    const { world, publisher } = await settled(9);
    for (const peer of world.peers) void world.publish(peer, "news");
    await world.run(12_000);
    const { dials } = world.network.counters;
    world.frames = [];
    const stranger = world.strangerTo(publisher);
    stranger.answer("ping", () => "pong");
    const answer = publisher.ask("ping", "", { to: stranger.id });
    await world.run(100);
    await world.run(70_000);
    await answer;
    for (const peer of world.peers) void world.publish(peer, "news");
    await world.run(1_000);
    expect(world.count(["shuffle"])).toBeGreaterThan(0);
    expect(world.network.counters.dials).toBe(dials);
    const ends = vi.spyOn(world.of(publisher).process.core, "linkDown");
    world.network.resetLinks(publisher.address);
    await world.run(6);
    expect(ends).toHaveBeenCalledTimes(8);
  });

  test("direct batches are never relayed, announced, fetched or verified, even during anti-entropy", async () => {
    const { world, publisher } = await settled(8, { reconcile: { reconcileIntervalMs: 500 } });
    const readers = world.peers.slice(4).map((peer) => world.read(peer));
    await world.stream(publisher, 60, 130);
    await world.run(10_000);
    for (const { got } of readers) expect(got).toEqual(upTo(60));
    expect([world.count(["straight"]), world.count(["gossip", "want", "repair"]), world.verified]).toEqual([
      7 * 60,
      0,
      0,
    ]);
    expect(world.frames.flatMap(({ message }) => (message.type === "ihave" ? message.entries : []))).toEqual([]);
  });

  test("additional connections cause no additional probes", async () => {
    const probes: number[] = [];
    for (const tuning of [{}, trees]) {
      const { world } = await settled(12, tuning);
      for (const peer of world.peers) void world.publish(peer, "news");
      await world.run(10_000);
      probes.push(world.count(["probe"]) / world.peers.flatMap((peer) => peer.neighbors()).length);
    }
    expect(probes[0]).toBeLessThan(1.1 * probes[1]!);
  });

  test("one receiver acknowledges within a round trip, and the others send one cumulative ack", async () => {
    const { world, publisher, other } = await settled(5);
    world.read(other);
    await world.run(20);
    world.frames = [];
    for (let i = 0; i < 20; i++) {
      const published = world.publish(publisher, "news");
      await world.run(10);
      expect(await stateOf(published)).toMatchObject({ neighbors: 4 });
    }
    await world.run(3_000);
    const receipts = world.frames.filter(({ message }) => message.type === "straight-receipt");
    expect(world.peers.map(({ address }) => receipts.filter(({ from }) => from === address).length)).toEqual([
      0, 1, 20, 1, 1,
    ]);
  });
});

describe("a batch for a peer that does not read it", () => {
  async function holding() {
    const scene = await settled(4);
    const { world, publisher, reader, other } = scene;
    const { got } = world.read(reader);
    const alarms = world.read(other, "alarm");
    await world.run(20);
    await world.stream(publisher, 1, 20);
    expect([got, world.count(["straight"])]).toEqual([[1], 1]);
    return { ...scene, alarms };
  }

  test("a batch for a non-subscriber is buffered for 250 ms, and then retained for late subscribers", async () => {
    const { world, other } = await holding();
    await world.run(225);
    expect(world.count(["straight"])).toBe(1);
    await world.run(10);
    const { got } = world.read(other);
    await world.run(0);
    expect(got).toEqual([1]);
  });

  test("at most 64 KiB are buffered for a non-subscriber", async () => {
    const { world, publisher, other } = await holding();
    await world.stream(publisher, 2, 1, { bytes: 33_000 });
    expect(world.count(["straight"], other)).toBe(3);
  });

  test("a buffered batch is sent before a later one that the peer subscribes to", async () => {
    const { world, publisher, alarms } = await holding();
    await world.publish(publisher, "alarm", { ack: false });
    await world.run(5);
    expect(alarms.got).toEqual([2]);
  });

  test.each([
    ["retained", [1, 2]],
    ["none", [2]],
  ] as const)("a buffered batch is delivered when the peer subscribes, with history %s", async (history, expected) => {
    const { world, publisher, other } = await holding();
    const { got } = world.read(other, "news", { history });
    await world.stream(publisher, 1, 15);
    expect(got).toEqual(expected);
  });

  test("a joining peer's catch-up includes buffered batches", async () => {
    const { world } = await holding();
    const { core } = world.of(world.add()).process;
    expect(world.network.runUntil(() => core.isCaughtUp, 5_000)).toBe(true);
    expect(core.retained("origin", "news")).toHaveLength(1);
  });

  test("closing the publisher flushes buffered batches, with one ack request", async () => {
    const { world, publisher, other } = await holding();
    world.frames = [];
    await publisher.close();
    expect([world.count(["straight"], other), world.count(["straight-receipt"], other)]).toEqual([1, 1]);
  });

  test("other peers supply a buffered batch if its publisher dies", async () => {
    const { world, publisher, other } = await holding();
    world.of(publisher).crash();
    const { got } = world.read(other);
    await world.run(1_000);
    expect(got).toEqual([1]);
  });
});

describe("the fallback to gossip", () => {
  test("a frozen subscriber delays no other, and gets all messages later", async () => {
    const { world, publisher, reader, other } = await settled(5);
    const [frozen, awake] = [world.read(reader), world.read(other)];
    await world.run(20);
    world.of(reader).process.freeze();
    for (const number of upTo(40)) {
      const published = world.publish(publisher, "news", { bytes: 50_000 });
      await world.run(5);
      expect(awake.got.at(-1)).toBe(number);
      await world.run(260);
      expect(await stateOf(published)).not.toBe("pending");
    }
    world.of(reader).process.thaw();
    await world.run(10_000);
    expect(frozen.got).toEqual(upTo(40));
  });

  test("a tree carries messages between two peers while they can't reach each other", async () => {
    const { world, publisher } = await settled(9);
    const stranger = world.strangerTo(publisher);
    const { got } = world.read(stranger);
    await world.run(20);
    world.separate(publisher, stranger);
    await world.stream(publisher, 40, 250);
    expect(got).toEqual(upTo(40));
    world.network.heal();
    await world.run(10_000);
    world.frames = [];
    await world.stream(publisher, 1, 5);
    expect([got.at(-1), world.count(["gossip"])]).toEqual([41, 0]);
  });

  test("a direct batch with a bad signature is not forwarded, so no honest peer is disconnected", async () => {
    const { world, publisher } = await settled(4);
    for (const topic of [forgeryMarker, "news"]) await world.publish(publisher, topic, { ack: false });
    await world.run(300);
    world.of(publisher).crash();
    const newcomer = world.add();
    const reasons: string[] = [];
    newcomer.on("unlink", ({ reason }) => reasons.push(reason));
    const [forged, genuine] = [world.read(newcomer, forgeryMarker), world.read(newcomer)];
    await world.run(30_000);
    expect(reasons).not.toContain("misbehaved");
    expect([forged.got, genuine.got]).toEqual([[], [2]]);
  });

  test("a direct batch in another peer's name is rejected", async () => {
    const { world, publisher, reader, other } = await settled(3);
    world.alter = (message) => {
      if (message.type !== "straight") return message;
      return { ...message, batch: new NewBatch({ ...message.batch, origin: other.id }, message.batch.messages) };
    };
    await world.stream(publisher, 1, 1_000);
    expect(
      world
        .of(reader)
        .process.core.retained("any")
        .map(({ origin }) => origin),
    ).not.toContain(other.id);
  });

  test("no message is lost when a network outgrows direct fan-out and shrinks again", async () => {
    const { world, publisher } = await settled(4, { broadcast: { straightPeersMax: 5 } });
    const readers = world.peers.slice(2).map((peer) => world.read(peer));
    const waysSoon = async () => {
      await world.stream(publisher, 39, 20);
      world.frames = [];
      await world.stream(publisher, 1, 300);
      return ["straight", "gossip"].filter((type) => world.count([type]) > 0);
    };
    readers.push(world.read(world.add()));
    expect(await waysSoon()).toEqual(["straight"]);
    const sixth = world.add();
    expect(await waysSoon()).toEqual(["gossip"]);
    await sixth.close();
    expect(await waysSoon()).toEqual(["straight"]);
    for (const { got } of readers) expect(got).toEqual(upTo(120));
  });

  test.each([true, false])("trees carry traffic that would saturate a slow uplink (ack: %s)", async (ack) => {
    const { world, publisher } = await settled(16);
    const readers = world.peers.map((peer) => world.read(peer));
    world.network.setBandwidth({ peerBytesPerS: 1_250_000 }, [publisher.address]);
    await world.stream(publisher, 100, 100, { bytes: 16_000, ack });
    await world.run(1_000);
    expect(world.count(["gossip"])).toBeGreaterThan(0);
    for (const { got } of readers) expect(got).toEqual(upTo(100));
  });

  test("a first large burst uses slow start, and stays on direct fan-out as acks show a fast uplink", async () => {
    const { world, publisher } = await settled(16);
    // A burst would first resend a message that has taken a tree in the last ten seconds.
    await world.run(10_000);
    const { got } = world.read(world.peers[5]!);
    world.frames = [];
    const all = upTo(15).map(() => world.publish(publisher, "news", { bytes: 60_000 }));
    await world.run(1);
    expect(world.frames.filter(({ message }) => message.type === "straight").length).toBeLessThanOrEqual(2 * 15);
    await world.run(300);
    await Promise.all(all);
    expect([got, world.count(["straight"]), world.count(["gossip"])]).toEqual([upTo(15), 15 * 15, 0]);
  });

  test("a first large burst without acks falls back to a tree after 4 MiB of copies", async () => {
    const { world, publisher } = await settled(16);
    await world.run(5_000);
    const { got } = world.read(world.peers[5]!);
    const readers = world.peers.filter((peer) => peer !== publisher).map((peer) => world.of(peer).process);
    for (const reader of readers) reader.freeze();
    world.frames = [];
    const all = upTo(15).map(() => world.publish(publisher, "news", { bytes: 60_000 }));
    await world.run(1_100);
    expect(world.count(["straight"])).toBe(5 * 15);
    expect(world.count(["gossip"])).toBeGreaterThan(0);
    for (const reader of readers) reader.thaw();
    await world.run(3_000);
    await Promise.all(all);
    expect(got).toEqual(upTo(15));
  });

  test("up to 13 peers, a large message takes no tree, where a busy or lost peer would delay it", async () => {
    const { world, publisher } = await settled(13);
    await world.until(Promise.all(upTo(3).map(() => world.publish(publisher, "news", { bytes: 1_000_000 }))));
    await world.run(1_000);
    expect([world.count(["straight"]), world.count(["gossip"])]).toEqual([3 * 12, 0]);
  });

  test("a burst loses nothing when its large payloads take a tree", async () => {
    const { world, publisher } = await settled(14, { history: { retainedPerOriginMax: 20, reorderMax: 32 } });
    await world.run(5_000);
    const readers = world.peers.slice(5).map((peer) => world.read(peer));
    world.network.setBandwidth({ linkBytesPerS: 20_000_000 });
    const all = upTo(150).map((i) => world.publish(publisher, "news", { bytes: i % 30 === 1 ? 700_000 : 33_000 }));
    await world.run(10_000);
    await Promise.all(all);
    expect(world.count(["gossip"]) * world.count(["straight"])).toBeGreaterThan(0);
    for (const { got } of readers) expect(got).toEqual(upTo(150));
  });
});
