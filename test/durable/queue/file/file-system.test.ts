/** What shows only after a power loss, or on a system without /proc. */
import { mkdtempSync, readdirSync, realpathSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { DiskFile } from "../../../../src/durable/queue/file/disk-file.ts";

/** The entries that each directory had when it was last synced. */
const synced = vi.hoisted(() => new Map<string, string[]>());

vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  const open: typeof fs.open = async (path, ...rest) => {
    const handle = await fs.open(path, ...rest);
    if ((await handle.stat()).isDirectory()) handle.sync = async () => void synced.set(String(path), readdirSync(path));
    return handle;
  };
  return { ...fs, open };
});

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  const readFileSync = (path: string, encoding: BufferEncoding): string => {
    if (path.startsWith("/proc/")) throw new Error("there is no /proc");
    return fs.readFileSync(path, encoding);
  };
  return { ...fs, readFileSync };
});

function temporaryDisk(...names: string[]): { folder: string; disk: DiskFile } {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "hearsay-queue-")));
  const disk = new DiskFile(join(folder, ...names), () => true);
  onTestFinished(() => disk.close().finally(() => rmSync(folder, { recursive: true })));
  return { folder, disk };
}

async function* chunks(): AsyncIterable<Uint8Array> {
  yield Buffer.from("a");
}

test("a new file and each new directory are synced into their parents", async () => {
  const { folder, disk } = temporaryDisk("a", "b", "mail");
  await disk.open();
  await disk.replace(chunks());
  expect(synced.get(folder)).toEqual(["a"]);
  expect(synced.get(join(folder, "a"))).toEqual(["b"]);
  expect(synced.get(join(folder, "a", "b"))).toContain("mail");
});

test.each([
  ["is no longer renewed is taken over", 60_000, "opened"],
  ["is renewed is respected", 0, "already uses it"],
])("without start times, a lock of a running pid that %s", async (_, ageMs, outcome) => {
  const { disk } = temporaryDisk("mail");
  const now = Date.now();
  vi.spyOn(Date, "now").mockReturnValue(now);
  vi.spyOn(process, "platform", "get").mockReturnValue("darwin");
  onTestFinished(() => void vi.restoreAllMocks());
  const lock = `${disk.path}.lock`;
  writeFileSync(lock, JSON.stringify({ pid: process.ppid, host: hostname(), start: "", lockedAt: now }));
  utimesSync(lock, new Date(now - ageMs), new Date(now - ageMs));
  expect(await disk.open().then(() => "opened", String)).toContain(outcome);
});
