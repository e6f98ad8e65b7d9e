import { Queue, Worker } from "bullmq";
import { describe, expect, it } from "vitest";
import { openQueue, recoverQueue, reinstateDirectory, retireDirectory } from "../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { machines } from "../queue/support/machines.ts";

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

describe("retireDirectory", () => {
  it.each([
    ["at once", ["abc"]],
    ["one after another", ["a", "b", "c"]],
  ])("moves the votes of three machines that retire %s, so that all three may be killed", async (_how, groups) => {
    const world = await deployment("abc", "def");
    for (const group of groups) await world.retire(group);
    expect(await world.voters("d")).toBe("def");
    expect(await world.retiring("d")).toBe("abc");
    await world.crash("abc");
    await world.add("d");
    expect(await world.count("e")).toBe(3);
    expect(world.warnings).toEqual([]);
  });

  it("covers the queues that only other processes have open, and names the voters of each", async () => {
    const { network, peersOf, retire } = await deployment("abc", "d");
    const reports = await network.until(openQueue(peersOf("b")[0], "reports"));
    await network.until(reports.add("job"));
    await network.advance(2_000);
    const [{ queues }] = await retire("a");
    const addresses = peersOf("bcd").map(({ address }) => address);
    expect(queues.map(({ name, voters }) => [name, voters.map(({ address }) => address).sort()])).toEqual([
      ["mail", addresses.sort()],
      ["reports", addresses],
    ]);
  });

  it("passes the lead on, so that the stop causes no failover", async () => {
    const world = await deployment("abc", "def");
    await world.retire("abc");
    await world.network.advance(500);
    expect("def").toContain(world.namesByPeer.get((await world.status("d")).leader));
  });

  it("moves a queue with one copy", async () => {
    const world = await deployment("a", "b", { copies: 1 });
    await world.retire("a");
    await world.crash("a");
    expect(await world.count("b")).toBe(2);
  });

  it("gives the majority to two new machines when one of two old ones retires", async () => {
    const world = await deployment("ab", "cd");
    await world.retire("a");
    await expect(world.retire("b")).rejects.toThrow("the queues keep running with a missing voter");
    await world.crash("ab");
    await world.add("c");
    expect(await world.count("d")).toBe(3);
  });

  it("replaces the only machine of a named service, and retires those of its neighbor", async () => {
    const world = await machines("");
    const retire = (some: string) =>
      world.network.until(Promise.all(world.peersOf(some).map((one) => retireDirectory(one))));
    await world.start("a", { copies: 1 }, "shop");
    await world.startOthers("xyz", "blog");
    await world.add("a");
    await expect(retire("a")).rejects.toMatchObject({ code: "failed" });
    await world.start("b", { copies: 1 }, "shop");
    await world.startOthers("uv", "blog");
    await retire("xy");
    await retire("a");
    await world.crash("axy");
    await world.add("b");
    expect(await world.count("b")).toBe(2);
  });

  it("moves the vote of a dedicated replica to a directory of the application", async () => {
    const { network, voters, start } = await machines("");
    await start("abc");
    const replica = network.addPeer({ dataDir: "replica", observer: true });
    const queue = await network.until(openQueue(replica, "mail", { store: true }));
    await network.advance(2_000);
    expect((await network.until(queue.status())).voting.voters.map(({ address }) => address)).toContain(
      replica.address,
    );
    await network.until(retireDirectory(replica));
    expect(await voters("a")).toBe("abc");
  });

  it("resolves for a standby, and again for a directory that has retired", async () => {
    const world = await deployment("abc", "d");
    await world.retire("d");
    await world.retire("d");
    expect(await world.voters("a")).toBe("abc");
  });

  it("waits for a machine that is still starting", async () => {
    const world = await deployment("abc");
    const retirement = retireDirectory(world.peersOf("a")[0]);
    await world.network.advance(5_000);
    await world.start("d");
    await world.network.until(retirement);
    expect(await world.voters("b")).toBe("bcd");
  });

  it("keeps the votes away from a directory that restarts", async () => {
    const world = await deployment("abc", "d");
    await world.retire("a");
    await world.crash("a");
    await world.start("a");
    await world.network.advance(120_000);
    expect(await world.voters("b")).toBe("bcd");
  });

  it.each([
    ["drain together", "drain", ["def"]],
    ["drain in turn", "drain", ["d", "e", "f"]],
    ["crash in turn", "crash", ["d", "e", "f"]],
  ] as const)("gives no vote back to retired machines while the new ones %s", async (_title, how, groups) => {
    const world = await deployment("abc", "def");
    await world.retire("abc");
    for (const group of groups) await world[how](group);
    await world.network.advance(2_000);
    expect(await world.voters("a")).toBe("DEF");
    await world.crash("abc");
    await world.start("def");
    await world.add("d");
    expect([await world.voters("d"), await world.count("d")]).toEqual(["def", 3]);
  });

  it("lets a retired machine stand in for a failed voter only after an undo", async () => {
    const world = await deployment("abc", "d");
    await world.retire("a");
    await world.crash("b");
    await world.add("a");
    expect(await world.voters("c")).toBe("Bcd");
    await world.undo("a");
    await world.network.advance(2_000);
    expect(await world.voters("c")).toBe("acd");
  });

  it("lets an operator recover a queue on retired machines, whose successors are gone", async () => {
    const world = await deployment("abc", "def");
    await world.retire("abc");
    await world.crash("def");
    await world.undo("abc");
    await world.network.until(recoverQueue(world.at("a")));
    await world.add("a");
    await world.network.advance(2_000);
    expect([await world.voters("a"), await world.count("a")]).toEqual(["abc", 3]);
  });

  it("gives no vote back to the retired machine of a named service while its successor restarts", async () => {
    const world = await machines("");
    await world.startOthers("xyz", "blog");
    for (const name of "ab") await world.start(name, { copies: 1 }, "shop");
    await world.add("a");
    await world.network.until(retireDirectory(world.peersOf("a")[0]));
    await world.drain("b");
    await world.network.advance(15_000);
    expect(await world.voters("a")).toBe("B");
    await world.crash("a");
    await world.start("b", { copies: 1 }, "shop");
    expect(await world.count("b")).toBe(1);
  });
});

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

  it("does not give a vote back to a machine that has retired", async () => {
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
  it("lets the old machines take the votes back, so that the new ones can retire", async () => {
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

  it("keeps the votes on the new machines while the files pass to another process", async () => {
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

  it.each([0, 30])("says that the votes stay behind if its holder has closed only %i ms before", async (gapMs) => {
    const { codes } = await closeHoldersAndDrain(gapMs);
    expect(codes).toEqual(["seats-kept", "seats-kept", "seats-kept"]);
  });

  it("passes the votes on, and is quiet, once it has taken the files from a holder that has closed", async () => {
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
