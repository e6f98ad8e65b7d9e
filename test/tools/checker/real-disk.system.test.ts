/** The disk of `--real` must see the queue's commits, whichever system call makes them durable. */
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { DiskFile } from "../../../src/durable/queue/file/disk-file.ts";
import { RealDisk, watchSyncs } from "../../../tools/checker/real/real-disk.ts";

test("a commit counts as synced and fails on a full disk, and a plain write is not synced", async () => {
  const folder = await mkdtemp(join(tmpdir(), "hearsay-disk-"));
  const [directory, name] = [join(folder, "data"), "jobs.queue"];
  const path = join(directory, name);
  const [file, disk] = [new DiskFile(path, () => true), new RealDisk(directory)];
  await file.open();
  await file.replace(Readable.from([new Uint8Array(10)]));
  const plain = await open(path, "a");
  const { write, sync, datasync } = plain;
  onTestFinished(async () => {
    Object.assign(Object.getPrototypeOf(plain), { write, sync, datasync });
    await Promise.all([plain.close(), file.close()]);
    await rm(folder, { recursive: true });
  });
  let isFull = false;
  await watchSyncs(directory, 0, () => isFull);

  await file.append(new Uint8Array(5));
  await plain.write(new Uint8Array(3));
  expect([disk.syncedBytes(name), disk.read(name).length]).toEqual([15, 18]);
  await plain.truncate(15);
  isFull = true;
  await expect(file.append(new Uint8Array(5))).rejects.toMatchObject({ code: "ENOSPC" });
});
