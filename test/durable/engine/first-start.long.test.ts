import { describe, expect, test } from "vitest";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { firstStartWait } from "../../../src/durable/engine/first-start.ts";
import { deleteQueue, listQueues, openQueue, type Queue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { lostMajorityText } from "../../../src/durable/queue-admin/voters.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../../src/index.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { sleep } from "../queue/support/world.ts";

const later = { delayMs: 86_400_000 };

async function deployment(options: TestNetworkOptions) {
  const network = await createTestNetwork({ latencyMs: [1, 2], ...options });
  const troubles: string[] = [];
  const watched = (peer: Peer): Peer => {
    peer.on("storage", () => {});
    peer.on("queue-trouble", ({ message }) => troubles.push(message));
    return peer;
  };
  const until = <Value>(call: Promise<Value>) => network.until(call, { limitMs: 120_000 });
  const open = (peer: Peer, name = "mail") => until(openQueue(peer, name));
  return {
    network,
    troubles,
    until,
    open,
    peers: network.peers.map(watched),
    start: (dataDir: string, service?: string) => watched(network.addPeer({ dataDir, service })),
    /** The message of the timeout with which both a read and a change must end. */
    async refusalOf(queue: Queue): Promise<string> {
      const results = await until(Promise.allSettled([queue.get({ key: "42" }), queue.add("x", { key: "42" })]));
      expect(results).toMatchObject([{ reason: { code: "timeout" } }, { reason: { code: "timeout" } }]);
      return (results[0] as PromiseRejectedResult).reason.message;
    },
  };
}

describe("a first start", () => {
  test.each([
    ["two directories that name each other", { dataDir: ["a", "b"] }],
    ["three directories that name each other", { dataDir: ["a", "b", "c"] }],
    ["three directories with a seed", { dataDir: ["a", "b", "c"], seeds: 1 }],
  ])("needs no command on %s, and all of them vote from the first call on", async (_name, options) => {
    const { peers, open, until, troubles, network } = await deployment(options);
    const queue = await open(peers[0]!);
    await until(queue.add("first"));
    expect((await until(queue.status())).voting).toMatchObject({ needsMajority: true, voters: peers.map(() => ({})) });
    await network.advance(60_000);
    expect(troubles.filter((text) => !text.includes("no worker"))).toEqual([]);
  });

  test("waits for a named machine that has not answered, says which, and continues when it does", async () => {
    const { network, start, open, until, refusalOf, troubles } = await deployment({
      dataDir: ["a", "b", "c"],
      peers: 0,
    });
    const missing = start("a");
    const { address } = missing;
    network.crash(missing);
    const [queue] = [await open(start("b")), await open(start("c"))];
    const text = `waits for ${address}, which has not answered`;
    expect(await refusalOf(queue)).toMatch(new RegExp(`${text}.*hearsay queue recover mail`));
    expect(troubles).toContainEqual(expect.stringContaining(text));
    expect(await until(queue.status())).toMatchObject({
      missingCopies: 1,
      founding: { cause: "unanswered", addresses: [address] },
    });
    // `hearsay queue status` prints this, and `export` refuses with it instead of writing an empty backup.
    expect(lostMajorityText(await until(queue.status()), network.peers[1]!)).toContain(text);
    start("a");
    await until(queue.add("first"));
    expect((await until(queue.status())).founding).toBeUndefined();
  });

  test("does not wait for an empty directory whose only process stores no queues", async () => {
    const { start, open, until } = await deployment({ dataDir: ["a", "b", "c"], peers: 0 });
    Directory.optOut(start("a"));
    const [queue] = [await open(start("b")), await open(start("c"))];
    await until(queue.add("first"));
  });

  test.each([
    ["counts the answer of a machine without a directory", {}, undefined],
    ["waits again for a machine with a directory", { directory: { holder: "p" } }, { addresses: ["10.0.0.1:1"] }],
  ])("%s that stops before another machine has answered", async (_name, setup, wait) => {
    const running = new Map([["10.0.0.1:1", setup]]);
    const hooks = {
      schedule: {},
      contacts: { fixed: ["10.0.0.1:1", "10.0.0.2:1"] },
      peerAt: (address) => (running.has(address) ? address : undefined),
      ask: async (id) => JSON.stringify(running.get(id)),
    };
    const remembered = new Set();
    const ask = () => firstStartWait(hooks, () => [{ process: "p" }], [], remembered);
    expect(await ask()).toEqual({ cause: "unanswered", addresses: ["10.0.0.2:1"] });
    running.clear();
    running.set("10.0.0.2:1", {});
    expect(await ask()).toEqual(wait && { cause: "unanswered", ...wait });
  });

  test("with a seed waits for three directories, until one recovery lets two begin all their queues", async () => {
    const { peers, open, until, refusalOf } = await deployment({ dataDir: ["a", "b"], seeds: 1 });
    const queue = await open(peers[0]!);
    expect(await refusalOf(queue)).toContain("waits for three data directories");
    await until(recoverQueue(queue));
    await until(queue.add("first"));
    await until((await open(peers[1]!, "other")).add("first"));
    expect((await until(queue.status())).voting).toMatchObject({ needsMajority: true, voters: [{}, {}] });
  });

  test.each([
    ["waits", ["a", "b"], true],
    ["waits, and has no queue", ["a", "b"], false],
    ["is over, and has no queue", ["a", "b", "c"], false],
  ])("that %s holds up no drain, and causes no warning", async (_name, dataDir, hasQueue) => {
    const { network, peers, open, until } = await deployment({ dataDir, seeds: 1 });
    const warnings: unknown[] = [];
    for (const peer of peers) peer.on("storage", (event) => warnings.push(event));
    if (hasQueue) await open(peers[0]!);
    await network.advance(30_000);
    for (const peer of peers) await network.until(peer.drain(), { limitMs: 1_000 });
    await until(network.close());
    expect(warnings).toEqual([]);
  });

  test.each([0, 1, 2, 3, 4, 6, 8, 12, 16, 24, 32])("lets its machines close after %i ms", async (afterMs) => {
    const { network, start, open, until } = await deployment({ dataDir: ["a", "b"], peers: 0 });
    const first = ["a", "b", "c"].map((name) => start(name));
    await until(Promise.all(first.map((peer) => peer.ready({ atLeast: 3 }))));
    await open(first[0]!);
    await network.advance(afterMs);
    await until(Promise.all(first.map((peer) => peer.close())));
    const [again] = ["a", "b", "c"].map((name) => start(name));
    const queue = await open(again!);
    await until(queue.add("first", { key: "42" }));
    expect((await until(queue.get({ key: "42" })))?.text()).toBe("first");
  });

  test("in a partition begins nothing on either side", async () => {
    const { network, start, open, until, refusalOf } = await deployment({ dataDir: ["a", "b"], peers: 0 });
    const peers = ["a", "b", "c", "d"].map((name) => start(name));
    network.partition(peers.slice(2));
    const queues = [await open(peers[0]!), await open(peers[2]!)];
    for (const queue of queues) expect(await refusalOf(queue)).toContain("not answered");
    network.heal();
    const ids = await until(Promise.all(queues.map((queue) => queue.add("x", { key: "42", waitMs: 110_000 }))));
    expect(ids[0]).toBe(ids[1]);
  });
});

describe("a deployment", () => {
  test.each([0, 1])("with all its voters down is not begun again by two new machines (%i seeds)", async (seeds) => {
    const { network, peers, start, open, until, refusalOf } = await deployment({ dataDir: ["a", "b", "c"], seeds });
    await until((await open(peers[0]!)).add("reminder", { key: "42", ...later }));
    for (const peer of peers) network.crash(peer);
    await network.advance(60_000);
    const [queue] = [await open(start("d")), await open(start("e"))];
    await refusalOf(queue);
    start("a");
    start("b");
    expect((await until(queue.get({ key: "42" })))?.text()).toBe("reminder");
  });

  test("creates a new queue only on the side of a partition that has its majority", async () => {
    const { network, peers, open, until, refusalOf } = await deployment({ dataDir: ["a", "b", "c", "d", "e"] });
    await network.advance(30_000);
    network.partition(peers.slice(3));
    await network.advance(60_000);
    const [major, minor] = [await open(peers[0]!), await open(peers[4]!)];
    expect(await refusalOf(minor)).toMatch(
      /its voters \(last seen at \S+, \S+, \S+\), because no running data directory has a vote/,
    );
    const id = await until(major.add("charge", { key: "42" }));
    network.heal();
    expect(await until(minor.add("charge", { key: "42", waitMs: 110_000 }))).toBe(id);
  });

  test.each([0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 24, 28, 32, 40])(
    "creates a new queue although its leader crashes after %i ms",
    async (afterMs) => {
      const { network, peers, open, until } = await deployment({ dataDir: ["a", "b", "c"] });
      await network.advance(10_000);
      await open(peers[0]!);
      await network.advance(afterMs);
      network.crash(peers[0]!);
      const queue = await open(peers[1]!);
      await until(queue.add("first", { key: "42", waitMs: 100_000 }));
      expect((await until(queue.get({ key: "42" })))?.text()).toBe("first");
    },
  );

  test("forgets a deleted queue, and creates one of that name again", async () => {
    const { network, peers, open, until } = await deployment({ dataDir: ["a", "b", "c"] });
    for (let round = 0; round < 3; round++) {
      const queue = await open(peers[round]!);
      await until(queue.add("first", later));
      expect((await until(queue.status())).counts.delayed).toBe(1);
      await until(queue.close());
      await until(deleteQueue(peers[0]!, "mail"));
      await network.advance(20_000);
      expect(await until(listQueues(peers[0]!))).toEqual([]);
    }
  });

  test("of a named service creates queues while another service has lost its machines", async () => {
    const { network, start, open, until } = await deployment({ dataDir: ["a", "b"], peers: 0, seeds: 1 });
    const others = ["x", "y", "z"].map((name) => start(name, "billing"));
    await network.advance(10_000);
    const own = ["a", "b", "c"].map((name) => start(name, "shop"));
    await network.advance(10_000);
    for (const peer of others) network.crash(peer);
    await network.advance(60_000);
    await until((await open(own[0]!)).add("first"));
  });

  test("survives as many failures for a new queue as its other queues do", async () => {
    const { network, peers, open, until } = await deployment({ dataDir: ["a", "b", "c", "d", "e"] });
    const queues = await until(Promise.all(peers.map((peer) => openQueue(peer, "mail", { copies: 3 }))));
    await until(queues[0]!.add("first"));
    await network.advance(30_000);
    for (const peer of peers.slice(0, 2)) network.crash(peer);
    await network.advance(60_000);
    await until((await open(peers[4]!, "other")).add("first"));
  });

  test("of three creates a queue with one machine down, although another queue needs all three", async () => {
    const { network, peers, open, until } = await deployment({ dataDir: ["a", "b", "c"] });
    await until((await until(openQueue(peers[0]!, "mail", { copies: 3 }))).add("first"));
    await network.advance(10_000);
    network.crash(peers[2]!);
    await network.advance(60_000);
    await until((await open(peers[1]!, "other")).add("first"));
  });

  test("does not wait for the vote of a directory that declines the new queue", async () => {
    const { network, peers, until } = await deployment({ dataDir: ["a", "b", "c", "d"] });
    await network.advance(10_000);
    const queue = await until(openQueue(peers[0]!, "mail", { store: false }));
    await until(queue.add("first", { waitMs: 500 }));
    expect((await until(queue.status())).voting?.voters).toHaveLength(3);
  });
});

describe("a directory that has run alone", () => {
  /** The disk of one machine that has run alone. */
  async function loneDisk() {
    const { network, peers, open, until } = await deployment({ dataDir: "a", peers: 1 });
    await until((await open(peers[0]!)).add("reminder", { key: "42", ...later }));
    await until(peers[0]!.drain());
    return diskOf(network, "a").backUp();
  }

  test("takes a single new machine into its deployment", async () => {
    const { network, start, open, until } = await deployment({ dataDir: ["a", "b"], peers: 0, seeds: 1 });
    diskOf(network, "a").restore(await loneDisk());
    const [added] = [start("b"), start("a")];
    await until((await open(added, "other")).add("first"));
    expect((await until(listQueues(added))).map(({ name }) => name)).toEqual(["mail", "other"]);
    expect((await until((await open(added)).get({ key: "42" })))?.text()).toBe("reminder");
  });

  test("is awaited by new machines while it opens its files", async () => {
    const { network, start, open, until } = await deployment({ dataDir: ["a", "b"], peers: 0 });
    const disk = diskOf(network, "a");
    disk.restore(await loneDisk());
    const first = start("a");
    disk.volume.beforeCall = (call) => (call === "open" ? sleep(first, 20_000) : undefined);
    const [queue] = [await open(start("b")), await open(start("c"))];
    expect((await until(queue.get({ key: "42" })))?.text()).toBe("reminder");
  });

  test("is awaited by new machines while its only process stores no queues", async () => {
    const { network, start, open, until, refusalOf } = await deployment({ dataDir: ["a", "b"], peers: 0 });
    diskOf(network, "a").restore(await loneDisk());
    Directory.optOut(start("a"));
    const [queue] = [await open(start("b")), await open(start("c"))];
    await refusalOf(queue);
    start("a");
    expect((await until(queue.get({ key: "42" })))?.text()).toBe("reminder");
  });

  test("keeps new machines from beginning its queues again while it can't read its files", async () => {
    const { network, start, open, refusalOf } = await deployment({ dataDir: ["a", "b"], peers: 0 });
    const disk = diskOf(network, "a");
    disk.restore(await loneDisk());
    disk.volume.beforeCall = (call) => {
      if (call === "open") throw new Error("input/output error");
    };
    start("a");
    const [queue] = [await open(start("b")), await open(start("c"))];
    expect(await refusalOf(queue)).toContain("has not answered");
  });
});
