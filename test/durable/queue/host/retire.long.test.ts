import { Queue, Worker } from "bullmq";
import { describe, expect, it } from "vitest";
import { openQueue, recoverQueue, reinstateDirectory, retireDirectory } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { createBackendFactory } from "../../../../src/integrations/bullmq/index.ts";
import { machines } from "../support/machines.ts";

/** Machines that are named by letters, with two jobs, and with the older ones as the voters. */
async function deployment(old: string, fresh = "", options = {}) {
  const world = await machines("", options);
  await world.start(old);
  for (const _ of [1, 2]) await world.add(old[0]!);
  await world.start(fresh);
  const { network, peersOf } = world;
  const retire = (some: string, call = {}) =>
    network.until(Promise.all(peersOf(some).map((peer) => retireDirectory(peer, call))), { limitMs: 400_000 });
  const undo = (some: string) => network.until(Promise.all(peersOf(some).map(reinstateDirectory)));
  const retiring = async (at: string) =>
    (await world.status(at)).replicas
      .flatMap(({ id, isRetiring }) => (isRetiring ? world.namesByPeer.get(id) : []))
      .sort()
      .join("");
  return { ...world, retire, undo, retiring };
}

describe("a retirement that can't succeed", () => {
  it.each(["a", "ab", "abc"])("fails on the machines %s without a standby, and changes nothing", async (names) => {
    const world = await deployment(names, "", names === "a" ? { copies: 1 } : {});
    await expect(world.retire("a")).rejects.toMatchObject({
      code: "failed",
      message: expect.stringMatching(/can't retire: its deployment has no machine that can take this one's place/),
    });
    await world.network.advance(500);
    expect([await world.voters("a"), await world.retiring("a")]).toEqual([names, ""]);
  });

  it("does not give a seat back to a machine that has retired", async () => {
    const world = await deployment("abc", "d");
    await world.retire("a");
    const second = retireDirectory(world.peersOf("b")[0]).catch((error) => error);
    await world.network.advance(5_000);
    expect(await world.voters("c")).toBe("bcd");
    expect((await world.network.until(second)).message).toContain("or undo the retirement of one that stays");
  });

  it("fails on one of the last two machines, however long the third has been missing", async () => {
    const world = await deployment("abc");
    await world.crash("c");
    await world.network.advance(660_000);
    await expect(world.retire("a")).rejects.toMatchObject({ code: "failed" });
    await world.network.advance(2_000);
    expect(await world.voters("b")).toMatch(/^C?ab$/);
  });

  it("names the missing voters of a deployment without a majority", async () => {
    const world = await deployment("abc");
    await world.crash("bc");
    await world.start("d");
    await expect(world.retire("a")).rejects.toThrow(/is unavailable: it waits for .* 2 are missing \(last seen at/);
    await world.retire("d");
  });

  it("does not count the machines of another service", async () => {
    const world = await machines("");
    await world.start("abc", {}, "shop");
    await world.startOthers("x", "blog");
    await expect(world.network.until(retireDirectory(world.peersOf("a")[0]))).rejects.toMatchObject({ code: "failed" });
  });

  it("stays in force after a timeout or an abort", async () => {
    const world = await deployment("abc");
    await expect(world.retire("a", { waitMs: 2_000 })).rejects.toMatchObject({
      code: "timeout",
      message: expect.stringMatching(/can't be stopped yet after 2000 ms: its deployment has no machine/),
    });
    const stop = new AbortController();
    const aborted = retireDirectory(world.peersOf("a")[0], { signal: stop.signal });
    stop.abort();
    await expect(aborted).rejects.toMatchObject({ code: "aborted" });
    await world.network.advance(30_000);
    await world.start("d");
    expect(await world.voters("b")).toBe("bcd");
  });

  it("rejects when its peer closes", async () => {
    const world = await deployment("abc");
    const [peer] = world.peersOf("a");
    const retirement = retireDirectory(peer).catch((error) => error);
    await world.network.advance(1_000);
    await world.network.until(peer.close());
    expect(await world.network.until(retirement)).toMatchObject({ code: "closed" });
    await expect(retireDirectory(peer)).rejects.toMatchObject({ code: "closed" });
  });

  it("refuses a peer without a data directory, and a bad timeout", async () => {
    const { network, peersOf } = await deployment("a", "", { copies: 1 });
    const bare = network.addPeer({ dataDir: undefined });
    for (const call of [retireDirectory, reinstateDirectory])
      await expect(call(bare)).rejects.toThrow("data directory");
    await expect(retireDirectory(peersOf("a")[0], { waitMs: -1 })).rejects.toMatchObject({ code: "bad-option" });
  });
});

describe("reinstateDirectory", () => {
  it("lets the old machines take the seats back, so that the new ones can retire", async () => {
    const world = await deployment("abc", "def");
    await world.retire("abc");
    await expect(world.retire("d")).rejects.toMatchObject({ code: "failed" });
    expect(await world.undo("abcd")).toEqual([true, true, true, false]);
    await world.retire("def");
    await world.crash("def");
    await world.add("a");
    expect([await world.voters("a"), await world.retiring("a"), await world.count("a")]).toEqual(["abc", "", 3]);
  });
});

/** Three machines with an API and a worker each, and a client that stores nothing. */
async function twoProcessMachines(api: "native" | "bullmq") {
  const network = await createTestNetwork({ peers: 1, latencyMs: [1, 2] });
  const codes: string[] = [];
  network.peers[0].on("queue-trouble", () => {});
  const client = await network.until(openQueue(network.peers[0], "bull:mail"));
  const add = () => network.until(client.add("{}", { delayMs: 3_600_000, waitMs: 20_000 }));
  async function startProcess(dataDir: string, works: boolean) {
    const peer = network.addPeer({ dataDir });
    peer.on("storage", ({ code }) => codes.push(code));
    if (api === "native") {
      const queue = await network.until(openQueue(peer, "bull:mail"));
      if (works) queue.work(() => {});
      return { peer, worker: undefined };
    }
    const [factory, options] = [createBackendFactory(peer), { connection: {} }];
    const worker = works ? new Worker("mail", async () => {}, options, factory) : undefined;
    await network.until((worker ?? new Queue("mail", options, factory)).on("error", () => {}).waitUntilReady());
    return { peer, worker };
  }
  async function start(names: string) {
    const started = [];
    for (const name of names)
      started.push({ api: await startProcess(name, false), work: await startProcess(name, true) });
    await network.advance(10_000);
    return started;
  }
  const old = await start("abc");
  await add();
  const retire = (role: "api" | "work") =>
    network.until(Promise.all(old.map((one) => retireDirectory(one[role].peer))));
  async function countAfterAdd() {
    await add();
    return network.until(client.count("delayed"));
  }
  return { network, codes, old, start, retire, countAfterAdd };
}

describe("blue-green with an API and a worker on each machine", () => {
  it("keeps the queue running if the API closes and the worker drains", async () => {
    const { network, codes, old, start, retire, countAfterAdd } = await twoProcessMachines("native");
    await start("def");
    await retire("work");
    await network.until(Promise.all(old.flatMap(({ api, work }) => [api.peer.close(), work.peer.drain()])));
    expect([await countAfterAdd(), codes]).toEqual([2, []]);
  });

  it("keeps the queue running if the BullMQ worker closes, and both processes exit without a drain", async () => {
    const { network, codes, old, start, retire, countAfterAdd } = await twoProcessMachines("bullmq");
    await start("def");
    await retire("api");
    for (const { api } of old) network.crash(api.peer);
    await network.until(Promise.all(old.map(({ work }) => work.worker.close())));
    for (const { work } of old) network.crash(work.peer);
    expect([await countAfterAdd(), codes]).toEqual([2, []]);
  });

  it("keeps the seats on the new machines while the files pass to another process", async () => {
    const { network, old, start, retire, countAfterAdd } = await twoProcessMachines("native");
    await start("def");
    await retire("api");
    for (const { api } of old) network.crash(api.peer);
    await network.advance(90_000);
    for (const { work } of old) network.crash(work.peer);
    expect(await countAfterAdd()).toBe(2);
  });

  it("finishes a retirement whose holder is killed during it", async () => {
    const { network, old, start, countAfterAdd } = await twoProcessMachines("native");
    await start("def");
    const retirements = Promise.all(old.map(({ work }) => retireDirectory(work.peer)));
    await network.advance(15);
    for (const { api } of old) network.crash(api.peer);
    await network.until(retirements);
    for (const { work } of old) network.crash(work.peer);
    expect(await countAfterAdd()).toBe(2);
  });
});

describe("a drain without a retirement", () => {
  async function closeHoldersAndDrain(gapMs: number) {
    const world = await twoProcessMachines("native");
    await world.start("def");
    const closes = world.old.map(({ api }) => api.peer.close());
    await world.network.advance(gapMs);
    await world.network.until(Promise.all([...closes, ...world.old.map(({ work }) => work.peer.drain())]));
    return world;
  }

  it.each([0, 30])("says that the seats stay behind if its holder has closed only %i ms before", async (gapMs) => {
    const { codes } = await closeHoldersAndDrain(gapMs);
    expect(codes).toEqual(["seats-kept", "seats-kept", "seats-kept"]);
  });

  it("passes the seats on, and is quiet, once it has taken the files from a holder that has closed", async () => {
    const { codes, countAfterAdd } = await closeHoldersAndDrain(2_000);
    expect([await countAfterAdd(), codes]).toEqual([2, []]);
  });

  it("is quiet without a standby", async () => {
    const { network, codes, old } = await twoProcessMachines("native");
    await network.until(Promise.all([old[0].api.peer.close(), old[0].work.peer.drain()]));
    expect(codes).toEqual([]);
  });

  it("is quiet if the holder stays, or drains too", async () => {
    const { network, codes, old, start, countAfterAdd } = await twoProcessMachines("native");
    await start("def");
    await network.until(old[0].work.peer.drain());
    await network.until(Promise.all(old.flatMap(({ api, work }) => [api.peer.drain(), work.peer.drain()])));
    expect([await countAfterAdd(), codes]).toEqual([2, []]);
  });
});
