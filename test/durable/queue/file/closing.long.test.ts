/** Closing a queue's file on a disk that fails. No descriptor may stay open, and none may be closed twice. */
import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { DiskFile } from "../../../../src/durable/queue/file/disk-file.ts";
import { Journal } from "../../../../src/durable/queue/file/journal.ts";
import { FileLock } from "../../../../src/durable/queue/file/lock.ts";
import { Store } from "../../../../src/durable/queue/model/store.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { hooksOf, queueWorld } from "../support/world.ts";

type Call = "unlinkSync" | "statSync" | "fstatSync" | "closeSync";

const disk = vi.hoisted(() => ({
  open: new Set<number>(),
  closedTwice: [] as number[],
  /** The next call of this function fails. */
  failing: undefined as string | undefined,
  isUnreadable: false,
}));

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  function mayFail(call: Call): void {
    if (disk.failing !== call) return;
    disk.failing = undefined;
    throw Object.assign(new Error(`${call} has failed`), { code: "EIO" });
  }
  const failing =
    (call: Call) =>
    (...args: unknown[]) => {
      mayFail(call);
      return Reflect.apply(fs[call], fs, args);
    };
  return {
    ...fs,
    unlinkSync: failing("unlinkSync"),
    statSync: failing("statSync"),
    fstatSync: failing("fstatSync"),
    openSync(...args: Parameters<typeof fs.openSync>) {
      const descriptor = fs.openSync(...args);
      disk.open.add(descriptor);
      return descriptor;
    },
    // As in the system call, the descriptor is closed even if that reports an error.
    closeSync(descriptor: number) {
      if (disk.open.delete(descriptor)) fs.closeSync(descriptor);
      else disk.closedTwice.push(descriptor);
      mayFail("closeSync");
    },
    // A renewal that is under way would put off the closing of the lock's descriptor.
    futimes: (_descriptor: number, _accessed: Date, _modified: Date, done: () => void) => done(),
  };
});

vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  const open: typeof fs.open = async (...args) => {
    if (disk.isUnreadable) throw Object.assign(new Error("it can't be read"), { code: "EIO" });
    const handle = await fs.open(...args);
    const { fd, close } = handle;
    disk.open.add(fd);
    handle.close = () => {
      disk.open.delete(fd);
      return close.call(handle);
    };
    return handle;
  };
  return { ...fs, open };
});

afterEach(
  () => void Object.assign(disk, { open: new Set(), closedTwice: [], failing: undefined, isUnreadable: false }),
);

const newPath = () => join(realpathSync(tempFolder()), "mail");

async function* chunks(): AsyncIterable<Uint8Array> {
  yield Buffer.from("a");
}

test.each<[string, Call, boolean, boolean]>([
  ["deleting the lock", "unlinkSync", false, true],
  ["checking the lock", "statSync", false, true],
  ["closing the lock", "closeSync", false, true],
  ["deleting the file", "unlinkSync", true, false],
  ["checking the lock before deleting the file", "statSync", true, false],
  ["closing the file before deleting it", "closeSync", true, false],
])("if %s fails, close reports that and closes each descriptor once", async (_, call, deletes, leavesLock) => {
  const file = new DiskFile(newPath(), () => true);
  await file.open();
  await file.replace(chunks());
  file.write(Buffer.from("b"));
  expect(disk.open.size).toBe(3);
  if (deletes) file.deleteOnClose();
  disk.failing = call;
  await expect(file.close()).rejects.toThrow(`${call} has failed`);
  expect([[...disk.open], existsSync(`${file.path}.lock`)]).toEqual([[], leavesLock]);
  await file.close();
  expect(disk.closedTwice).toEqual([]);
  expect(Buffer.from(await file.open()).toString()).toBe("ab");
  await file.close();
});

test("if a file can't be read and its lock can't be closed, open reports the read", async () => {
  const file = new DiskFile(newPath(), () => true);
  Object.assign(disk, { isUnreadable: true, failing: "closeSync" });
  await expect(file.open()).rejects.toThrow("it can't be read");
  expect([disk.failing, [...disk.open], disk.closedTwice]).toEqual([undefined, [], []]);
});

test("two overlapping calls of close delete the file, and close each descriptor once", async () => {
  const file = new DiskFile(newPath(), () => true);
  await file.open();
  await file.replace(chunks());
  file.deleteOnClose();
  await Promise.all([file.close(), file.close()]);
  expect([existsSync(file.path), [...disk.open], disk.closedTwice]).toEqual([false, [], []]);
});

test("releasing a lock again touches neither the descriptor nor the file of the next lock", () => {
  const path = newPath();
  const first = new FileLock(path);
  first.release();
  const second = new FileLock(path);
  first.release();
  expect([second.isHeld, disk.open.size, disk.closedTwice]).toEqual([true, 1, []]);
  second.release();
});

test("a journal closes its file even if the disk can't tell whether that was deleted", async () => {
  const file = new DiskFile(newPath(), () => true);
  const { schedule } = hooksOf((await queueWorld()).network.peers[0]!);
  const owner = { name: "mail", network: "test", adoptFrom: undefined, jobMaxBytes: 1_000, store: new Store() };
  const journal = new Journal(file, { ...owner, schedule, progressed() {}, report() {}, absorb() {} });
  await journal.open();
  disk.failing = "statSync";
  await journal.close();
  expect([disk.failing, [...disk.open], existsSync(`${file.path}.lock`)]).toEqual([undefined, [], false]);
});
