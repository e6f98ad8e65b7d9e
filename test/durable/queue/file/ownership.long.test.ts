/** A file belongs to one queue of one network, and to one process at a time. */
import { expect, test, vi } from "vitest";
import { blockOf, headOf, networkBlockOf, networkOf, newMarker } from "../../../../src/durable/queue/file/format.ts";
import type { LockedStorage } from "../../../../src/durable/queue/file/locked-storage.ts";
import { doubtfulError, type QueueRecord, type StateRecord } from "../../../../src/durable/queue/model/records.ts";
import { readContent } from "../support/file-content.ts";
import { diskWith, empty, numbers, queueWorld, TestDisk } from "../support/world.ts";

/**
 * Lets a program outside the directory take the lock of a replica's file, as a replica of release 1.2 with its own file
 * can. @returns a function that releases the lock
 */
function takeLock({ volume }: TestDisk): () => void {
  const spy = vi.spyOn(volume.fileLocks.get("mail") as LockedStorage, "isFree").mockReturnValue(false);
  volume.fileLocks.set("mail", {});
  return () => {
    spy.mockRestore();
    volume.fileLocks.delete("mail");
  };
}

function contentOf(records: readonly QueueRecord[]): Buffer<ArrayBuffer> {
  const marker = newMarker();
  return Buffer.concat([headOf("mail", marker, 1), blockOf(records, marker), blockOf([], marker)]);
}

function fileOf(network: string) {
  const marker = newMarker();
  const pause = blockOf([{ type: "pause", version: 1, isPaused: true }], marker);
  const content = Buffer.concat([headOf("mail", marker), networkBlockOf(network, marker), pause, blockOf([], marker)]);
  return diskWith(content);
}

test("the file of another network is refused until it is adopted, and then belongs to this network", async () => {
  const { network, replica, client } = await queueWorld();
  const disk = fileOf("staging");
  const { content } = disk;
  await expect(replica({ disk })).rejects.toThrow('pass adoptFrom: "staging"');
  await expect(replica({ disk, adoptFrom: "other" })).rejects.toMatchObject({ code: "storage" });
  expect(disk.content).toEqual(content);
  const { peer } = await replica({ disk, adoptFrom: "staging" });
  expect(await network.until(client.status())).toMatchObject({ isPaused: true });
  expect(networkOf(disk.content)).toBe(peer.network);
});

test.each(["a", "ü".repeat(127)])("the block with the network's name has no records (%#)", async (name) => {
  const { content } = fileOf(name);
  expect(networkOf(content)).toBe(name);
  expect((await readContent(content)).records).toEqual([{ type: "pause", version: 1, isPaused: true }]);
});

test.each(["its own", "a separate"])("a replica that loses its file gives %s worker no more jobs", async (which) => {
  const disk = new TestDisk();
  const { network, replica, start, add, runs, events } = await queueWorld();
  const old = await replica({ copies: 1, disk });
  (which === "its own" ? old : await start()).work();
  await add(numbers(20), { delayMs: 5_000 });
  takeLock(disk);
  await network.advance(20_000);
  await network.until(old.peer.drain());
  expect(runs).toEqual([]);
  expect(events).toMatchObject([{ code: "file-unusable", message: expect.stringContaining("taken it over") }]);
});

test("a replica retakes a free lock, and keeps what the other process has added and finished", async () => {
  const disk = new TestDisk();
  const { network, replica, add, runs, counts } = await queueWorld();
  const old = await replica({ copies: 1, disk });
  await add(["finished"]);
  await add(["delayed"], { delayMs: 1e9 });
  const other = await queueWorld({ randomSeed: 2 });
  const releaseLock = takeLock(disk);
  const taken = diskWith(disk.content);
  const usurper = await other.replica({ copies: 1, disk: taken });
  const stop = usurper.work();
  await other.network.until(() => other.runs.length > 0);
  stop();
  await other.network.advance(500);
  await other.add(["added"]);
  old.work();
  await network.advance(5_000);
  await other.network.until(usurper.peer.drain());
  disk.content = taken.content;
  releaseLock();
  await add(["after"]);
  await network.advance(500);
  expect([runs.sort(), await counts()]).toEqual([["added", "after"], { ...empty, delayed: 1 }]);
});

test("a replica whose file and lock are deleted writes its jobs again", async () => {
  const disk = new TestDisk();
  const { network, replica, add, counts } = await queueWorld();
  const { peer } = await replica({ copies: 1, disk });
  await add(["a"]);
  disk.volume.fileLocks.delete("mail");
  disk.content = Buffer.alloc(0);
  await add(["b"]);
  network.crash(peer);
  await replica({ copies: 1, disk });
  expect(await counts()).toEqual({ ...empty, waiting: 2 });
});

