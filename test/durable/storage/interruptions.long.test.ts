/** Takeovers and kills before any system call of the storage, on a real disk. SQLite's own calls are not interrupted. */
import { copyFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, vi } from "vitest";
import { FencedError } from "../../../src/durable/storage/damage.ts";
import { DiskVolume } from "../../../src/durable/storage/disk-volume.ts";
import type { Storage } from "../../../src/durable/storage/types.ts";
import { lockFileOf, passLock, readLock } from "../../../src/peer/storage/data-directory/lock.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { seededRuns } from "../../support/seeded.ts";
import { Model } from "./model.ts";

const interruption = vi.hoisted(() => ({ callsLeft: -1, counted: /Sync/, run() {} }));

vi.mock("node:fs", async (original) => {
  const fs = await original<Record<string, (...args: unknown[]) => unknown>>();
  const interrupted =
    (name: string) =>
    (...args: unknown[]) => {
      if (interruption.callsLeft >= 0 && interruption.counted.test(name) && interruption.callsLeft-- === 0)
        interruption.run();
      return fs[name]!(...args);
    };
  const names = Object.keys(fs).filter((name) => name.endsWith("Sync"));
  return { ...fs, ...Object.fromEntries(names.map((name) => [name, interrupted(name)])) };
});

let processes = 0;

function takeLock(folder: string): DiskVolume {
  passLock(folder, readLock(folder), `${"0".repeat(32)}-${++processes}`);
  return new DiskVolume(folder, lockFileOf(folder, readLock(folder)));
}

seededRuns(
  "a holder that is replaced at any point confirms nothing that its successor lacks",
  3,
  async (randomSeed) => {
    const random = seededRandom(randomSeed);
    const model = new Model(random, 600_000);
    const folder = tempFolder();
    for (let round = 0; round < 12; round++) {
      let successor: Promise<Storage> | undefined;
      let old: Storage | undefined;
      const volume = takeLock(folder);
      // `open` has done all its work when it returns its promise.
      interruption.run = () => {
        successor = takeLock(folder).open();
      };
      // Most calls belong to the opening or to a commit, so every second round aims at the log's writes.
      interruption.counted = round % 2 === 0 ? /Sync/ : /writeSync/;
      interruption.callsLeft = random.below(round % 2 === 0 ? 150 : 20);
      try {
        old = await volume.open();
        if (successor === undefined) model.adopt(old);
        for (;;) await model.step(old, () => successor === undefined);
      } catch (error) {
        if (!(error instanceof FencedError)) throw error;
      }
      old?.close();
      const next = await successor!;
      expect(next.isHeld()).toBe(true);
      model.adopt(next);
      await model.step(next);
      next.close();
    }
  },
);

seededRuns("what a kill leaves at any point can be opened, and has all that was written", 3, async (randomSeed) => {
  const random = seededRandom(randomSeed);
  const model = new Model(random, 600_000);
  let folder = tempFolder();
  for (let round = 0; round < 12; round++) {
    const [running, killed] = [folder, new Error("killed")];
    let storage: Storage | undefined;
    let isKilled = false;
    folder = tempFolder();
    interruption.run = () => {
      if (!isKilled) for (const name of readdirSync(running)) copyFileSync(join(running, name), join(folder, name));
      isKilled = true;
      // A clean-up may ignore the error, so all later calls fail too.
      interruption.callsLeft = 0;
      throw killed;
    };
    interruption.counted = /Sync/;
    interruption.callsLeft = random.below(random.below(2) === 0 ? 80 : 250);
    try {
      storage = await new DiskVolume(running).open();
      if (!isKilled) model.adopt(storage);
      while (!isKilled) await model.step(storage, () => !isKilled);
    } catch (error) {
      if (!isKilled) throw error;
    }
    interruption.callsLeft = -1;
    storage?.close();
  }
  const last = await new DiskVolume(folder).open();
  model.check(last);
  last.close();
  expect(readdirSync(folder).filter((name) => !/^hearsay\.(?:\d+\.raft|(?:\d+\.)?db|reserve)$/.test(name))).toEqual([]);
});
