/** What the sockets of a data directory leave behind when they are closed at a bad moment, or a clean-up fails. */
import { existsSync, mkdirSync, readdirSync, unlinkSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { DiskDirectory } from "../../../src/peer/storage/data-directory/directory.ts";
import type { ProcessEntry } from "../../../src/peer/storage/data-directory/entries.ts";
import { ProcessList } from "../../../src/peer/storage/data-directory/processes.ts";
import { connectTo, ProcessSocket } from "../../../src/peer/storage/data-directory/sockets.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";

/** `links`: the symbolic links that shorten the paths of sockets, as on a system without /proc. */
const system = vi.hoisted(() => ({ links: [] as string[], keepsLinks: false, deniesConnect: false }));

vi.mock("node:fs", async (original) => {
  const fs = await original<typeof import("node:fs")>();
  return {
    ...fs,
    existsSync: (path: string) => !path.startsWith("/proc/") && fs.existsSync(path),
    symlinkSync(target: string, link: string) {
      system.links.push(link);
      fs.symlinkSync(target, link);
    },
    unlinkSync(path: string) {
      if (system.keepsLinks && system.links.includes(path)) throw new Error("the file system is read-only");
      fs.unlinkSync(path);
    },
  };
});

vi.mock("node:net", async (original) => {
  const net = await original<typeof import("node:net")>();
  function connect(path: string) {
    if (system.deniesConnect) throw new Error("not allowed");
    return net.connect(path);
  }
  return { ...net, connect };
});

afterEach(() => {
  for (const link of system.links.splice(0)) if (existsSync(link)) unlinkSync(link);
  system.keepsLinks = system.deniesConnect = false;
});

function longFolder(): string {
  const folder = join(tempFolder(), "x".repeat(100));
  mkdirSync(folder);
  return folder;
}

const endOf = (folder: string, name: string) => new Promise((onClose) => connectTo(folder, name, { onClose }));
const hasSockets = process.platform !== "win32";

test.runIf(hasSockets)("an undeletable link to a socket fails neither listening nor connecting", async () => {
  const folder = longFolder();
  system.keepsLinks = true;
  await closedAtEnd(new ProcessSocket({ isHolder: () => false, onAsk() {} })).listen(folder, "self");
  expect([await endOf(folder, "self"), await endOf(folder, "other")]).toEqual(["closed", "missing"]);
  expect(system.links.filter(existsSync)).toHaveLength(3);
});

test.runIf(hasSockets)("a connection that fails at once leaves no link to the socket", async () => {
  system.deniesConnect = true;
  expect(await endOf(longFolder(), "other")).toBe("closed");
  expect(system.links.map(existsSync)).toEqual([false]);
});

test("a directory that is closed while it is being restored leaves no socket and no entry", async () => {
  const path = join(tempFolder(), "data");
  const directory = new DiskDirectory(new ProcessList(path), "self", {
    network: "test",
    secret: undefined,
    entry: () => ({ name: "self" }) as ProcessEntry,
    knows: () => false,
    isLinkedTo: () => false,
    isDialedDirectly: true,
    hasUnmetElders: () => false,
    meet() {},
    connect() {},
    report() {},
  });
  const restoring = closedAtEnd(directory).restore();
  directory.close();
  await restoring;
  expect([directory.restores, readdirSync(join(path, "processes"))]).toEqual([1, []]);
});
