/** The `latest` maps of a data directory, on a real disk. */
import * as fs from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { PeerOptions, StorageEvent } from "../../../../src/index.ts";
import type { MapFolderUser } from "../../../../src/peer/api/maps/map-folder.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { MapFiles } from "../../../../src/peer/storage/data-directory/map-files.ts";
import { filesToMerge } from "../../../../src/peer/storage/data-directory/map-merging.ts";
import { nameOf } from "../../../../src/protocol/core/maps/entry.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { Entry } from "../../../../src/protocol/core/model/message.ts";
import { startPeer } from "../../../../src/runtime/start/start-peer.ts";
import { startTestPeer } from "../../../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";

let dataDir: string;
let folder: string;

beforeEach(() => {
  dataDir = tempFolder();
  folder = join(dataDir, "hearsay.maps");
});
afterEach(() => {
  vi.restoreAllMocks();
});

async function start(options: PeerOptions = {}) {
  const { peer, join: enter, crash } = await startPeer({ dataDir, ...options });
  closedAtEnd(peer);
  const events: StorageEvent[] = [];
  peer.on("storage", (event) => events.push(event));
  await enter();
  const map = peer.latest("settings");
  const save = (key: string, value = "1") => {
    map.set(key, value);
    return map.flush();
  };
  return { peer, map, events, save, crash };
}

/** What a new process finds in a map, without waiting for `ready`. */
async function stored(name = "settings"): Promise<Record<string, string>> {
  const { peer } = await start({ observer: true });
  const values = peer.latest(name).entries();
  await peer.close();
  return Object.fromEntries(values.map((value) => [value.key, value.text()]));
}

const files = (): string[] => fs.readdirSync(folder).filter((name) => name.endsWith(".maps"));

async function fileMethods() {
  const handle = await open(import.meta.filename);
  await handle.close();
  return Object.getPrototypeOf(handle) as typeof handle;
}

async function fillDisk() {
  const full = Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
  return vi.spyOn(await fileMethods(), "write").mockRejectedValue(full);
}

test("a flushed write and a flushed deletion survive a crash, and win over a default", async () => {
  const first = await start();
  await first.save("checkout", "off");
  await first.save("banner");
  first.map.delete("banner");
  await first.map.flush();
  first.crash();
  const second = await start();
  for (const key of ["checkout", "banner", "theme"]) second.map.setDefault(key, "default");
  expect(second.map.get("checkout")?.text()).toBe("off");
  await second.peer.close();
  expect(await stored()).toEqual({ checkout: "off", theme: "default" });
  expect([first.events, second.events]).toEqual([[], []]);
});

test("maps with any names stay apart, and outlast many runs that never open them", async () => {
  const names = ["a", "A", "../a", "a/b", "con", ".", "é", "e\u0301", "x".repeat(255)];
  const { peer } = await start();
  for (const name of names) peer.latest(name).set("name", name);
  await peer.close();
  for (let run = 0; run < 20; run++) {
    const { save, crash } = await start();
    await save("run", `${run}`);
    crash();
  }
  expect(files().length).toBeLessThan(8);
  const reader = await start();
  expect(names.map((name) => reader.peer.latest(name).get("name")?.text())).toEqual(names);
  expect(reader.map.get("run")?.text()).toBe("19");
});

test("presence is not stored, and a process that only reads writes nothing", async () => {
  const first = await start();
  first.peer.presence("room").track("ann");
  await first.peer.presence("room").flush();
  await first.peer.close();
  expect(fs.existsSync(folder)).toBe(false);
  const second = await start();
  await second.save("tea");
  await second.peer.close();
  const before = files();
  await (await start()).peer.close();
  expect([await stored(), files()]).toEqual([{ tea: "1" }, before]);
  expect(fs.readFileSync(join(folder, ".gitignore"), "utf8")).toBe("*\n");
});

