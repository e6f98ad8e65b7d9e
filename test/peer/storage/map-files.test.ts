/** What happens to the file of a map in trouble. */
import * as fs from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { StorageEvent } from "../../../src/peer/api/maps/shared-maps.ts";
import { readSnapshot } from "../../../src/peer/storage/snapshot-format.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";

let folder: string;
let file: string;

beforeEach(() => {
  folder = tempFolder();
  file = join(folder, "map");
});
afterEach(async () => {
  vi.restoreAllMocks();
});

async function start(path = file, name = "settings") {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  const told: StorageEvent[] = [];
  peer.on("storage", (event) => told.push(event));
  const map = peer.latest(name, { file: path });
  const save = (key: string, value = "1") => {
    map.set(key, value);
    return map.flush();
  };
  return { peer, map, told, save };
}

/** Runs a process that sets a key, and closes without waiting for anything. */
async function visit(key: string, path = file, name = "settings"): Promise<StorageEvent[]> {
  const { peer, map, told } = await start(path, name);
  map.set(key, "1");
  await peer.close();
  return told;
}

async function keysIn(bytes = fs.readFileSync(file)): Promise<string[] | string> {
  const reading = await readSnapshot(bytes, "settings");
  return reading.type === "entries" ? Array.from(reading.entries, ({ key }) => key).sort() : reading.type;
}

/** The methods of all open files. */
async function fileMethods() {
  const handle = await open(folder);
  await handle.close();
  return Object.getPrototypeOf(handle) as typeof handle;
}

test("close saves a write made before ready, together with the saved values", async () => {
  expect([await visit("first"), await visit("second"), await keysIn()]).toEqual([[], [], ["first", "second"]]);
});

test("a save is appended, and a crash at any byte of it leaves the earlier state", async () => {
  const { peer, save } = await start();
  await save("first");
  const [before, { ino }] = [fs.readFileSync(file), fs.statSync(file)];
  await save("second");
  expect([fs.statSync(file).ino, await keysIn()]).toEqual([ino, ["first", "second"]]);
  await peer.close();
  const torn = Buffer.concat([before, fs.readFileSync(file).subarray(before.length)]);
  for (let end = before.length; end <= torn.length; end++)
    expect(await keysIn(torn.subarray(0, end))).toEqual(["first"]);
  fs.writeFileSync(file, torn.subarray(0, -3));
  expect([await visit("third"), await keysIn()]).toEqual([[], ["first", "third"]]);
});

test("a file with a flipped bit or a truncated end is rejected", async () => {
  const { save } = await start();
  await save("first");
  await save("second");
  const bytes = fs.readFileSync(file);
  for (let at = 0; at < bytes.length; at++) {
    expect(await keysIn(bytes.subarray(0, at)), `${at} bytes`).toBe("damaged");
    for (let bit = 0; bit < 8; bit++) {
      const flipped = Buffer.from(bytes);
      flipped[at]! ^= 1 << bit;
      expect(await keysIn(flipped), `byte ${at}, bit ${bit}`).toMatch(/damaged|foreign/);
    }
  }
});

test("the header has the format and the time of the save", async () => {
  const startedAt = Date.now();
  await visit("first");
  const bytes = fs.readFileSync(file);
  expect(bytes[9]).toBe(2);
  expect(bytes.readUIntBE(10, 6)).toBeGreaterThanOrEqual(startedAt);
});

test.each([
  ["has format 3", "settings", 3],
  ['holds the map "other"', "other", 2],
])("a file that %s is kept, flush rejects, and close reports the loss", async (why, name, format) => {
  await visit("theirs", file, name);
  const bytes = fs.readFileSync(file).fill(format, 9, 10);
  fs.writeFileSync(file, bytes);
  const { peer, map, told, save } = await start();
  await map.ready();
  await expect(save("ours")).rejects.toMatchObject({ code: "storage", message: expect.stringContaining(why) });
  await peer.close();
  await expect.poll(() => told.map(({ lost }) => lost)).toEqual([undefined, { map: "settings", keys: ["ours"] }]);
  expect(told.map(({ code }) => code)).toEqual(["file-unusable", "writes-lost"]);
  expect([fs.readFileSync(file), fs.readdirSync(folder)]).toEqual([bytes, ["map"]]);
});

test("an unreadable file is kept, and merged once it can be read", async () => {
  await visit("saved");
  const { size } = fs.statSync(file);
  // Permissions do not stop root. But Node.js reads no file above 2 GiB, and a sparse one takes no disk space.
  fs.truncateSync(file, 2 ** 31);
  const { map, save } = await start();
  await expect(save("new")).rejects.toThrow(/^cannot read/);
  expect(fs.statSync(file).size).toBe(2 ** 31);
  fs.truncateSync(file, size);
  await map.flush();
  expect(await keysIn()).toEqual(["new", "saved"]);
});

test("on a full disk the file keeps its state, and the next flush saves the rest", async () => {
  const { map, save } = await start();
  await save("first");
  const full = Object.assign(new Error("no space left"), { code: "ENOSPC" });
  const write = vi.spyOn(await fileMethods(), "write").mockRejectedValue(full);
  await expect(save("second")).rejects.toMatchObject({ code: "storage" });
  expect(await keysIn()).toEqual(["first"]);
  write.mockRestore();
  await map.flush();
  expect(await keysIn()).toEqual(["first", "second"]);
});

test("a new file is synced, and then its folder", async () => {
  const synced: string[] = [];
  vi.spyOn(await fileMethods(), "sync").mockImplementation(async function (this: { fd: number }) {
    synced.push(fs.fstatSync(this.fd).isDirectory() ? "folder" : "file");
  });
  await visit("first");
  expect(synced).toEqual(["file", "folder"]);
});

test("a symbolic link is preserved, and a second map can't open its target", async () => {
  const link = join(folder, "link");
  fs.symlinkSync("map", link);
  const { peer, save } = await start(link);
  await save("first");
  expect([fs.readlinkSync(link), await keysIn()]).toEqual(["map", ["first"]]);
  expect(() => peer.latest("other", { file })).toThrow("give each map a file of its own");
});

test("stale temporary files are removed, and earlier damaged files are not", async () => {
  for (const name of ["map", "map.0123456789ab", "map.backup", "map.damaged"])
    fs.writeFileSync(join(folder, name), "?");
  await visit("first");
  expect(fs.readdirSync(folder).sort()).toEqual(["map", "map.backup", "map.damaged", "map.damaged.2"]);
});

test("a backup whose name ends in a date and a time is not mistaken for a temporary file", async () => {
  await visit("first");
  fs.copyFileSync(file, `${file}.202601311200`);
  await visit("second");
  expect(fs.readdirSync(folder).sort()).toEqual(["map", "map.202601311200"]);
});

test("a replaced file is merged, and a deleted one is written again", async () => {
  const { save } = await start();
  await save("first");
  await visit("backup", `${file}.backup`);
  fs.renameSync(`${file}.backup`, file);
  await save("second");
  fs.rmSync(file);
  await save("third");
  expect(await keysIn()).toEqual(["backup", "first", "second", "third"]);
});

test("a file does not grow with the number of saves", async () => {
  const { save } = await start();
  for (let round = 0; round < 20; round++) await save("large", "x".repeat(16_000));
  expect(fs.statSync(file).size).toBeLessThan(120_000);
});
