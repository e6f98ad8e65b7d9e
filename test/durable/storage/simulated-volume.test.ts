import { describe, expect, test } from "vitest";
import { FencedError } from "../../../src/durable/storage/damage.ts";
import { expectRescue, testContract } from "./contract.ts";
import { entryOf, open, rowsOf, simulatedMachine, store, sync, textsOf } from "./support.ts";

describe("the contract", () => testContract(() => simulatedMachine().start().volume));

test("a power loss drops the unsynced entries, and the commits since the last checkpoint", async () => {
  const { disk, start } = simulatedMachine();
  const storage = await open(start().volume);
  store(storage, "a");
  storage.checkpoint(true);
  store(storage, "b");
  storage.log.append(2, [entryOf("c"), entryOf("d")]);
  storage.write();
  disk.losePower((unsynced) => unsynced.subarray(0, -1));
  const next = await open(start().volume);
  expect([next.appliedIndex, rowsOf(next), textsOf(next)]).toEqual([1, ["a"], ["a", "b"]]);
});

test("a sync waits for its process, and fails if the process is killed meanwhile", async () => {
  let frozen: Promise<void> | undefined;
  const { directory, volume } = simulatedMachine().start(async () => await frozen);
  const storage = await open(volume);
  const thaw = Promise.withResolvers<void>();
  frozen = thaw.promise;
  storage.log.saveVote(1, "a");
  const synced = sync(storage);
  directory.kill();
  thaw.resolve();
  await expect(synced).rejects.toThrow(FencedError);
});

test("a process that has lost the directory's lock can't fence its successor", async () => {
  const { start } = simulatedMachine();
  const stalled = start().volume;
  const storage = await open(start().volume);
  await expect(stalled.open()).rejects.toThrow(FencedError);
  expect(() => stalled.clear()).toThrow(FencedError);
  expect(storage.isHeld()).toBe(true);
});

test("a full or broken disk fails the sync, and loses nothing that was confirmed", async () => {
  const { disk, start } = simulatedMachine();
  const { volume } = start();
  const broken = { beforeCall: () => Promise.reject(new Error("input/output error")) };
  store(await open(volume), "a");
  for (const [fault, message] of [
    [{ isFull: true }, "no space"],
    [broken, "input/output"],
  ] as const) {
    const storage = await open(volume);
    Object.assign(disk.volume, fault);
    storage.log.saveVote(1, "a");
    await expect(sync(storage)).rejects.toThrow(message);
    await expect(volume.open()).rejects.toThrow(message);
    Object.assign(disk.volume, { isFull: false, beforeCall: undefined });
    await expect(sync(storage)).rejects.toThrow(message);
  }
  expect(rowsOf(await open(volume))).toEqual(["a"]);
});

test("the free space is the capacity without the database", async () => {
  const { disk, start } = simulatedMachine();
  const storage = await open(start().volume);
  expect(storage.space().freeBytes).toBe(Number.POSITIVE_INFINITY);
  disk.volume.capacityBytes = 1_000_000;
  store(storage, "x".repeat(400_000));
  const { freeBytes, databaseBytes } = storage.space();
  expect([freeBytes + databaseBytes, databaseBytes > 400_000]).toEqual([1_000_000, true]);
});

test("the holder of a wiped disk can still rescue its database", async () => {
  const { disk, start } = simulatedMachine();
  const { volume } = start();
  const { holder } = disk.volume.lock;
  const wipe = () => {
    disk.wipe();
    return start().volume;
  };
  await expectRescue(volume, wipe, () => disk.volume.passLock(disk.volume.lock, holder));
});

test("a wipe ends the hold, and a backup brings back the log with its last checkpoint", async () => {
  const { disk, start } = simulatedMachine();
  const storage = await open(start().volume);
  store(storage, "a");
  storage.checkpoint(true);
  store(storage, "b");
  const backup = disk.backUp();
  store(storage, "c");
  disk.wipe();
  expect(storage.isHeld()).toBe(false);
  expect(textsOf(await open(start().volume))).toEqual([]);
  disk.restore(backup);
  const restored = await open(start().volume);
  expect([rowsOf(restored), textsOf(restored)]).toEqual([["a"], ["a", "b"]]);
});
