/** Queues in one or two data directories, which need a majority of their voters like those in three. */
import { describe, expect, test } from "vitest";
import { openQueue, type QueueOptions, recoverQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import type { TestPeerOptions } from "../../../src/sim/test-network.ts";
import { directoryOf } from "../engine/rescue/support.ts";
import { machines } from "../queue/support/machines.ts";

const votersAt = (peer: Peer) => directoryOf(peer).replica?.voters ?? [];

const isConfirmed = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    () => false,
  );

describe("one of two machines", () => {
  test("that is cut off answers no read, and the other confirms nothing with a replacement", async () => {
    const { network, start, peersOf, add, count } = await machines("ab");
    await add("a");
    network.partition(peersOf("b"));
    await network.advance(60_000);
    await start("c");
    for (const call of [() => add("a"), () => count("b"), () => count("c")])
      await expect(call()).rejects.toThrow("majority of its 2 voters");
    network.heal();
    await network.advance(60_000);
    expect(await count("c")).toBe(1);
  });

  test("continues with an empty one after the other's crash only by a recovery, which loses nothing", async () => {
    const { network, start, crash, voters, add, count, at } = await machines("ab");
    await add("a");
    await crash("a");
    await start("c");
    await expect(add("c")).rejects.toThrow("run: hearsay queue recover mail");
    await network.until(recoverQueue(at("c")));
    await add("c");
    expect([await voters("c"), await count("c")]).toEqual(["bc", 2]);
  });

  test("passes its vote on at once when it drains, so an empty machine can replace it without a warning", async () => {
    const { start, drain, voters, add, count, warnings } = await machines("ab");
    await add("a");
    await drain("a");
    expect(await voters("b")).toBe("b");
    await start("c");
    await add("c");
    expect([await voters("c"), await count("c"), warnings]).toEqual(["bc", 2, []]);
  });

  test("that has drained does not continue with an empty machine", async () => {
    const { start, drain, crash, add, count } = await machines("ab");
    await add("a");
    await drain("a");
    await crash("b");
    await start("ac");
    await expect(count("c")).rejects.toThrow("its only voter");
  });
});

test.each(["ab", "abc", "abcde"])("the machines %s need a majority from their first job on", async (names) => {
  const network = await createTestNetwork({ dataDir: [...names], latencyMs: [1, 20] });
  const [queue] = await network.until(Promise.all(network.peers.map((peer) => openQueue(peer, "mail"))));
  await network.until(queue!.add("job"));
  network.partition([network.peers[0]!]);
  await network.advance(60_000);
  expect(await network.until(isConfirmed(queue!.add("alone", { waitMs: 5_000 })))).toBe(false);
});

test("a recovered voter is needed at once, so two empty machines don't continue without it", async () => {
  const { network, start, crash, peersOf, add, count, at } = await machines("");
  await start("abc");
  await add("a");
  await crash("bc");
  await network.until(recoverQueue(at("a")));
  const second = network.addPeer({ dataDir: "d" });
  await network.until(() => votersAt(second).length === 1);
  network.partition(peersOf("a"));
  await start("e");
  await network.advance(60_000);
  await expect(count("e")).rejects.toThrow("its only voter");
});

describe("a lone directory", () => {
  /** Gives the directory "a" a job while it is the only machine, and then restarts it in a network with seeds. */
  async function afterLoneRun() {
    const alone = await createTestNetwork({ peers: 1, dataDir: "a" });
    await alone.until(openQueue(alone.peers[0]!, "mail").then((queue) => queue.add("first")));
    await alone.until(alone.peers[0]!.drain());
    const network = await createTestNetwork({ peers: 0, seeds: 2, latencyMs: [1, 2], randomSeed: 2 });
    diskOf(network, "a").restore(diskOf(alone, "a").backUp());
    async function start(dataDir: string) {
      const peer = network.addPeer({ dataDir });
      for (const type of ["storage", "queue-trouble"] as const) peer.on(type, () => {});
      return { peer, queue: await network.until(openQueue(peer, "mail")) };
    }
    return { network, start, lone: await start("a") };
  }

  describe.each(["before", "after"])("that starts %s the first new machine", (order) => {
    test.each([0, 3, 6, 12, 24, 48])("is still needed if it is cut off %i ms after that knows of it", async (ms) => {
      const { network, start, lone } = await afterLoneRun();
      if (order === "after") await network.until(lone.peer.drain());
      const b = await start("b");
      if (order === "after") await network.advance(2_000);
      const a = order === "after" ? await start("a") : lone;
      await network.until(() => votersAt(b.peer).length > 0);
      await network.advance(ms);
      network.partition([a.peer]);
      const c = await start("c");
      await network.advance(60_000);
      const calls = [c.queue.add("next", { waitMs: 5_000 }), b.queue.counts({ waitMs: 5_000 })];
      expect(await network.until(Promise.all(calls.map(isConfirmed)))).toEqual([false, false]);
      network.heal();
      await network.advance(60_000);
      expect((await network.until(c.queue.counts())).waiting).toBe(1);
    });
  });
});

describe.each([1, 2, 3, 4])("a process that opens a new queue as it joins another service (seed %i)", (randomSeed) => {
  async function statusAfter(peerOptions: TestPeerOptions, options: QueueOptions) {
    const network = await createTestNetwork({ dataDir: ["x", "y", "z"], latencyMs: [1, 2], randomSeed });
    await network.advance(2_000);
    const peer = network.addPeer(peerOptions);
    const queue = await network.until(openQueue(peer, "mail", options));
    await network.advance(5_000);
    return { peer, voting: (await network.until(queue.status())).voting! };
  }

  test("is its only voter, if it has a name and a directory", async () => {
    const { peer, voting } = await statusAfter({ dataDir: "a", service: "mail" }, {});
    expect(voting.voters.map(({ address }) => address)).toEqual([peer.address]);
  });
});

test("an explicit copies: 1 on several directories needs their majority", async () => {
  const { crash, add, status } = await machines("abc", { copies: 1 });
  await crash("a");
  await add("c");
  expect(await status("c")).toMatchObject({ copies: 1, voting: { needsMajority: true } });
  await crash("b");
  await expect(add("c")).rejects.toThrow("majority of its 3 voters");
});

test("a call that went to a stalled follower while nobody led moves to the next leader", async () => {
  const { network, peersOf, startClient, start, crash, at, status, namesByPeer } = await machines("abc", {}, [1, 2], 1);
  await startClient("x");
  const leader = namesByPeer.get((await status("x")).leader);
  const [stalled, other] = "abc".replace(leader, "");
  await crash(leader + other);
  network.freeze(peersOf(stalled)[0]);
  // The stalled process is declared dead only after 30 s.
  const adding = at("x").add("job", { waitMs: 15_000 });
  await start(leader + other);
  await expect(network.until(adding)).resolves.toBeTypeOf("string");
});
