/** Data directories whose disks are slow, fill up, or return after a long time. */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { Raft } from "../../../src/durable/raft/raft.ts";
import { createPeer } from "../../../src/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { empty, listed, numbers, queueWorld, sleep } from "../queue/support/world.ts";

const dayMs = 86_400_000;

test.each(["a", "b"])("add waits for the disk %s of two, and a burst shares its syncs", async (slow) => {
  const { network, client, replica, disk, add, runs } = await queueWorld();
  const all = [await replica({ dataDir: "a" }), await replica({ dataDir: "b" })];
  let syncs = 0;
  disk(slow).volume.beforeCall = () => sleep(network.peers[0]!, 500).then(() => syncs++);
  await add(numbers(100));
  for (const { peer } of all) network.crash(peer);
  disk(slow).losePower();
  expect(syncs).toBeLessThanOrEqual(2);
  disk(slow).volume.beforeCall = undefined;
  (await replica({ dataDir: slow })).work();
  await network.until(recoverQueue(client, { copies: 1 }));
  await network.advance(5_000);
  expect(runs).toEqual(numbers(100));
});

test("a graceful restart of all processes runs no job twice", async () => {
  const { network, replica, start, add, runs } = await queueWorld();
  const startAll = async () => [await replica({ dataDir: "a" }), await replica({ dataDir: "b" }), await start()];
  const before = await startAll();
  await add(numbers(30));
  for (const [index, { work }] of before.entries()) work(1_000 * (index + 1));
  await network.advance(500);
  await network.until(Promise.all(before.map(({ peer }) => peer.drain())));
  for (const { work } of await startAll()) work();
  await network.advance(10_000);
  expect(runs.sort()).toEqual(numbers(30).sort());
});

test("the last directory hands over to a successor that has only just opened its files", async () => {
  const { network, replica, add, counts } = await queueWorld();
  const old = await replica({ copies: 1, dataDir: "a" });
  await add(["a"]);
  await openQueue(network.addPeer({ dataDir: "b" }), "mail", { copies: 1 });
  await network.until(old.peer.drain());
  expect(await counts()).toEqual({ ...empty, waiting: 1 });
});

test("jobs that were promoted together keep their order through restarts", async () => {
  const { network, replica } = await queueWorld();
  const open = () => replica({ copies: 1, dataDir: "data" });
  let { peer, queue } = await open();
  const ids = await network.until(Promise.all(numbers(5).map((payload) => queue.add(payload))));
  await network.until(Promise.all([3, 0, 4, 1].map((index) => queue.promote(ids[index]))));
  for (const _ of numbers(2)) ({ peer, queue } = await network.until(peer.close()).then(open));
  expect(await network.until(listed(queue, "waiting"))).toEqual(["1", "4", "0", "3", "2"]);
});

test("directories that never had a job warn of no missing jobs when they drain in turn and restart", async () => {
  const { network, replica, events } = await queueWorld();
  const all = [];
  for (const dataDir of "abc") all.push(await replica({ dataDir }));
  for (const { peer } of all) await network.until(peer.drain());
  for (const dataDir of "abc") await replica({ dataDir });
  await network.advance(15_000);
  // The second to drain rightly says that the remaining process has to wait.
  expect(events.map(({ code }) => code)).toEqual(["majority-lost"]);
});

