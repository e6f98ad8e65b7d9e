/** A file belongs to one queue of one network, and to one process at a time. */
import { expect, test } from "vitest";
import { blockOf, headOf, networkBlockOf, networkOf, newMarker } from "../../../src/queue/file/format.js";
import type { LockedStorage } from "../../../src/queue/file/locked-storage.js";
import { openQueue } from "../../../src/queue/index.js";
import { doubtfulError, type QueueRecord, type StateRecord } from "../../../src/queue/model/records.js";
import { readContent } from "../support/file-content.js";
import { empty, numbers, queueWorld, TestDisk } from "../support/world.js";

/** A volume that several containers mount. Each `open` takes the lock from whoever has it. */
class Volume {
  readonly disk = new TestDisk();
  owner: object | undefined;

  mount(): LockedStorage {
    const { disk } = this;
    const mustHold = async () => {
      if (this.owner !== mount) throw new Error("another process has taken it over");
    };
    const mount: LockedStorage = {
      path: disk.path,
      wasEmpty: false,
      peek: async () => this.owner && disk.content,
      isHeld: () => this.owner === mount,
      isFree: () => this.owner === undefined,
      open: async () => {
        this.owner = mount;
        return disk.content;
      },
      append: (bytes) => mustHold().then(() => disk.append(bytes)),
      replace: (chunks) => mustHold().then(() => disk.replace(chunks)),
      setAside: () => disk.setAside(),
      close: async () => {
        if (this.owner === mount) this.owner = undefined;
      },
    };
    return mount;
  }
}

function contentOf(records: readonly QueueRecord[]): Buffer<ArrayBuffer> {
  const marker = newMarker();
  return Buffer.concat([headOf("mail", marker, 1), blockOf(records, marker), blockOf([], marker)]);
}

function fileOf(network: string) {
  const marker = newMarker();
  const pause = blockOf([{ type: "pause", version: 1, isPaused: true }], marker);
  const content = Buffer.concat([headOf("mail", marker), networkBlockOf(network, marker), pause, blockOf([], marker)]);
  return Object.assign(new TestDisk(), { content });
}

test("the file of another network is refused until it is adopted, and then belongs to this network", async () => {
  const { network, replica, client } = await queueWorld();
  const file = fileOf("staging");
  const { content } = file;
  await expect(replica({ file })).rejects.toThrow('pass adoptFrom: "staging"');
  await expect(replica({ file, adoptFrom: "other" })).rejects.toMatchObject({ code: "storage" });
  expect(file.content).toBe(content);
  const { peer } = await replica({ file, adoptFrom: "staging" });
  expect(await network.until(client.status())).toMatchObject({ isPaused: true });
  expect(networkOf(file.content)).toBe(peer.network);
});

test.each(["a", "ü".repeat(127)])("the block with the network's name has no records (%#)", async (name) => {
  const { content } = fileOf(name);
  expect(networkOf(content)).toBe(name);
  expect((await readContent(content)).records).toEqual([{ type: "pause", version: 1, isPaused: true }]);
});

test("a process that refuses a file does not take its lock", async () => {
  const volume = new Volume();
  const { replica, add, events } = await queueWorld();
  await replica({ copies: 1, file: volume.mount() });
  await add(["x".repeat(40_000)]);
  const { network } = await queueWorld({ config: { maxPayloadBytes: 32_768 } });
  await expect(openQueue(network.peers[0]!, "renamed", { file: volume.mount() })).rejects.toThrow("holds the queue");
  await expect(openQueue(network.peers[0]!, "mail", { file: volume.mount() })).rejects.toThrow("raise maxPayload");
  await add(["next"]);
  expect(events).toEqual([]);
});

test.each(["its own", "a separate"])("a replica that loses its file gives %s worker no more jobs", async (which) => {
  const volume = new Volume();
  const { network, replica, start, add, runs, events } = await queueWorld();
  const old = await replica({ copies: 1, file: volume.mount() });
  (which === "its own" ? old : await start()).work();
  await add(numbers(20), { delayMs: 5_000 });
  await volume.mount().open();
  await network.advance(20_000);
  await network.until(old.peer.drain());
  expect(runs).toEqual([]);
  expect(events).toMatchObject([{ code: "file-unusable", message: expect.stringContaining("taken it over") }]);
});

test("a replica retakes a free lock, and keeps what the other process has added and finished", async () => {
  const volume = new Volume();
  const { network, replica, add, runs, counts } = await queueWorld();
  const old = await replica({ copies: 1, file: volume.mount() });
  await add(["finished"]);
  await add(["delayed"], { delayMs: 1e9 });
  const other = await queueWorld({ randomSeed: 2 });
  const usurper = await other.replica({ copies: 1, file: volume.mount() });
  const stop = usurper.work();
  await other.network.until(() => other.runs.length > 0);
  stop();
  await other.network.advance(500);
  await other.add(["added"]);
  old.work();
  await network.advance(5_000);
  await other.network.until(usurper.peer.drain());
  await add(["after"]);
  await network.advance(500);
  expect([runs.sort(), await counts()]).toEqual([["added", "after"], { ...empty, delayed: 1 }]);
});