test("a write of a peer without a disk is stored before it is confirmed, also in a map that is not open", async () => {
  const network = { secret: createSecret(), listen: { host: "127.0.0.1" } };
  const app = await start(network);
  const script = await startTestPeer({ ...network, peers: [app.peer.address], observer: true });
  for (const value of ["1", "2", "3"]) {
    script.latest("other").set("tea", value);
    await script.latest("other").flush();
  }
  app.crash();
  expect(await stored("other")).toEqual({ tea: "3" });
});

test("a map with a file is in the directory too, and the newest of both wins", async () => {
  const file = join(tempFolder(), "settings");
  const diskless = await startTestPeer({ listen: { host: "127.0.0.1" } });
  for (const key of ["old", "both"]) diskless.latest("settings", { file }).set(key, "file");
  await diskless.close();
  const first = await start();
  await first.save("both", "directory");
  await first.peer.latest("settings", { file }).ready();
  await first.peer.close();
  const reader = (await startTestPeer({ listen: { host: "127.0.0.1" } })).latest("settings", { file });
  await reader.ready();
  expect([await stored(), reader.get("both")?.text()]).toEqual([{ old: "file", both: "directory" }, "directory"]);
});

test("a damaged file is reported, and set aside unless an observer finds it", async () => {
  const first = await start();
  await first.save("tea");
  const path = join(folder, files()[0]!);
  await first.save("milk");
  await first.peer.close();
  fs.truncateSync(path, 100);
  const observer = await start({ observer: true });
  await observer.peer.close();
  expect([observer.events, fs.existsSync(path)]).toMatchObject([[{ code: "file-damaged" }], true]);
  const second = await start();
  await second.peer.close();
  expect(second.events).toMatchObject([{ code: "file-damaged" }]);
  expect([fs.statSync(`${path}.damaged`).size, await stored()]).toEqual([100, { milk: "1" }]);
});

test("ready rejects while a file has a later format, which stays as it is", async () => {
  const first = await start();
  await first.save("tea");
  await first.peer.close();
  const path = join(folder, files()[0]!);
  const bytes = fs.readFileSync(path);
  const later = Buffer.from(bytes).fill(3, 9, 10);
  fs.writeFileSync(path, later);
  const { map, events } = await start();
  await expect(map.ready()).rejects.toMatchObject({ code: "storage", message: expect.stringContaining("format 3") });
  expect(fs.readFileSync(path)).toEqual(later);
  fs.writeFileSync(path, bytes);
  await map.ready();
  expect(map.get("tea")?.text()).toBe("1");
  await expect.poll(() => events.map(({ code }) => code)).toEqual(["file-unusable", "file-recovered"]);
});

test("flush rejects while the disk is full, and the write is saved when there is space", async () => {
  const { map, save, crash } = await start();
  const full = await fillDisk();
  await expect(save("tea")).rejects.toMatchObject({ code: "storage", message: expect.stringContaining("full") });
  await expect(map.flush()).rejects.toMatchObject({ code: "storage" });
  full.mockRestore();
  await map.flush();
  crash();
  expect(await stored()).toEqual({ tea: "1" });
});

test("close reports the writes that a full disk has refused", async () => {
  const { peer, map, save, events } = await start();
  await save("saved");
  await fillDisk();
  map.set("tea", "1");
  await peer.close();
  expect(events.at(-1)).toMatchObject({ code: "writes-lost", lost: { map: "settings", keys: ["tea"] } });
});

test.each(["directory", "folder", "files"])("the maps are written again after a deletion of their %s", async (what) => {
  const { save, crash } = await start();
  await save("tea");
  const paths = what === "files" ? files().map((name) => join(folder, name)) : [what === "folder" ? folder : dataDir];
  for (const path of paths) fs.rmSync(path, { recursive: true });
  await expect.poll(() => (fs.existsSync(folder) ? files().length : 0), { timeout: 30_000 }).toBe(1);
  crash();
  expect(await stored()).toEqual({ tea: "1" });
});

