import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { Worker } from "node:worker_threads";
import { describe, expect, test } from "vitest";
import { DamageError, FencedError, isDamage } from "../../../src/durable/storage/damage.ts";
import { DiskVolume } from "../../../src/durable/storage/disk-volume.ts";
import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import { updateGitIgnore } from "../../../src/peer/storage/data-directory/git-ignore.ts";
import { lockFileOf, passLock, readLock } from "../../../src/peer/storage/data-directory/lock.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { expectRescue, testContract } from "./contract.ts";
import { baseAt, bytesOf, install, open, rowsOf, store, sync, textsOf } from "./support.ts";

describe("the contract", () => testContract(() => new DiskVolume(tempFolder())));

async function begun() {
  const folder = tempFolder();
  const volume = new DiskVolume(folder);
  const storage = await open(volume);
  store(storage, "a");
  return { folder, volume, storage };
}

const namesIn = (folder: string, pattern: RegExp) => readdirSync(folder).filter((name) => pattern.test(name));

const bytesIn = (folder: string) =>
  readdirSync(folder).reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);

test("a directory with almost nothing is small, and has no leftovers", async () => {
  const { folder, storage } = await begun();
  storage.draftSnapshot().append(bytesOf(storage.openSnapshot()));
  storage.close();
  expect(readdirSync(folder).sort()).toEqual(["hearsay.2.raft", "hearsay.db", "hearsay.reserve"]);
  expect(bytesIn(folder)).toBeLessThan(1_100_000);
});

test.skipIf(process.platform === "win32")("all files are only for their owner", async () => {
  const { folder, volume, storage } = await begun();
  storage.close();
  volume.openAside(volume.setAside("damaged"))[Symbol.dispose]();
  (await open(volume)).draftSnapshot();
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  expect(names.filter((name) => statSync(join(folder, name)).mode & 0o077)).toEqual([]);
});

test("the .gitignore of an earlier release learns all names once, and hides no file of the application", async () => {
  const { folder, volume, storage } = await begun();
  const path = join(folder, ".gitignore");
  writeFileSync(path, "# The files of Hearsay's data directory.\n/.gitignore\n/*.keys");
  await updateGitIgnore(path);
  const updated = readFileSync(path, "utf8");
  await updateGitIgnore(path);
  expect(readFileSync(path, "utf8")).toBe(updated);

  const snapshot = bytesOf(storage.openSnapshot());
  storage.close();
  volume.setAside("damaged");
  const next = await open(volume);
  const git = (...args: string[]) => execFileSync("git", args, { cwd: folder, encoding: "utf8" });
  git("init", "-q");
  writeFileSync(join(folder, "hearsay.config.ts"), "");
  expect(git("ls-files", "--others", "--exclude-standard")).toBe("hearsay.config.ts\n");
  install(next, snapshot, baseAt(1));
  next.draftSnapshot();
  expect(git("ls-files", "--others", "--exclude-standard")).toBe("hearsay.config.ts\n");
});

test("a process that has lost the directory's lock can't fence its successor", async () => {
  const folder = tempFolder();
  const takeLock = (holder: string) => {
    passLock(folder, readLock(folder), `${holder.repeat(32)}-1`);
    return new DiskVolume(folder, lockFileOf(folder, readLock(folder)));
  };
  const stalled = takeLock("a");
  const storage = await open(takeLock("b"));
  await expect(stalled.open()).rejects.toThrow(FencedError);
  expect(() => stalled.clear()).toThrow(FencedError);
  expect(() => stalled.setAside("damaged")).toThrow(FencedError);
  expect(storage.isHeld()).toBe(true);
});

test.skipIf(process.platform === "win32")("a holder notices that a backup has replaced its directory", async () => {
  const { folder, storage } = await begun();
  const backup = tempFolder();
  cpSync(folder, backup, { recursive: true });
  rmSync(folder, { recursive: true });
  expect(storage.isHeld()).toBe(false);
  cpSync(backup, folder, { recursive: true });
  await expect(sync(storage)).rejects.toThrow(FencedError);
  storage.close();
  expect(rowsOf(await open(new DiskVolume(folder)))).toEqual(["a"]);
});

