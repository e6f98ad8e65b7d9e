/** The storage with real processes, real disks and the other runtimes. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { DiskVolume } from "../../../src/durable/storage/disk-volume.ts";
import type { Storage } from "../../../src/durable/storage/types.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { others } from "../../environments/runtimes.ts";
import { atEnd, killedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { seededRuns } from "../../support/seeded.ts";
import { open, rowsOf, store } from "./support.ts";
import { faultOf, write } from "./writer.ts";

const run = (program: string, ...args: string[]) => execFileSync(program, args, { encoding: "utf8", stdio: "pipe" });

/** Starts a writer, and waits until it has confirmed some entries. */
async function startWriter(folder: string, entries: number) {
  const program = join(import.meta.dirname, "writer-program.ts");
  const child = killedAtEnd(spawn(process.execPath, [program, folder], { stdio: ["ignore", "pipe", "inherit"] }));
  const closed = once(child, "close");
  let text = "";
  child.stdout.on("data", (chunk) => (text += chunk));
  const confirmed = () => text.split("\n").slice(0, -1).map(Number);
  await until(() => confirmed().length > entries, "confirmed entries");
  return { child, ended: closed.then(([code]) => ({ code, confirmed: confirmed().at(-1)! })) };
}

async function expectWhole(folder: string, confirmed: number) {
  const storage = await open(new DiskVolume(folder));
  expect(faultOf(storage, confirmed)).toBeUndefined();
  storage.close();
}

seededRuns("kill -9 loses nothing that was confirmed", 1, async (randomSeed) => {
  const [random, folder] = [seededRandom(randomSeed), tempFolder()];
  for (let round = 0; round < 8; round++) {
    const { child, ended } = await startWriter(folder, random.below(200));
    child.kill("SIGKILL");
    await expectWhole(folder, (await ended).confirmed);
  }
});

describe.skipIf(process.platform === "win32")("a stopped holder", () => {
  seededRuns("confirms nothing that its successor lacks, whenever it goes on", 1, async (randomSeed) => {
    const [random, folder] = [seededRandom(randomSeed), tempFolder()];
    for (let round = 0; round < 10; round++) {
      const { child, ended } = await startWriter(folder, random.below(200));
      child.kill("SIGSTOP");
      // The opening blocks this thread, so a shell wakes the holder.
      const wake = `sleep ${random.below(500) / 1_000}; kill -CONT ${child.pid}`;
      const woken = once(spawn("sh", ["-c", wake], { stdio: "ignore" }), "close");
      const successor = await open(new DiskVolume(folder));
      const found = successor.log.lastIndex;
      await write(successor, 20, () => {});
      await woken;
      await write(successor, 20, () => {});
      const { code, confirmed } = await ended;
      expect([code, Math.min(found, confirmed)]).toEqual([0, confirmed]);
      successor.close();
      await expectWhole(folder, found + 40);
    }
  });
});

const mayMount = process.platform === "linux" && spawnSync("unshare", ["-m", "true"]).status === 0;

function mounted(...source: string[]): string {
  const folder = tempFolder();
  run("mount", ...source, folder);
  atEnd(() => spawnSync("umount", ["-l", folder]));
  return folder;
}

describe.runIf(mayMount && spawnSync("sh", ["-c", "losetup -f && mkfs.ext4 -V"]).status === 0)("on ext4", () => {
  seededRuns("a power loss loses nothing that was confirmed", 1, async (randomSeed) => {
    const random = seededRandom(randomSeed);
    const image = join(tempFolder(), "image");
    run("truncate", "-s", "100M", image);
    run("mkfs.ext4", "-qF", "-E", "lazy_itable_init=0,lazy_journal_init=0", image);
    const options = ["-o", "loop,commit=600", image];
    const folder = mounted(...options);
    for (let round = 0; round < 6; round++) {
      const { child, ended } = await startWriter(folder, random.below(300));
      child.kill("SIGKILL");
      const { confirmed } = await ended;
      // The image has only what has reached the device.
      run("cp", "--sparse=always", image, `${image}.cut`);
      run("umount", folder);
      renameSync(`${image}.cut`, image);
      run("mount", ...options, folder);
      await expectWhole(folder, confirmed);
    }
  });
});

describe.runIf(mayMount)("a full disk", () => {
  const add = (storage: Storage, bytes: number) => {
    store(storage, "x".repeat(bytes));
    storage.log.compact(storage.checkpoint());
  };

  function deleteAll(storage: Storage) {
    while (storage.sql.prepare("delete from rows where rowid in (select rowid from rows limit 5)").run().changes) {
      storage.log.append(storage.log.lastIndex, [{ term: 1 }]);
      storage.commit(storage.log.lastIndex);
      storage.log.compact(storage.checkpoint());
    }
    storage.commit(storage.appliedIndex);
    while (storage.tidy());
  }

  test.each([4, 16, 64])("of %i MiB that the database has filled lets its rows be deleted", async (size) => {
    const volume = new DiskVolume(mounted("-t", "tmpfs", "-o", `size=${size}m`, "tmpfs"));
    let storage = await open(volume);
    while (storage.space().freeBytes > 0) add(storage, 50_000);
    storage.close();
    storage = await open(volume);
    deleteAll(storage);
    expect(storage.space().freeBytes).toBeGreaterThan(0);
    add(storage, 1);
    expect(rowsOf(storage)).toEqual(["x"]);
  });

  test("that another program has filled takes small writes and a new holder, and has a reserve again later", async () => {
    const folder = mounted("-t", "tmpfs", "-o", "size=16m", "tmpfs");
    const fill = () => expect(() => writeFileSync(join(folder, "filler"), Buffer.alloc(2 ** 24))).toThrow("ENOSPC");
    const volume = new DiskVolume(folder);
    const first = await open(volume);
    add(first, 1);
    fill();
    for (let count = 0; count < 500; count++) add(first, 100);
    expect(first.space().freeBytes).toBe(0);
    rmSync(join(folder, "filler"));
    expect([first.space().freeBytes > 0, existsSync(join(folder, "hearsay.reserve"))]).toEqual([true, true]);
    first.close();
    fill();
    const second = await open(volume);
    add(second, 100);
    expect([rowsOf(second).length, second.space().freeBytes]).toEqual([502, 0]);
  });

  test("without a reserve refuses writes, and keeps what was confirmed", async () => {
    const folder = mounted("-t", "tmpfs", "-o", "size=8m", "tmpfs");
    writeFileSync(join(folder, "filler"), Buffer.alloc(2 ** 21));
    const storage = await open(new DiskVolume(folder));
    let confirmed = 0;
    await expect(write(storage, 1_000, (index) => (confirmed = index))).rejects.toThrow(/ENOSPC|disk is full/);
    storage.close();
    rmSync(join(folder, "filler"));
    await expectWhole(folder, confirmed);
  });
});

test.each(Object.entries({ "Node.js": [process.execPath], ...others }))("a thread of %s stores", (name, runtime) => {
  const folder = tempFolder();
  // The sources import a package that the build inlines, so Deno must read package.json.
  const narrow = ["run", "--no-prompt", "--no-lock", `--allow-read=${folder},.`, `--allow-write=${folder}`];
  const args = name === "Deno" ? narrow : runtime.slice(1);
  expect(JSON.parse(run(runtime[0], ...args, join(import.meta.dirname, "runtime-program.ts"), folder))).toEqual({
    fenced: "FencedError",
    fault: "none",
    lastIndex: 40,
    hasSpace: true,
    rows: 40,
    damaged: "DamageError",
  });
});