/** A process that only has the files and a copy of the entries. */
function user() {
  const entries = new Map<string, Entry>();
  const keep = (entry: Entry): void => {
    if (entry.time > (entries.get(nameOf(entry))?.time ?? 0)) entries.set(nameOf(entry), entry);
  };
  const onLoss = vi.fn();
  const hooks: MapFolderUser = {
    isObserver: false,
    restore: (restored) => restored.forEach(keep),
    current: (entry) => entries.get(nameOf(entry)),
    onLoss,
    report: (_code, message) => expect.fail(message),
  };
  const maps = closedAtEnd(new MapFiles(dataDir, hooks));
  const write = (key: string, time: number, value: Uint8Array | undefined): Promise<void> => {
    const entry: Entry = { kind: "latest", map: "m", key, origin: "a".repeat(32) as PeerId, epoch: 1, time, value };
    keep(entry);
    return maps.write([entry]);
  };
  return { maps, entries, write, onLoss };
}

async function read(): Promise<Map<string, Entry>> {
  const { maps, entries } = user();
  await maps.read();
  return new Map([...entries.values()].map((entry) => [entry.key, entry]));
}

test("a reader misses no write while several processes write and merge", async () => {
  const written = [0, 0, 0];
  const writing = written.map(async (_time, index) => {
    const { maps, write } = user();
    await write(`first ${index}`, 1, undefined);
    for (let time = 1; time <= 60; time++) {
      if (time % 3 === 0) await maps.read();
      await write(`${index}`, time, new Uint8Array(1));
      written[index] = time;
    }
  });
  while (written.some((time) => time < 60)) {
    const before = [...written];
    const entries = await read();
    for (const [index, time] of before.entries()) {
      expect(entries.get(`${index}`)?.time ?? 0).toBeGreaterThanOrEqual(time);
      if (time > 0) expect(entries.has(`first ${index}`)).toBe(true);
    }
  }
  await Promise.all(writing);
});

test("a process notices a deletion although another one has written since", async () => {
  const [first, second] = [user(), user()];
  await first.write("tea", 1, undefined);
  fs.rmSync(folder, { recursive: true });
  await second.write("milk", 1, undefined);
  await first.maps.read();
  expect(first.onLoss).toHaveBeenCalledOnce();
});

test("an expired tombstone leaves the disk only after the value that it has deleted", async () => {
  await user().write("tea", 1, new Uint8Array(1));
  await user().write("tea", 2, undefined);
  let time = 0;
  const merge = async (): Promise<void> => {
    do {
      const { maps, entries, write } = user();
      await maps.read();
      entries.delete("\0m\0tea");
      await write("other", ++time, new Uint8Array(1));
    } while (files().length > 1);
  };
  await merge();
  expect((await read()).get("tea")).toMatchObject({ time: 2, value: undefined });
  await merge();
  expect([...(await read()).keys()]).toEqual(["other"]);
});

test("the temporary file of a killed process is removed, and that of a running one stays", async () => {
  await user().write("tea", 1, undefined);
  const [old, recent] = ["0", "1"].map((digit) => join(folder, `${digit.repeat(24)}.maps.dd0123456789`));
  for (const path of [old!, recent!]) fs.writeFileSync(path, "");
  fs.utimesSync(old!, 0, 0);
  await user().write("tea", 2, undefined);
  expect([fs.existsSync(old!), fs.existsSync(recent!)]).toEqual([false, true]);
});

test("a large file is rewritten only when the others have reached its size", () => {
  const merged = (...sizes: number[]) => filesToMerge(new Map(sizes.map((size, index) => [`${index}`, size])));
  expect(merged(1e8, 1, 1, 1, 1, 1, 1, 1)).toEqual([]);
  expect(merged(1e8, 1, 1, 1, 1, 1, 1, 1, 1)).toEqual([..."12345678"]);
  expect(merged(1e8, 4e7, 6e7)).toEqual([..."120"]);
});
