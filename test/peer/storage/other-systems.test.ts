/** Models of what Windows, macOS and permission models do differently. `.ci/platforms` runs the real Node.js for Windows. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { type ProcessEntry, writeEntry } from "../../../src/peer/storage/data-directory/entries.ts";
import { startHeartbeat } from "../../../src/peer/storage/data-directory/heartbeat.ts";
import { createOnce } from "../../../src/peer/storage/data-directory/layout.ts";
import { ProcessList } from "../../../src/peer/storage/data-directory/processes.ts";
import { removeFile } from "../../../src/peer/storage/remove-file.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";

/** The error of each connection. Without one, it never completes. */
const system = vi.hoisted(() => ({ code: undefined as string | undefined }));

vi.mock("node:net", async (original) => {
  const net = await original<typeof import("node:net")>();
  const connect = () =>
    system.code === undefined ? new net.Socket() : new net.Socket().destroy(Object.assign(new Error(), system));
  return { ...net, connect };
});

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  return { ...fs, rmSync: (path: string, options: object) => path.includes("é") || fs.rmSync(path, options) };
});

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function listWith(pid: number): ProcessList {
  const list = new ProcessList(tempFolder());
  mkdirSync(list.folder);
  startHeartbeat(list.folder, "other");
  const entry = { name: "other", id: "a".repeat(32), address: "127.0.0.1:1", credentials: [], pid };
  writeEntry(list.folder, entry as unknown as ProcessEntry);
  return list;
}

test.each([
  ["darwin", "in use", 1, process.ppid],
  ["darwin", "unused", 0, 2 ** 30],
  ["linux", "in use", 0, process.ppid],
] as const)("on %s, a refusal from a process ID that is %s leaves %i running", async (platform, _use, count, pid) => {
  const list = listWith(pid);
  vi.spyOn(process, "platform", "get").mockReturnValue(platform);
  system.code = "ECONNREFUSED";
  expect([(await list.running()).length, list.names().length]).toEqual([count, count]);
});

test("a busy pipe counts as running within two seconds, and its timeouts are not mistaken for answers", async () => {
  const list = listWith(process.ppid);
  vi.useFakeTimers();
  system.code = undefined;
  const running = list.running();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await running).toHaveLength(1);
  system.code = "ETIMEDOUT";
  const onClose = vi.fn();
  list.connect("other", { onClose });
  await vi.advanceTimersByTimeAsync(5_000);
  system.code = "ENOENT";
  await vi.advanceTimersByTimeAsync(5_000);
  expect(onClose.mock.calls).toEqual([[true]]);
});

test("a file is removed where rmSync ignores paths that are not ASCII", () => {
  const folder = join(tempFolder(), "café");
  mkdirSync(folder);
  writeFileSync(join(folder, "token"), "");
  removeFile(join(folder, "token"));
  expect(readdirSync(folder)).toEqual([]);
});

test("a runtime that forbids fsync is named as the cause, and no file is written without it", async () => {
  const handle = closedAtEnd(await open("package.json"));
  vi.spyOn(Object.getPrototypeOf(handle), "sync").mockRejectedValue({ code: "ERR_ACCESS_DENIED" });
  const folder = tempFolder();
  await expect(createOnce(join(folder, "file"), "")).rejects.toThrow("permission model forbids fsync");
  expect(readdirSync(folder)).toEqual([]);
});