test("a replica whose file and lock are deleted writes its jobs again", async () => {
  const volume = new Volume();
  const { network, replica, add, counts } = await queueWorld();
  const { peer } = await replica({ copies: 1, file: volume.mount() });
  await add(["a"]);
  volume.owner = undefined;
  volume.disk.content = Buffer.alloc(0);
  await add(["b"]);
  network.crash(peer);
  await replica({ copies: 1, file: volume.mount() });
  expect(await counts()).toEqual({ ...empty, waiting: 2 });
});

test.each([
  [[2], 1],
  [[2, 0], 0],
])("after a power loss, the replicas %j emit %i warnings that only a standby has returned", async (slots, warnings) => {
  const { network, replica, add, events } = await queueWorld();
  const files = numbers(3).map(() => new TestDisk());
  const all = [];
  for (const file of files) all.push(await replica({ copies: 1, file }));
  await add(["a"]);
  // No call waits for the standby's mark.
  await network.advance(100);
  for (const { peer } of all) network.crash(peer);
  await network.advance(10_000);
  for (const slot of slots) await replica({ copies: 1, file: files[slot] });
  await network.advance(15_000);
  expect(events.filter(({ message }) => message.includes("earlier jobs"))).toHaveLength(warnings);
});

test("replicas of a queue that never had a job emit no warning when they drain in turn and restart", async () => {
  const { network, replica, events } = await queueWorld();
  const files = numbers(3).map(() => new TestDisk());
  const all = [];
  for (const file of files) all.push(await replica({ file }));
  for (const { peer } of all) await network.until(peer.drain());
  for (const file of files) await replica({ file });
  await network.advance(15_000);
  expect(events).toEqual([]);
});

test.each([
  ["an earlier attempt", "file", 2, -1_000, []],
  ["an earlier attempt", "memory", 2, -1_000, []],
  ["a later retry", "file", 2 ** 24 + 1, 1_000, ["old"]],
  ["a later retry", "memory", 2 ** 24 + 1, 1_000, ["old"]],
])(
  "a replica that retakes its lock merges a doubtful job of release 0.5 with %s in the %s",
  async (_, place, version, afterMs, ran) => {
    const volume = new Volume();
    const { network, replica, runs, doubtful } = await queueWorld();
    const key = { producer: "aaaa-1-1", seq: 1 };
    const [addedAt, doubtedAt] = [network.now - 9e8, network.now - 1e8];
    const contentWith = (state: Pick<StateRecord, "version" | "phase" | "at" | "detail">) =>
      contentOf([
        { type: "job", ...key, addedAt, dueAt: addedAt, priority: 0, dedupeKey: "", settings: "", payload: "old" },
        { type: "state", ...key, attempts: 1, crashes: 0, ...state },
      ]);
    const waiting = contentWith({ version, phase: "waiting", at: doubtedAt + afterMs, detail: "" });
    const doubt = contentWith({ version: 1, phase: "failed", at: doubtedAt, detail: doubtfulError });
    volume.disk.content = place === "file" ? doubt : waiting;
    const { work } = await replica({ copies: 1, file: volume.mount() });
    await network.advance(1_000);
    volume.owner = undefined;
    volume.disk.content = place === "file" ? waiting : doubt;
    work();
    await network.advance(5_000);
    expect([runs, await doubtful()]).toEqual([ran, ran.length === 0 ? ["old"] : []]);
  },
);

test.each([
  ["joined last", [], 0],
  ["joined last", ["a"], 1],
  ["had followed", [], 0],
  ["had followed", ["a"], 1],
])("a standby that %s returns alone after the jobs %j, and emits %i warnings", async (past, jobs, warnings) => {
  const { network, replica, add, events } = await queueWorld();
  const file = new TestDisk();
  const followerFile = new TestDisk();
  const all = [await replica({ copies: 1, file: new TestDisk() })];
  followerFile.isFull = past === "had followed";
  all.push(await replica({ copies: 1, file: followerFile }));
  const standby = await replica({ copies: 1, file });
  expect(standby.local().role).toBe(followerFile.isFull ? "follower" : "standby");
  followerFile.isFull = false;
  await network.advance(5_000);
  expect(standby.local().role).toBe("standby");
  await add(jobs);
  await network.advance(500);
  for (const { peer } of [...all, standby]) network.crash(peer);
  await network.advance(10_000);
  await replica({ copies: 1, file });
  await network.advance(15_000);
  expect(events.filter(({ message }) => message.includes("earlier jobs"))).toHaveLength(warnings);
});

test("the follower of an emptied leader does not count as a copy after a restart", async () => {
  const { network, replica, events } = await queueWorld();
  const files = [new TestDisk(), new TestDisk()];
  files[0]!.content = contentOf([
    { type: "done", producer: "aaaa-1-1", seq: 1, last: 1, at: network.now },
    { type: "clear" },
  ]);
  for (const warnings of [1, 2]) {
    const all = [];
    for (const file of files) all.push(await replica({ file }));
    await network.advance(15_000);
    expect(events.filter(({ message }) => message.includes("earlier jobs"))).toHaveLength(warnings);
    for (const { peer } of all) network.crash(peer);
    await network.advance(10_000);
  }
});
