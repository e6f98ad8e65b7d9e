/** Uses all parts of the storage in a worker thread, and prints what it has found. */
import { readFileSync, writeFileSync } from "node:fs";
import process from "node:process";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { DiskVolume } from "../../../src/durable/storage/disk-volume.ts";
import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import type { Snapshot, Storage } from "../../../src/durable/storage/types.ts";
import { faultOf, write } from "./writer.ts";

function install(snapshot: Snapshot, storage: Storage): void {
  const draft = storage.draftSnapshot();
  draft.append(snapshot.read(0, snapshot.bytes));
  snapshot.close();
  draft.install({ index: snapshot.appliedIndex, term: 1, members: { voters: [], learners: [] } });
}

async function run(folder: string): Promise<object> {
  const volume = new DiskVolume(folder);
  const old = await volume.open();
  await write(old, 30, () => {});
  old.sql.exec("delete from rows");
  const disk = await volume.open();
  const fenced = await write(old, 1, () => {}).catch(({ name }) => name);
  old.close();

  const memory = await new MemoryVolume().open();
  const snapshot = disk.openSnapshot();
  await write(disk, 5, () => {});
  install(snapshot, memory);
  await write(memory, 10, () => {});
  install(memory.openSnapshot(), disk);
  const [fault, lastIndex, hasSpace] = [faultOf(disk, 40) ?? "none", disk.log.lastIndex, disk.space().freeBytes > 0];
  disk.close();

  const aside = volume.openAside(volume.setAside("damaged"));
  const { rows } = aside.prepare("select count(*) as rows from rows").get()!;
  aside[Symbol.dispose]();
  (await volume.open()).close();
  writeFileSync(`${folder}/hearsay.db`, readFileSync(`${folder}/hearsay.db`).fill(7, 100));
  return { fenced, fault, lastIndex, hasSpace, rows, damaged: await volume.open().catch(({ name }) => name) };
}

if (isMainThread) {
  const worker = new Worker(new URL(import.meta.url), { workerData: process.argv[2] });
  worker.on("message", (result) => {
    console.log(JSON.stringify(result));
    void worker.terminate();
  });
} else parentPort!.postMessage(await run(workerData));
