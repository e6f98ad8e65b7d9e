/** The disk of `--real` must see the syncs of the replica's thread. */
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { RealDisk, threadWatcherOf } from "../../../tools/checker/real/real-disk.ts";
import { tempFolder } from "../../support/cleanup.ts";

const storage = new URL("../../../src/durable/storage/", import.meta.url);

function newDisk(): RealDisk {
  const disk = new RealDisk(join(tempFolder(), "data"));
  mkdirSync(disk.path);
  return disk;
}

/** Runs code on a new segment of the log, in a watched thread. */
function withSegment(disk: RealDisk, code: string) {
  const program = `${threadWatcherOf(disk.path, 1)}
    const { DiskSegment } = await import("${storage}disk-segment.ts");
    const { createFile } = await import("${storage}disk-io.ts");
    const reserve = { spendOn: (write) => write() };
    const segment = new DiskSegment(createFile(${JSON.stringify(join(disk.path, "hearsay.1.raft"))}), 0, reserve);
    const append = (length) => segment.append(new Uint8Array(length).fill(1));
    ${code}`;
  return once(new Worker(program, { eval: true, execArgv: [] }), "exit");
}

test.each([
  ["blocks", 10],
  ["uses the thread pool", 5_000],
])("a sync that %s covers only the records that were written before it", async (_name, bytes) => {
  const disk = newDisk();
  await withSegment(disk, `append(${bytes}); segment.sync(() => {}); append(3);`);
  expect(disk.files).toEqual(["hearsay.1.raft"]);
  expect([disk.syncedBytes("hearsay.1.raft"), disk.read("hearsay.1.raft").indexOf(0)]).toEqual([bytes, bytes + 3]);
});

test("a write of the log fails on a full disk", async () => {
  const disk = newDisk();
  disk.setFull(true);
  await expect(withSegment(disk, "append(1);")).rejects.toMatchObject({ code: "ENOSPC" });
});

test("the WAL of the database counts as synced up to its last checkpoint", () => {
  const disk = newDisk();
  using database = new DatabaseSync(join(disk.path, "hearsay.db"));
  database.exec("pragma journal_mode = wal; create table rows (value)");
  expect(disk.syncedBytes("hearsay.db-wal")).toBe(32);
  database.exec("pragma wal_checkpoint(passive)");
  expect(disk.syncedBytes("hearsay.db-wal")).toBe(disk.read("hearsay.db-wal").length);
});