describe("a full disk", () => {
  test("accepts nothing, loses nothing, and is used again when it has space", async () => {
    const { network, replica, disk, add, events, runs, counts } = await queueWorld();
    const options = { copies: 1, dataDir: "a" };
    const first = await replica(options);
    await add(["a"]);
    disk("a").volume.isFull = true;
    await expect(add(["b"], { waitMs: 3_000 })).rejects.toThrow("the disk is full");
    network.crash(first.peer);
    const second = await replica(options);
    second.work();
    await network.advance(3_000);
    expect(second.local().fileError).toContain("the disk is full");
    disk("a").volume.isFull = false;
    await add(["c"], { delayMs: 600_000 });
    await network.advance(1_000);
    network.crash(second.peer);
    await replica(options);
    expect([runs, await counts()]).toEqual([["a"], { ...empty, delayed: 1 }]);
    expect(events.map(({ code }) => code)).toEqual(["file-unusable", "file-unusable", "file-recovered"]);
  });

  /** Four of ten jobs are running at the first replica when these disks fill up, and then finish. */
  async function workedOff(names: string, full: string) {
    const world = await queueWorld();
    const replicas = [];
    for (const dataDir of names) replicas.push(await world.replica({ copies: names.length, dataDir }));
    replicas[0].work(1_000);
    await world.add(numbers(10));
    await world.network.advance(500);
    for (const name of full) world.disk(name).volume.isFull = true;
    await world.network.advance(10_000);
    expect(world.runs).toEqual(numbers(4));
    return { ...world, peers: replicas.map(({ peer }) => peer) };
  }

  test.each([
    ["a", "a"],
    ["ab", "ab"],
    ["ab", "a"],
    ["ab", "b"],
  ])("repeats no job that has finished meanwhile on the machines %s (full: %s)", async (names, full) => {
    const { network, disk, runs, counts } = await workedOff(names, full);
    for (const name of full) disk(name).volume.isFull = false;
    await network.advance(30_000);
    expect([runs, await counts()]).toEqual([numbers(10), empty]);
  });

  test("fails a drain that has results to store", async () => {
    const { network, peers } = await workedOff("a", "a");
    await expect(network.until(peers[0].drain({ timeoutMs: 5_000 }))).rejects.toThrow(/results/);
  });

  test("does not fail a drain if it has space by then", async () => {
    const { network, peers, disk, replica, runs } = await workedOff("a", "a");
    disk("a").volume.isFull = false;
    await network.until(peers[0].drain());
    (await replica({ copies: 1, dataDir: "a" })).work();
    await network.advance(30_000);
    expect(runs).toEqual(numbers(10));
  });
});

describe("a directory that has passed its vote on", () => {
  /** The first of two directories with one copy has drained with a waiting job, which the second has then finished. */
  async function handedOver() {
    const world = await queueWorld();
    const { network, replica, add } = world;
    const restart = (dataDir: string, skewMs = 0) => replica({ dataDir, copies: 1 }, skewMs);
    const [first, second] = [await restart("a"), await restart("b")];
    await add(["finished"]);
    await network.until(first.peer.drain());
    second.work();
    await network.advance(1_000);
    await network.until(second.peer.drain());
    return { ...world, restart };
  }

  test.each([
    ["ab", 0],
    ["ab", 2 * dayMs],
    ["ba", 2 * dayMs],
  ])("repeats no job if the machines start in the order %s, %i ms later", async (order, laterMs) => {
    const { network, restart, runs, events, counts, doubtful } = await handedOver();
    for (const name of order) {
      (await restart(name, laterMs)).work();
      await network.advance(5_000);
    }
    expect([runs, await counts(), await doubtful(), events]).toEqual([["finished"], empty, [], []]);
  });

  test("waits for its successor until a recovery, and then has the jobs from before its drain", async () => {
    const { network, client, restart, add, counts } = await handedOver();
    await restart("a");
    await expect(counts()).rejects.toThrow("which stopped last");
    await network.until(recoverQueue(client));
    await add(["new"]);
    expect((await counts()).waiting).toBe(2);
  });
});

test.each(["ab", "ba"])(
  "a recovery continues from the drained directory, and not from an outdated one (boot order %s)",
  async (order) => {
    const { network, client, replica, start, add, runs, counts } = await queueWorld();
    const machine = (dataDir: string) => replica({ dataDir });
    const [a, outdated, c] = [await machine("a"), await machine("b"), await machine("c")];
    await add(["x", "y"]);
    await network.advance(500);
    network.crash(outdated.peer);
    await network.advance(20_000);
    const d = await machine("d");
    (await start()).work();
    await network.advance(2_000);
    for (const { peer } of [a, c, d]) await network.until(peer.drain());
    for (const name of order) await machine(name);
    await network.advance(15_000);
    await network.until(recoverQueue(client));
    expect([runs, await counts()]).toEqual([["x", "y"], empty]);
  },
);