test.each([
  [[2], 1],
  [[2, 0], 0],
])("after a power loss, the replicas %j emit %i warnings that only a standby has returned", async (slots, warnings) => {
  const { network, replica, add, events } = await queueWorld();
  const disks = numbers(3).map(() => new TestDisk());
  const all = [];
  for (const disk of disks) all.push(await replica({ copies: 1, disk }));
  await add(["a"]);
  // No call waits for the standby's mark.
  await network.advance(100);
  for (const { peer } of all) network.crash(peer);
  await network.advance(10_000);
  for (const slot of slots) await replica({ copies: 1, disk: disks[slot] });
  await network.advance(15_000);
  expect(events.filter(({ message }) => message.includes("earlier jobs"))).toHaveLength(warnings);
});

test("replicas of a queue that never had a job warn of no missing jobs when they drain in turn and restart", async () => {
  const { network, replica, events } = await queueWorld();
  const disks = numbers(3).map(() => new TestDisk());
  const all = [];
  for (const disk of disks) all.push(await replica({ disk }));
  for (const { peer } of all) await network.until(peer.drain());
  for (const disk of disks) await replica({ disk });
  await network.advance(15_000);
  // The second to drain rightly says that the remaining process has to wait.
  expect(events.map(({ code }) => code)).toEqual(["majority-lost"]);
});

test.each([
  ["an earlier attempt", "file", 2, -1_000, []],
  ["an earlier attempt", "memory", 2, -1_000, []],
  ["a later retry", "file", 2 ** 24 + 1, 1_000, ["old"]],
  ["a later retry", "memory", 2 ** 24 + 1, 1_000, ["old"]],
])(
  "a replica that retakes its lock merges a doubtful job of release 0.5 with %s in the %s",
  async (_, place, version, afterMs, ran) => {
    const disk = new TestDisk();
    const { network, replica, runs, doubtful } = await queueWorld();
    const key = { producer: "aaaa-1-1", seq: 1 };
    const [addedAt, doubtedAt] = [network.now - 9e8, network.now - 1e8];
    const contentWith = (state: Pick<StateRecord, "version" | "phase" | "at" | "detail">) =>
      contentOf([
        { type: "job", ...key, addedAt, dueAt: addedAt, priority: 0, dedupeKey: "", settings: "", payload: "old" },
        { type: "state", ...key, attempts: 1, crashes: 0, ...state },
      ]);
    const waiting = contentWith({ version, phase: "waiting", at: doubtedAt + afterMs, detail: "" });
    const doubt = contentWith({ version: 1, phase: "failed", at: doubtedAt, detail: doubtfulError });
    disk.content = place === "file" ? doubt : waiting;
    const { work } = await replica({ copies: 1, disk });
    await network.advance(1_000);
    disk.volume.fileLocks.delete("mail");
    disk.content = place === "file" ? waiting : doubt;
    work();
    await network.advance(5_000);
    expect([runs, await doubtful()]).toEqual([ran, ran.length === 0 ? ["old"] : []]);
  },
);

test.each([
  ["joined last", [], 0],
  ["joined last", ["a"], 1],
  ["had followed", [], 0],
  ["had followed", ["a"], 1],
])("a standby that %s returns alone after the jobs %j, and emits %i warnings", async (past, jobs, warnings) => {
  const { network, replica, add, events } = await queueWorld();
  const disk = new TestDisk();
  const followerFile = new TestDisk();
  const all = [await replica({ copies: 1, disk: new TestDisk() })];
  followerFile.isFull = past === "had followed";
  all.push(await replica({ copies: 1, disk: followerFile }));
  const standby = await replica({ copies: 1, disk });
  expect(standby.local().role).toBe(followerFile.isFull ? "follower" : "standby");
  followerFile.isFull = false;
  await network.advance(5_000);
  expect(standby.local().role).toBe("standby");
  await add(jobs);
  await network.advance(500);
  for (const { peer } of [...all, standby]) network.crash(peer);
  await network.advance(10_000);
  await replica({ copies: 1, disk });
  await network.advance(15_000);
  expect(events.filter(({ message }) => message.includes("earlier jobs"))).toHaveLength(warnings);
});

test("the follower of an emptied leader does not count as a copy after a restart", async () => {
  const { network, replica, events } = await queueWorld();
  const disks = [new TestDisk(), new TestDisk()];
  disks[0]!.content = contentOf([
    { type: "done", producer: "aaaa-1-1", seq: 1, last: 1, at: network.now },
    { type: "clear" },
  ]);
  for (const warnings of [1, 2]) {
    const all = [];
    for (const disk of disks) all.push(await replica({ disk }));
    await network.advance(15_000);
    expect(events.filter(({ message }) => message.includes("earlier jobs"))).toHaveLength(warnings);
    for (const { peer } of all) network.crash(peer);
    await network.advance(10_000);
  }
});
