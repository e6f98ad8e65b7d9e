/** A holder that stalls is replaced within two seconds, and stalls that a successor would not cure move no files. */
import { describe, expect, test, vi } from "vitest";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { freeMoves, returnMs } from "../../../src/durable/engine/patience.ts";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { hooksOf } from "../queue/support/world.ts";

/** Processes that have run for a while, with a store. */
async function processesOn(...dataDir: string[]) {
  const network = closedAtEnd(await createTestNetwork({ dataDir, latencyMs: [1, 2] }));
  const peers = [...network.peers];
  const stores = await network.until(Promise.all(peers.map((peer) => openKeys<number>(peer, "sessions"))));
  await network.until(stores[0]!.set("ann", 0));
  await network.advance(10_000);
  const passes = peers.map((peer) => vi.spyOn(hooksOf(peer).dataDirectory!, "passLock"));
  const sleep = (peer: Peer, ms: number) => new Promise<void>((resolve) => hooksOf(peer).schedule.after(ms, resolve));
  return {
    network,
    peers,
    sleep,
    storeOf: (peer: Peer) => stores[peers.indexOf(peer)]!,
    /** The holder of the first directory. */
    holder: (): Peer => {
      const { holder } = hooksOf(peers[0]!).dataDirectory!.readLock();
      return peers.find((peer) => hooksOf(peer).dataDirectory!.self === holder)!;
    },
    moves: (): number => passes.flatMap(({ mock }) => mock.results.filter(({ value }) => value)).length,
    async stall(stalled: readonly Peer[], forMs: number): Promise<void> {
      for (const peer of stalled) network.freeze(peer);
      await network.advance(forMs);
      for (const peer of stalled) network.thaw(peer);
    },
    /** Writes every 50 ms until the returned function is called, which resolves with the longest wait. */
    keepWriting(peer: Peer): () => Promise<number> {
      let [isOver, longestMs] = [false, 0];
      const writing = (async () => {
        for (; !isOver; await sleep(peer, 50)) {
          const calledAt = network.now;
          await stores[peers.indexOf(peer)]!.set("ann", calledAt);
          longestMs = Math.max(longestMs, network.now - calledAt);
        }
      })();
      return async () => {
        isOver = true;
        await network.until(writing);
        return longestMs;
      };
    },
  };
}

describe("a holder that stalls", () => {
  test.each([
    ["two processes", ["a", "a"]],
    ["eight processes", Array.from({ length: 8 }, () => "a")],
    ["one of three machines", ["a", "a", "b", "c"]],
  ])("delays the calls of %s by less than two seconds, also if its successor stalls next", async (_who, dataDirs) => {
    const { network, peers, holder, stall, keepWriting } = await processesOn(...dataDirs);
    for (let round = 0; round < 3; round++) {
      const stalled = holder();
      const stops = peers.filter((peer) => peer !== stalled).map(keepWriting);
      await network.advance(300 + 70 * round);
      await stall([stalled], 6_000);
      for (const stop of stops) expect(await stop()).toBeLessThan(2_000);
      expect(holder()).not.toBe(stalled);
      await network.advance(5_000);
    }
  });

  test("delays the first call after a quiet time by less than two seconds", async () => {
    const { network, peers, holder, storeOf } = await processesOn("a", "a", "a");
    const stalled = holder();
    network.freeze(stalled);
    const read = storeOf(peers.find((peer) => peer !== stalled)!).get("ann");
    expect(await network.until(read, { limitMs: 2_000 })).toMatchObject({ value: 0 });
  });

  test("delays no call for longer if a worker takes the files, and passes them on at once", async () => {
    const { network, peers, holder, storeOf } = await processesOn("a", "a", "a");
    const stalled = holder();
    const [worker, api] = peers.filter((peer) => peer !== stalled) as [Peer, Peer];
    (await network.until(openQueue(worker, "mail"))).work(() => {});
    await network.advance(1_000);
    network.freeze(stalled);
    await network.until(storeOf(worker).set("ann", 1), { limitMs: 2_000 });
    await network.advance(50);
    expect(holder()).toBe(api);
    await network.until(storeOf(worker).set("ann", 2), { limitMs: 50 });
  });

  test("is replaced without any call once it is suspect, so that delayed jobs start", async () => {
    const { network, peers, holder } = await processesOn("a", "a");
    const stalled = holder();
    const worker = peers.find((peer) => peer !== stalled)!;
    const mail = await network.until(openQueue(worker, "mail"));
    const started = Promise.withResolvers<void>();
    mail.work(() => started.resolve());
    await network.until(mail.add("a", { delayMs: 1_000 }));
    await network.advance(900);
    network.freeze(stalled);
    await network.until(started.promise, { limitMs: 4_000 });
    expect(holder()).toBe(worker);
  });

  test("keeps its lock and its job, and reads no old value when it resumes", async () => {
    const { network, peers, holder, storeOf, sleep } = await processesOn("a", "a");
    const stalled = holder();
    const other = peers.find((peer) => peer !== stalled)!;
    const queues = await network.until(Promise.all([stalled, other].map((peer) => openQueue(peer, "mail"))));
    const runs: string[] = [];
    queues[0]!.work(() => sleep(stalled, 5_000).then(() => void runs.push("stalled")));
    await network.until(queues[0]!.add("a"));
    queues[1]!.work(() => void runs.push("other"));
    const lock = await network.until(storeOf(stalled).lock("billing"));
    await network.advance(100);
    const before = holder();
    network.freeze(stalled);
    await network.until(storeOf(other).set("ann", 1), { limitMs: 2_000 });
    await expect(network.until(storeOf(other).lock("billing", { waitMs: 18_000 }))).rejects.toMatchObject({
      detail: { code: "held" },
    });
    network.thaw(stalled);
    expect(await network.until(storeOf(stalled).get("ann"))).toMatchObject({ value: 1 });
    await network.advance(10_000);
    expect([before, holder(), lock.signal.aborted, runs]).toEqual([stalled, other, false, ["stalled"]]);
    expect(Directory.of(stalled)!.host).toBeUndefined();
  });

  test("is replaced by a tool that only looks after its maxPauseMs, and no sooner", async () => {
    const { network, holder } = await processesOn("a");
    const stalled = holder();
    const store = await network.until(openKeys(network.addPeer({ dataDir: "a", observer: true }), "sessions"));
    await network.advance(1_000);
    network.freeze(stalled);
    const read = store.get("ann", { waitMs: 60_000 });
    await network.advance(29_000);
    expect(holder()).toBe(stalled);
    expect(await network.until(read, { limitMs: 5_000 })).toMatchObject({ value: 0 });
  });
});