test.skipIf(process.platform === "win32")(
  "the holder of a deleted directory can still rescue its database",
  async () => {
    const folder = tempFolder();
    await expectRescue(new DiskVolume(folder), () => {
      rmSync(folder, { recursive: true });
      mkdirSync(folder);
      return new DiskVolume(folder);
    });
  },
);

test.skipIf(process.platform === "win32").each(["raft", "db"])(
  "a deletion that goes on after the files were written again, and takes the %s file, loses no entry",
  async (ending) => {
    const { folder, volume, storage } = await begun();
    store(storage, "b");
    await sync(storage);
    for (const name of readdirSync(folder)) rmSync(join(folder, name));
    storage.close();
    volume.writeAgain("");
    rmSync(join(folder, readdirSync(folder).findLast((name) => name.endsWith(ending))!));
    await expect(volume.open()).rejects.toThrow(FencedError);
    volume.writeAgain("");
    expect([rowsOf(await open(volume)), volume.asides()]).toEqual([["a", "b"], []]);
  },
);

test.skipIf(process.platform === "win32")(
  "files that are deleted between two attempts to open them come back",
  async () => {
    const { folder, volume, storage } = await begun();
    storage.close();
    volume.writeAgain("");
    (await volume.open()).close();
    for (const name of readdirSync(folder)) rmSync(join(folder, name));
    volume.writeAgain("");
    expect(rowsOf(await open(volume))).toEqual(["a"]);
  },
);

test("a successor continues in place after an idle holder, and on a copy after one in a transaction", async () => {
  const { folder, volume, storage: idle } = await begun();
  expect(rowsOf(idle)).toEqual(["a"]);
  const busy = await open(volume);
  expect(namesIn(folder, /db$/)).toEqual(["hearsay.db"]);
  expect(() => idle.sql.exec("delete from rows")).toThrow(FencedError);
  store(busy, "b");
  busy.sql.exec("delete from rows");
  expect(rowsOf(await open(volume))).toEqual(["a", "b"]);
  expect(namesIn(folder, /db$/)).toEqual(["hearsay.4.db"]);
});

test("a snapshot stays whole when another program asks for a checkpoint, and ends with the hold", async () => {
  const { folder, volume, storage } = await begun();
  const snapshot = storage.openSnapshot();
  store(storage, "b");
  closedAtEnd(new DatabaseSync(join(folder, "hearsay.db"))).exec("pragma wal_checkpoint(passive)");
  const receiver = await open(new MemoryVolume());
  install(receiver, bytesOf(snapshot), baseAt(1));
  expect(rowsOf(receiver)).toEqual(["a"]);
  await open(volume);
  expect(() => snapshot.read(0, 100)).toThrow(FencedError);
});

test("a snapshot lacks the pages that a large transaction has written before its rollback", async () => {
  const { storage } = await begun();
  storage.openSnapshot();
  store(storage, "b");
  storage.sql.exec("pragma cache_size = 10; update rows set text = 'x'; insert into rows values (zeroblob(1e6))");
  storage.rollback();
  const receiver = (await begun()).storage;
  install(receiver, bytesOf(storage.openSnapshot()), baseAt(2));
  expect(rowsOf(receiver)).toEqual(["a", "b"]);
});

test("compaction and deletions return their space to the disk", async () => {
  const { folder, volume, storage } = await begun();
  for (let round = 0; round < 24; round++) {
    store(storage, "x".repeat(1_000_000));
    storage.log.compact(storage.checkpoint());
  }
  expect(namesIn(folder, /raft$/).length).toBeLessThanOrEqual(2);
  expect(statSync(join(folder, "hearsay.reserve")).size).toBeGreaterThan(5_000_000);
  storage.sql.exec("delete from rows");
  store(storage, "b");
  while (storage.tidy());
  storage.log.compact(storage.checkpoint());
  expect(bytesIn(folder)).toBeLessThan(8_000_000);
  storage.close();
  expect(rowsOf(await open(volume))).toEqual(["b"]);
});

