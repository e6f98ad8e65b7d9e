import { existsSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { listQueues, openQueue } from "../../src/durable/queue/index.ts";
import type { Peer } from "../../src/peer/api/peer.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../src/sim/test-network.ts";

/** A network that must end without a warning, such as one about jobs that were not stored. */
async function start(options: TestNetworkOptions) {
  const network = await createTestNetwork(options);
  const warnings: string[] = [];
  const onWarning = ({ message }: Error) => warnings.push(message);
  process.on("warning", onWarning);
  onTestFinished(async () => {
    await network.close();
    await new Promise((resolve) => setImmediate(resolve));
    process.off("warning", onWarning);
    expect(warnings).toEqual([]);
  });
  return network;
}

/** Starts a worker, and collects the payloads of the jobs that it runs. */
async function work(peer: Peer): Promise<string[]> {
  const done: string[] = [];
  (await openQueue(peer, "mail")).work((job) => void done.push(job.text()));
  return done;
}

describe("a test peer with a dataDir", () => {
  test("stores a queue without options, and needs neither time nor a real directory for it", async () => {
    const network = await start({ peers: 1, dataDir: "virtual-data" });
    const startedAt = network.now;
    const queue = await openQueue(network.peers[0]!, "mail");
    await queue.add("hello");
    expect(await queue.counts()).toMatchObject({ waiting: 1 });
    expect(network.now).toBe(startedAt);
    expect(existsSync("virtual-data")).toBe(false);
  });

  test("drains before its timeout while a frozen subscriber has yet to read its last message", async () => {
    const network = await start({ peers: 2, dataDir: "data" });
    const [api, worker] = network.peers as [Peer, Peer];
    const heard: string[] = [];
    worker.listen("news", (message) => void heard.push(message.text()));
    await network.advance(1_000);
    network.freeze(worker);
    await network.until(api.publish("news", "last"));
    const begunAt = network.now;
    await network.until(api.drain({ timeoutMs: 20_000 }));
    expect(network.now - begunAt).toBeLessThan(10_000);
    network.thaw(worker);
    await network.advance(5_000);
    expect(heard).toEqual(["last"]);
  });

  test("fails its drain if the last message has not reached the subscriber", async () => {
    const network = await start({ peers: 2, dataDir: "data" });
    const [api, worker] = network.peers as [Peer, Peer];
    worker.listen("news", () => {});
    await network.advance(1_000);
    network.partition([api], [worker]);
    api.publish("news", "last").catch(() => {});
    await expect(network.until(api.drain({ timeoutMs: 1_000 }))).rejects.toThrow("they may be lost");
  });

  test("publishes while it is alone", async () => {
    const network = await start({ peers: 1, dataDir: "data" });
    const heard: string[] = [];
    network.peers[0]!.listen("news", (message) => void heard.push(message.text()));
    await network.until(network.peers[0]!.publish("news", "hello"));
    await network.advance(100);
    expect(heard).toEqual(["hello"]);
  });

  test.each(["crash", "close", "drain"] as const)("finds the jobs of an earlier peer after a %s", async (how) => {
    const network = await start({ peers: 1, dataDir: "data" });
    const [first] = network.peers as [Peer];
    const queue = await openQueue(first, "mail");
    await queue.add("now");
    await queue.add("later", { delayMs: 60_000 });
    if (how === "crash") network.crash(first);
    else await network.until(first[how]());
    await queue.close();
    const done = await work(network.addPeer());
    await network.advance(30_000);
    expect(done).toEqual(["now"]);
    await network.advance(31_000);
    expect(done).toEqual(["now", "later"]);
  });

  test("counts its crash against the job that it was running", async () => {
    const network = await start({ peers: 1, dataDir: "data" });
    const queue = await openQueue(network.peers[0]!, "mail");
    await queue.add("fatal", { maxCrashes: 1 });
    let runs = 0;
    for (let i = 1; i <= 3; i++) {
      const peer = network.peers.at(-1)!;
      (await openQueue(peer, "mail")).work(() => new Promise(() => runs++));
      await network.advance(60_000);
      network.crash(peer);
      network.addPeer();
    }
    const counts = await network.until((await openQueue(network.peers.at(-1)!, "mail")).counts());
    expect(runs).toBe(1);
    expect(counts).toMatchObject({ failed: 1, waiting: 0, running: 0 });
  });

  test("keeps every confirmed job, in whichever microtask it crashes", async () => {
    const network = await start({ peers: 0, dataDir: "data" });
    const confirmed: string[] = [];
    const rounds = 100;
    for (let turns = 0; turns < rounds; turns++) {
      const peer = network.addPeer();
      peer.on("storage", () => {});
      const adding = openQueue(peer, "mail").then((queue) => queue.add(`${turns}`));
      for (let turn = 0; turn < 3 * turns; turn++) await undefined;
      network.crash(peer);
      await adding.then(
        () => confirmed.push(`${turns}`),
        (error) => expect(error).toMatchObject({ code: "closed" }),
      );
    }
    expect(confirmed.length).toBeGreaterThan(0);
    expect(confirmed.length).toBeLessThan(rounds);
    const done = await work(network.addPeer());
    await network.advance(10_000);
    expect(done).toEqual(expect.arrayContaining(confirmed));
  });

  test("serves the queues of its directory although its application opens none", async () => {
    const network = await start({ peers: 1, dataDir: "data" });
    await (await openQueue(network.peers[0]!, "mail")).add("hello");
    network.crash(network.peers[0]!);
    expect(await network.until(listQueues(network.addPeer()))).toEqual([{ name: "mail", replicas: 1, workers: 0 }]);
  });

  test("may be frozen or killed as soon as it has started", async () => {
    const network = await start({ peers: 0, dataDir: "data" });
    network.crash(network.addPeer());
    const peer = network.addPeer();
    network.freeze(peer);
    await network.advance(5_000);
    network.thaw(peer);
    const done = await work(peer);
    await network.until((await openQueue(peer, "mail")).add("hello"));
    await network.until(() => done.length === 1);
  });
});

describe("test peers that share a dataDir", () => {
  test("share one replica, which another of them takes over after a crash", async () => {
    const network = await start({ peers: 3, dataDir: "data" });
    const queues = await Promise.all(network.peers.map((peer) => openQueue(peer, "mail")));
    await network.until(Promise.all(queues.map((queue, index) => queue.add(`job ${index}`))));
    expect(await network.until(listQueues(network.peers[2]!))).toMatchObject([{ replicas: 1 }]);
    network.crash(network.peers[0]!);
    network.crash(network.peers[1]!);
    const done = await work(network.peers[2]!);
    await network.until(() => done.length === 3, { limitMs: 5_000 });
    expect(done.sort()).toEqual(["job 0", "job 1", "job 2"]);
  });

  test.each([undefined, 10_000])("soon replace a frozen holder whose maxPauseMs is %s", async (maxPauseMs) => {
    const network = await start({ peers: 0, dataDir: "data" });
    const holder = network.addPeer({ maxPauseMs });
    const own = await openQueue(holder, "mail");
    await own.add("before");
    const queue = await openQueue(network.addPeer(), "mail");
    await network.advance(1_000);
    const frozenAt = network.now;
    network.freeze(holder);
    await network.until(queue.add("during", { waitMs: 60_000 }));
    expect(network.now - frozenAt).toBeLessThan(2_000);
    holder.on("storage", () => {});
    network.thaw(holder);
    await network.advance(10_000);
    expect(await network.until(own.counts())).toMatchObject({ waiting: 2 });
  });

  test("repeat a run exactly", async () => {
    const run = async () => {
      const network = await start({ dataDir: "data" });
      await work(network.peers[1]!);
      await network.until((await openQueue(network.peers[2]!, "mail")).add("hello", { delayMs: 1_000 }));
      network.crash(network.peers[0]!);
      await network.advance(10_000);
      return network.traceHash;
    };
    expect(await run()).toBe(await run());
  });
});

describe("a test network with a list of directories", () => {
  test.each([0, 1, 2])("has a replica in each, and keeps its jobs without machine %i", async (lost) => {
    const network = await start({ dataDir: ["a", "b", "c"] });
    const queue = await openQueue(network.peers[lost]!, "mail");
    await network.until(queue.add("hello"));
    await network.advance(1_000);
    expect(await network.until(listQueues(network.peers[lost]!))).toMatchObject([{ replicas: 3 }]);
    network.crash(network.peers[lost]!);
    const done = await work(network.peers[(lost + 1) % 3]!);
    await network.until(() => done.length === 1);
  });

  test("confirms no job on one machine alone, even on the first one to restart", async () => {
    const network = await start({ peers: 6, dataDir: ["a", "b", "c"] });
    await network.until((await openQueue(network.peers[0]!, "mail")).add("before"));
    for (const peer of network.peers) network.crash(peer);
    const first = network.addPeer({ dataDir: "a" });
    first.on("queue-trouble", () => {});
    const queue = await openQueue(first, "mail");
    await expect(network.until(queue.add("alone", { waitMs: 5_000 }))).rejects.toMatchObject({ code: "timeout" });
    for (const dataDir of ["b", "c"]) network.addPeer({ dataDir });
    await network.until(queue.add("after"));
    const done = await work(first);
    await network.until(() => done.includes("before") && done.includes("after"));
  });
});

describe("the option dataDir", () => {
  test.each(["", 5, null, [], ["a", ""]].map((dataDir) => ({ dataDir })))("refuses $dataDir", async (options) => {
    await expect(createTestNetwork(options as TestNetworkOptions)).rejects.toMatchObject({ code: "bad-option" });
  });

  test("refuses a second machine in a network that began as one, whose jobs have a single copy", async () => {
    const network = await start({ peers: 0 });
    network.addPeer({ dataDir: "a" });
    expect(() => network.addPeer({ dataDir: "b" })).toThrow(/list their directories/);
    expect(() => network.addPeer()).toThrow(/needs the dataDir "a"/);
    expect(network.peers).toHaveLength(1);
  });
});
