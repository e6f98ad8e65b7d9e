/** Crashes, power losses and flipped bits on a simulated disk. */
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { DamageError, FencedError } from "../../../src/durable/storage/damage.ts";
import { volumeOf } from "../../../src/durable/storage/simulated-volume.ts";
import type { DataDirectory } from "../../../src/peer/api/data-directory.ts";
import { type Random, seededRandom } from "../../../src/protocol/core/random.ts";
import { simulatedDisk } from "../../../src/sim/data-directory/virtual-replica.ts";
import { seededRuns } from "../../support/seeded.ts";
import { Model } from "./model.ts";
import { entryOf, open, simulatedMachine, store, sync, textsOf } from "./support.ts";

/** Keeps any of the unsynced blocks, and has zeros or other bytes in the place of the rest. */
function tear(unsynced: Buffer, random: Random): Buffer {
  const blockBytes = random.below(2) === 0 ? 64 : 4_096;
  for (let at = 0; at < unsynced.length; at += blockBytes)
    if (random.below(4) === 0) unsynced.subarray(at, at + blockBytes).fill(random.below(2) * random.below(256));
  return random.below(2) === 0 ? unsynced : unsynced.subarray(0, random.below(unsynced.length));
}

seededRuns("after a crash or a power loss at any point, the log and the database agree", 8, async (randomSeed) => {
  const random = seededRandom(randomSeed);
  const model = new Model(random, 70_000);
  const { disk } = simulatedMachine();
  for (let life = 0; life < 40; life++) {
    // The storage asks whether its process has ended before each change of a file.
    let callsLeft = random.below(random.below(3) === 0 ? 20 : 150);
    disk.volume.passLock(disk.volume.lock, `${life}`);
    const own = simulatedDisk(disk.volume, `${life}`, { systemCall: async () => {} }, () => callsLeft-- <= 0);
    try {
      const storage = await volumeOf({ simulatedDisk: own } as unknown as DataDirectory)!.open();
      model.adopt(storage);
      for (;;) await model.step(storage);
    } catch (error) {
      if (!(error instanceof FencedError)) throw error;
    }
    if (random.below(2) === 0) continue;
    disk.losePower((unsynced) => tear(unsynced, random));
    model.losePower();
  }
});

/** Enough that the next holder leaves these entries in their segment. */
const texts = ["a".repeat(4_100), "b"];

/** A log of two segments, which both have entries. */
async function twoSegments() {
  const { disk, start } = simulatedMachine();
  for (const text of texts) {
    const storage = await start().volume.open();
    storage.log.saveVote(1, "a");
    storage.log.append(storage.log.lastIndex, [entryOf(text), entryOf("c")]);
    await sync(storage);
    storage.close();
  }
  return { disk, start, names: disk.replicaFiles.filter((name) => name.endsWith(".raft")) };
}

test("a flipped bit in the log is damage, unless it is in the mark of the last sync", async () => {
  const { disk, start, names } = await twoSegments();
  const backup = disk.backUp();
  const harmless: [string, number][] = [];
  for (const name of names) {
    disk.restore(backup);
    const bytes = disk.readReplicaFile(name);
    for (let at = 0; at < bytes.length; at++) {
      if (bytes.subarray(at, at + 10).toString() === "a".repeat(10) && at % 100 !== 0) continue;
      disk.restore(backup);
      disk.writeReplicaFile(name, new Uint8Array(bytes).with(at, bytes[at]! ^ (1 << (at % 8))));
      const result = await start()
        .volume.open()
        .then(textsOf, (error) => error);
      if (result instanceof DamageError) continue;
      expect(result).toEqual([texts[0], "c", "b", "c"]);
      harmless.push([name, bytes.length - at]);
    }
  }
  expect(harmless).toEqual(Array.from({ length: 25 }, (_, at) => [names[1], 25 - at]));
});

test("an earlier segment that is missing or short is damage", async () => {
  const { disk, start, names } = await twoSegments();
  disk.writeReplicaFile(names[0]!, disk.readReplicaFile(names[0]!).subarray(0, -1));
  await expect(start().volume.open()).rejects.toThrow(`data/${names[0]} is damaged at byte`);
  disk.volume.replicaFiles.delete(names[0]!);
  await expect(start().volume.open()).rejects.toThrow(`data/${names[0]} is missing`);
});

test("an entry that is damaged after the opening is never returned", async () => {
  const { disk, start, names } = await twoSegments();
  const storage = await open(start().volume);
  const bytes = disk.readReplicaFile(names[0]!);
  disk.writeReplicaFile(names[0]!, bytes.fill(0, bytes.length - 26));
  expect(() => textsOf(storage)).toThrow(DamageError);
});

test("many short lives leave few segments", async () => {
  const { disk, start } = simulatedMachine();
  const expected = Array.from({ length: 200 }, (_, life) => `${life}`.padEnd(20));
  for (const text of expected) store(await start().volume.open(), text);
  expect(textsOf(await open(start().volume))).toEqual(expected);
  expect(disk.replicaFiles.filter((name) => name.endsWith(".raft"))).toHaveLength(3);
});

test("a log of a later format is refused, and not taken for damage", async () => {
  const { disk, start } = simulatedMachine();
  store(await open(start().volume), "a");
  const bytes = disk.readReplicaFile("hearsay.2.raft");
  bytes.writeUInt32LE(2, 8);
  bytes.writeUInt32LE(crc32(bytes.subarray(16, 12 + bytes.readUInt32LE(16)), crc32(bytes.subarray(0, 12))), 12);
  disk.writeReplicaFile("hearsay.2.raft", bytes);
  const error = await start()
    .volume.open()
    .catch((thrown) => thrown);
  expect([error instanceof DamageError, error.message]).toEqual([false, expect.stringContaining("has format 2")]);
});