test.each<[string, (folder: string, earlier: string, other: string) => void]>([
  ["the database is missing", (folder) => rmSync(join(folder, "hearsay.db"))],
  ["the database is empty", (folder) => truncateSync(join(folder, "hearsay.db"))],
  ["the database is not one", (folder) => writeFileSync(join(folder, "hearsay.db"), "text".repeat(2_000))],
  ["the database is another replica's", (folder, _, other) => copy("hearsay.db", other, folder)],
  ["the database is older than the log's base", (folder, earlier) => copy("hearsay.db", earlier, folder)],
  ["the log is missing", (folder) => rmSync(join(folder, "hearsay.3.raft"))],
  ["the log is empty", (folder) => truncateSync(join(folder, "hearsay.3.raft"))],
  [
    "the log is older than the database",
    (folder, earlier) => {
      rmSync(join(folder, "hearsay.3.raft"));
      copy("hearsay.2.raft", earlier, folder);
    },
  ],
])("opening fails each time if %s", async (_, spoil) => {
  const [{ folder, volume, storage }, other, earlier] = [await begun(), await begun(), tempFolder()];
  other.storage.close();
  storage.close();
  cpSync(folder, earlier, { recursive: true });
  const later = await open(volume);
  store(later, "b");
  later.log.compact(later.checkpoint(true));
  await sync(later);
  later.close();
  spoil(folder, earlier, other.folder);
  for (let attempt = 0; attempt < 2; attempt++) await expect(volume.open()).rejects.toThrow(DamageError);
  volume.setAside("damaged");
  expect(textsOf(await open(volume))).toEqual([]);
});

function copy(name: string, from: string, to: string) {
  cpSync(join(from, name), join(to, name));
}

test("SQLite's report of a corrupt page is damage", async () => {
  const { folder, volume, storage } = await begun();
  storage.close();
  const path = join(folder, "hearsay.db");
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(0xff, bytes.length - 4_096));
  using raw = new DatabaseSync(path);
  expect(await Promise.try(() => raw.exec("select * from rows")).catch(isDamage)).toBe(true);
  expect(await Promise.try(() => raw.exec("select * from nothing")).catch(isDamage)).toBe(false);
  await expect(volume.open()).rejects.toThrow(DamageError);
});

test.skipIf(process.platform === "win32")(
  "a path is refused only if it leaves SQLite no room for all files",
  async () => {
    const folderOf = (bytes: number) => {
      const parent = join(tempFolder(), "a".repeat(200));
      const folder = join(parent, "b".repeat(bytes - parent.length - 1));
      mkdirSync(folder, { recursive: true });
      return folder;
    };
    await expect(new DiskVolume(folderOf(441)).open()).rejects.toThrow("longer than 440 bytes");
    const volume = new DiskVolume(folderOf(440));
    const storage = await open(volume);
    store(storage, "a");
    storage.close();
    expect(textsOf(closedAtEnd(volume.continueAside(volume.setAside("superseded"))))).toEqual(["a"]);
  },
);

test.skipIf(process.platform !== "linux")("a large database is not copied for a lock that ends soon", async () => {
  const { folder, volume, storage } = await begun();
  storage.close();
  const path = join(folder, "hearsay.db");
  // The file is sparse, and SQLite takes its size from its header.
  truncateSync(path, 8 * 2 ** 30);
  const program = `
    const { parentPort, workerData } = require("node:worker_threads");
    const database = new (require("node:sqlite").DatabaseSync)(workerData);
    database.exec("begin immediate");
    parentPort.postMessage("locked");
    setTimeout(() => database.close(), 1_000);`;
  await once(new Worker(program, { eval: true, workerData: path }), "message");
  await open(volume);
  expect(namesIn(folder, /\.db$/)).toEqual(["hearsay.db"]);
});