describe("the files stay", () => {
  test("in an idle directory, whose processes don't probe the holder", async () => {
    const { network, peers } = await processesOn("a", "a", "a");
    const connects = peers.map((peer) => vi.spyOn(hooksOf(peer).dataDirectory!, "connect"));
    await network.advance(60_000);
    expect(connects.flatMap(({ mock }) => mock.calls)).toEqual([]);
  });

  test("with a holder that blocks for 700 ms again and again", async () => {
    const { network, peers, holder, stall, keepWriting, moves } = await processesOn("a", "a");
    const stop = keepWriting(peers.find((peer) => peer !== holder())!);
    for (let round = 0; round < 30; round++, await network.advance(20)) await stall([holder()], 700);
    expect([moves(), (await stop()) < 2_000]).toEqual([0, true]);
  });

  test("if the whole machine stalls, and the holder resumes last", async () => {
    const { network, peers, holder, stall, keepWriting, moves } = await processesOn("a", "a", "a");
    const others = peers.filter((peer) => peer !== holder());
    const stops = others.map(keepWriting);
    for (let round = 0; round < 5; round++, await network.advance(1_000)) {
      network.freeze(holder());
      await network.advance(600);
      await stall(others, 3_000);
      await network.advance(1_000);
      network.thaw(holder());
    }
    for (const stop of stops) await stop();
    expect(moves()).toBe(0);
  });

  test("among processes that all block for seconds, in turn", async () => {
    const { network, peers, stall, keepWriting, moves } = await processesOn("a", "a");
    const first = peers.toSorted((one) => (Directory.of(one)!.host === undefined ? -1 : 1));
    const stops = peers.map(keepWriting);
    for (let round = 0; round < 12; round++, await network.advance(100)) await stall([first[round % 2]!], 4_000);
    for (const stop of stops) await stop();
    expect(moves()).toBe(0);
  });

  test("with a worker while the API blocks regularly, and return to the API afterwards", async () => {
    const { network, peers, holder, stall, keepWriting, moves } = await processesOn("a", "a");
    const api = holder();
    const worker = peers.find((peer) => peer !== api)!;
    (await network.until(openQueue(worker, "mail"))).work(() => {});
    const stop = keepWriting(worker);
    for (let round = 0; round < 8; round++, await network.advance(5_000)) await stall([api], 2_500);
    expect([moves(), (await stop()) < 2_000]).toEqual([1, true]);
    await network.advance(returnMs);
    expect(holder()).toBe(api);
  });

  test("after a few moves, if each new holder stalls too", async () => {
    const { network, peers, holder, stall, keepWriting, moves } = await processesOn("a", "a", "a", "a");
    const stops = peers.map(keepWriting);
    for (let round = 0; round < 12; round++, await network.advance(2_500)) await stall([holder()], 2_000);
    for (const stop of stops) await stop();
    expect(moves()).toBeGreaterThan(freeMoves);
    expect(moves()).toBeLessThanOrEqual(freeMoves + 2);
  });
});

test("a rolling restart does not count as moves, so a stall right after it is as short", async () => {
  const { network, peers } = await processesOn("a", "a");
  const witness = peers[1]!;
  // A worker leaves the files to any other process that has run for a while.
  (await network.until(openQueue(witness, "mail"))).work(() => {});
  let holder = peers[0]!;
  for (let round = 0; round < 6; round++) {
    const next = network.addPeer({ dataDir: "a" });
    await network.advance(6_000);
    await network.until(holder.drain());
    holder = next;
  }
  await network.advance(1_000);
  expect(Directory.of(holder)!.host).toBeDefined();
  network.freeze(holder);
  const store = await network.until(openKeys(witness, "sessions"));
  expect(await network.until(store.get("ann"), { limitMs: 2_000 })).toMatchObject({ value: 0 });
});
