/** The step from format 1 of a data directory to format 2. */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { writeEntry } from "../../../../src/peer/storage/data-directory/entries.ts";
import { fence, hasStored, markStored } from "../../../../src/peer/storage/data-directory/fence.ts";
import { gitIgnore } from "../../../../src/peer/storage/data-directory/git-ignore.ts";
import { layoutOf, networkOfDirectory, prepareDirectory } from "../../../../src/peer/storage/data-directory/layout.ts";
import { isLockAt, lockFileOf, passLock, readLock } from "../../../../src/peer/storage/data-directory/lock.ts";
import { tempFolder } from "../../../support/cleanup.ts";

const holder = `${"a".repeat(32)}-1`;
let directory: string;
const manifest = () => JSON.parse(readFileSync(layoutOf(directory).manifest, "utf8"));
const prepare = () => prepareDirectory(directory, "shop", (message) => expect.fail(message));

function list(format: number | undefined) {
  const entry = { name: holder, id: "a".repeat(32), address: "127.0.0.1:6000", pid: 42, credentials: [], format };
  writeEntry(layoutOf(directory).processes, entry);
}

beforeEach(async () => {
  directory = tempFolder();
  await prepare();
  passLock(directory, readLock(directory), holder);
});

test("a fence raises the format and blocks the old lock, and the holder keeps the lock", async () => {
  const lock = readLock(directory);
  const lockFile = lockFileOf(directory, lock);
  list(2);
  fence(directory);
  expect(manifest()).toEqual({ format: 2, network: "shop" });
  expect(statSync(join(directory, "holder")).isFile()).toBe(true);
  expect([readLock(directory), isLockAt(lockFile), await networkOfDirectory(directory)]).toEqual([lock, true, "shop"]);
  expect(passLock(directory, lock, undefined)).toBe(true);
  expect([readLock(directory).holder, isLockAt(lockFile)]).toEqual([undefined, false]);
});

test("a directory that lists an older process is not fenced", () => {
  list(undefined);
  expect(() => fence(directory)).toThrow("process 42 of an earlier release uses it");
  expect(manifest().format).toBe(1);
  expect(readdirSync(join(directory, "holder"))).toHaveLength(1);
});

test("a fence that a crash has interrupted is completed, even if an older process has made a new lock", () => {
  const lock = readLock(directory);
  writeFileSync(layoutOf(directory).manifest, JSON.stringify({ format: 2, network: "shop" }));
  renameSync(join(directory, "holder"), join(directory, "hearsay.lock"));
  mkdirSync(join(directory, "holder"));
  writeFileSync(join(directory, "holder", "0123456789abcdef.free"), "");
  fence(directory);
  expect(readdirSync(directory).filter((name) => name.startsWith("holder"))).toEqual(["holder"]);
  expect([statSync(join(directory, "holder")).isFile(), readLock(directory)]).toEqual([true, lock]);
});

test("a manifest or a lock that was deleted comes back in format 2", async () => {
  fence(directory);
  rmSync(layoutOf(directory).manifest);
  await prepare();
  rmSync(layoutOf(directory).lock, { recursive: true });
  expect([manifest().format, readLock(directory).holder]).toEqual([2, undefined]);
});

test("a fenced directory has stored nothing until that is recorded", () => {
  fence(directory);
  expect(hasStored(directory)).toBe(false);
  markStored(directory);
  expect(hasStored(directory)).toBe(true);
});

test("the .gitignore of release 2.0 gains every new pattern once", async () => {
  const path = join(directory, ".gitignore");
  writeFileSync(path, readFileSync("test/released/2.0/data/.gitignore"));
  await prepare();
  await prepare();
  const lines = readFileSync(path, "utf8").split("\n");
  expect(lines.filter((line) => line !== "/holder/").sort()).toEqual(gitIgnore.split("\n").sort());
});

test("the fence of a new directory without a network leaves its manifest alone, so that no watcher restarts the application", async () => {
  directory = tempFolder();
  await prepareDirectory(directory, "shop", (message) => expect.fail(message), true);
  const { ino } = statSync(layoutOf(directory).manifest);
  passLock(directory, readLock(directory), holder);
  fence(directory);
  expect([statSync(layoutOf(directory).manifest).ino, manifest().format]).toEqual([ino, 2]);
  expect(statSync(join(directory, "holder")).isFile()).toBe(true);
});