test.each(["abc", "bca"])("an old backup of one of three disks repeats no job (boot order %s)", async (order) => {
  const { network, replica, disk, add, runs, counts, doubtful } = await queueWorld();
  const all = [];
  for (const dataDir of "abc") all.push(await replica({ dataDir }));
  await add(["finished"]);
  await network.advance(500);
  const backup = disk("a").backUp();
  all[0].work();
  await network.advance(1_000);
  for (const { peer } of all) network.crash(peer);
  disk("a").restore(backup);
  for (const dataDir of order) (await replica({ dataDir }, 2 * dayMs)).work();
  await add(["new"]);
  await network.advance(15_000);
  expect([runs, await doubtful(), await counts()]).toEqual([["finished", "new"], [], empty]);
});

test("two processes that reach a real directory by different paths share it", async () => {
  const [folder, link] = [tempFolder(), join(tempFolder(), "link")];
  symlinkSync(folder, link);
  const first = closedAtEnd(await createPeer({ dataDir: folder }));
  const id = await (await openQueue(first, "mail")).add("hello");
  const queue = await openQueue(closedAtEnd(await createPeer({ dataDir: link })), "mail");
  expect((await queue.status()).replicas).toMatchObject([{ id: first.id }]);
  await first.close();
  expect(await new Promise((resolve) => queue.work((job) => resolve([job.id, job.text()])))).toEqual([id, "hello"]);
});

test.each(["a process warning", "a plain logger"])("%s gets the code of a storage event", async (receiver) => {
  const lines = [];
  const warn = (line) => void lines.push(line);
  const spy = vi.spyOn(process, "emitWarning").mockImplementation(warn);
  onTestFinished(() => spy.mockRestore());
  const logger = receiver === "a plain logger" ? { debug() {}, info() {}, warn, error: warn } : undefined;
  await using peer = await createPeer({ network: "storage-codes", logger });
  const queue = await openQueue(peer, "mail", { store: true, copies: 1 });
  await queue.add("job");
  await expect(queue.close()).rejects.toMatchObject({ code: "storage" });
  await expect.poll(() => lines).toContainEqual(expect.stringMatching(/could not be saved.* \(jobs-lost\)$/));
});

test("a voter gives its jobs to a leader that the restored disks of the two others have elected, and is filled again", async () => {
  const { network, client, replica, disk, add } = await queueWorld();
  const all = [];
  for (const dataDir of "abc") all.push(await replica({ dataDir }));
  await add(["kept"]);
  await network.advance(500);
  const backups = ["b", "c"].map((name) => [name, disk(name).backUp()] as const);
  await add(["later"]);
  await network.advance(500);
  const { id } = Directory.of(all[0].peer)!.replica!;
  for (const { peer } of all) network.crash(peer);
  const { peer } = await replica({ dataDir: "a" });
  // The first voter could win the election too, so its requests are lost.
  const { receive } = Raft.prototype;
  const spy = vi.spyOn(Raft.prototype, "receive").mockImplementation(function (message) {
    if (message.type !== "PreVote" || message.from !== id) receive.call(this, message);
  });
  onTestFinished(() => spy.mockRestore());
  for (const [name, backup] of backups) {
    disk(name).restore(backup);
    // The answer of the first voter then arrives before the new leader has committed anything.
    disk(name).volume.beforeCall = () => sleep(peer, 50);
  }
  await network.advance(20_000);
  await Promise.all(["b", "c"].map((dataDir) => replica({ dataDir })));
  await network.advance(30_000);
  const { replicas } = await network.until(client.status());
  expect(replicas.map(({ isSynced }) => isSynced)).toEqual([true, true, true]);
  expect(await network.until(listed(client, "waiting"))).toEqual(["kept", "later"]);
});
