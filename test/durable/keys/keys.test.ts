import { describe, expect, onTestFinished, test, vi } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { listQueues, localQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { ReplicaStorage } from "../../../src/durable/storage/replica-storage.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { deployment, layouts, oneMachine, threeMachines } from "./support.ts";

describe.each(layouts)("on %s", (_name, layout) => {
  test("a leader that has lost its files gives them up before it answers a read", async () => {
    const { peers, open, until } = await deployment(layout);
    const keys = await open(peers[0]!);
    const { isHeld } = ReplicaStorage.prototype;
    const [check, close] = [vi.spyOn(ReplicaStorage.prototype, "isHeld"), vi.spyOn(ReplicaStorage.prototype, "close")];
    onTestFinished(() => void vi.restoreAllMocks());
    await until(keys.set("color", "red"));
    await until(keys.get("color"));
    const lost = new Set(check.mock.contexts);
    check.mockImplementation(function () {
      return !lost.has(this) && isHeld.call(this);
    });
    await until(keys.get("color"));
    expect(close.mock.contexts.some((storage) => lost.has(storage))).toBe(true);
  });

  test("a write is read by every process, and each has a higher version", async () => {
    const { peers, open, until } = await deployment(layout);
    const [one, other] = [await open(peers[0]!), await open(peers[1]!)];
    expect(await until(other.get("user"))).toEqual({ value: undefined, version: 0 });
    const first = await until(one.set("user", { name: "Zoë" }));
    expect(await until(other.get("user"))).toEqual({ value: { name: "Zoë" }, version: first });
    const second = await until(other.set("another", null));
    expect(second).toBeGreaterThan(first!);
    expect(await until(one.get("another"))).toEqual({ value: null, version: second });
    expect([await until(one.delete("user")), await until(one.delete("user"))]).toEqual([true, false]);
    expect(await until(other.get("user"))).toEqual({ value: undefined, version: 0 });
    expect(await until(one.set("user", 1))).toBeGreaterThan(second!);
  });

  test("of the writes that name one version, exactly one succeeds", async () => {
    const { peers, open, until } = await deployment(layout);
    const all = await Promise.all(peers.map((peer) => openKeys(peer, "app")).map(until));
    const created = await until(Promise.all(all.map((keys, index) => keys.set("seat", index, { ifVersion: 0 }))));
    expect(created.filter((version) => version !== undefined)).toHaveLength(1);
    const keys = await open(peers[0]!);
    const { value, version } = await until(keys.get("seat"));
    expect(created[value as number]).toBe(version);
    expect(await until(keys.increment("seat", { ifVersion: version + 1 }))).toBeUndefined();
    expect(await until(keys.delete("seat", { ifVersion: version - 1 }))).toBe(false);
    expect(await until(keys.delete("seat", { ifVersion: version }))).toBe(true);
  });

  test("a counter keeps the lifetime of its first increment, and then starts again", async () => {
    const { peers, open, until, network } = await deployment(layout);
    const keys = await open(peers[1]!);
    const hit = (by?: number) => until(keys.increment("ann", { ttlMs: 60_000, by }));
    expect(await hit()).toBe(1);
    await network.advance(40_000);
    expect([await hit(5), await hit(-2)]).toEqual([6, 4]);
    expect((await until(keys.get("ann"))).ttlMs).toBeCloseTo(20_000, -3);
    await network.advance(20_000);
    expect(await hit()).toBe(1);
  });

  test("expired keys are deleted at every replica without a call", async () => {
    const { peers, open, until, network, storedKeys } = await deployment(layout);
    const keys = await open(peers[0]!);
    await until(Promise.all(Array.from({ length: 3_000 }, (_, index) => keys.set(`k${index}`, 1, { ttlMs: 5_000 }))));
    await until(keys.set("k0", "lasting"));
    await network.advance(7_000);
    for (const dataDir of [layout.dataDir!].flat()) expect(storedKeys(dataDir)).toEqual(["k0"]);
  });
});

test("a listing has the keys of a prefix in order, over many pages, without locks and expired keys", async () => {
  const { peers, open, until, network, contentOf } = await deployment(oneMachine);
  const keys = await open(peers[1]!);
  const names = Array.from({ length: 500 }, (_, index) => `room/${(index * 7919) % 500}`);
  await until(Promise.all(names.map((name) => keys.set(name, "x".repeat(2_000)))));
  await until(Promise.all([keys.set("room", 1), keys.set("rooms", 2), keys.set("room/gone", 3, { ttlMs: 10 })]));
  await until(keys.lock("room/locked"));
  await network.advance(20);
  expect(Object.keys(await contentOf(keys, "room/"))).toEqual(names.toSorted());
  expect(Object.keys(await contentOf(keys))).toHaveLength(502);
  expect(Object.keys(await contentOf(keys, { prefix: "room", after: "room/98" }))).toEqual(["room/99", "rooms"]);
});

test("a process without a disk uses the store of the directories", async () => {
  const { start, open, until } = await deployment(threeMachines);
  const keys = await open(start(undefined));
  expect(await until(keys.increment("visits"))).toBe(1);
});

test("a lone process without a directory is told to get one", async () => {
  await expect(openKeys(await startTestPeer({ peers: [] }), "app")).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringContaining("HEARSAY_DATA_DIR"),
  });
});

test("in a network without directories, a call says that none stores the keys", async () => {
  const network = await createTestNetwork({ peers: 2 });
  const keys = await openKeys(network.peers[0]!, "app");
  await expect(network.until(keys.get("x"))).rejects.toThrow(/get on the store "app" timed out.*no data directory/);
});

test("a store is no queue, and a queue of its name is another thing", async () => {
  const { peers, open, until } = await deployment(oneMachine);
  await until((await open(peers[0]!)).set("x", 1));
  expect([await until(listQueues(peers[0]!)), localQueues(peers[0]!)]).toEqual([[], []]);
  await expect(openQueue(peers[0]!, "hearsay/keys/app")).rejects.toMatchObject({ code: "bad-topic" });
  expect((await until((await until(openQueue(peers[0]!, "app"))).status())).bytes).toBe(0);
});

describe("limits", () => {
  test("bad input is refused with its cause, and changes nothing", async () => {
    const { peers, open, until, contentOf } = await deployment(oneMachine);
    const keys = await open(peers[0]!);
    await until(Promise.all([keys.set("text", "12"), keys.set("most", Number.MAX_SAFE_INTEGER)]));
    const refusals: [Promise<unknown>, string, RegExp][] = [
      [keys.set("", 1), "bad-option", /1 to 1024 bytes/],
      [keys.set("é".repeat(513), 1), "bad-option", /1 to 1024 bytes/],
      [keys.get("\ud800"), "bad-option", /UTF-8/],
      [keys.get("\0lock"), "bad-option", /U\+0000/],
      [keys.set("x", undefined), "bad-payload", /undefined/],
      [keys.set("x", new Map([[1, 2]])), "bad-payload", /Map/],
      [keys.set("x", "x".repeat(1_048_576)), "too-large", /1048578 bytes of JSON, and the limit is 1038336/],
      [keys.set("x", 1, { ttlMs: 0 }), "bad-option", /ttlMs/],
      [keys.set("x", 1, { ttl: 5 } as never), "bad-option", /ttl/],
      [keys.set("x", 1, { ifVersion: -1 }), "bad-option", /ifVersion/],
      [keys.increment("x", { by: 0.5 }), "bad-option", /by must be an integer/],
      [keys.increment("text"), "bad-option", /value of the key "text" is not a safe integer/],
      [keys.increment("most"), "bad-option", /sum for the key "most"/],
      [keys.lock("x", { ttlMs: 10 }), "bad-option", /ttlMs/],
      [openKeys(peers[0]!, "n".repeat(181)), "bad-topic", /limit is 180/],
    ];
    expect(await until(Promise.allSettled(refusals.map(([call]) => call)))).toMatchObject(
      refusals.map(([, code, message]) => ({ reason: { code, message: expect.stringMatching(message) } })),
    );
    expect(await contentOf(keys)).toEqual({ text: "12", most: Number.MAX_SAFE_INTEGER });
  });

  test("the largest key and value reach every replica, and come back", async () => {
    const { peers, open, until, network, leader, running } = await deployment(threeMachines);
    const keys = await open(peers[2]!);
    const [key, value] = ["\u0001".repeat(1_024), "x".repeat(1_038_334)];
    await until(keys.set(key, value));
    network.crash(leader());
    const survivor = await open(running()[0]!);
    expect((await until(survivor.get(key))).value).toBe(value);
    expect(await until(Array.fromAsync(survivor.list()))).toMatchObject([{ key, value }]);
  });

  test("a full store refuses only growth, and its locks go on", async () => {
    const { peers, open, until, network } = await deployment(oneMachine);
    const keys = await open(peers[0]!, "app", { maxBytes: 1_000 });
    await until(Promise.all([keys.set("a", "x".repeat(300)), keys.set("b", "x".repeat(300), { ttlMs: 1_000 })]));
    await expect(until(keys.set("c", "x".repeat(300)))).rejects.toMatchObject({
      code: "busy",
      message: expect.stringMatching(/^the store "app" is full: it has 2 keys .* maxBytes is 1000/),
    });
    await until(keys.lock("report"));
    await until(keys.set("a", "y".repeat(300)));
    await until(keys.set("a", 1));
    await network.advance(1_000);
    expect(await until(keys.set("c", "x".repeat(300)))).toBeGreaterThan(0);
  });

  test("a store fills its share of the smallest disk, and leaves room for queues and other stores", async () => {
    const { peers, open, until, network, disk } = await deployment(threeMachines);
    disk("b").volume.capacityBytes = 2_500_000;
    const [keys, other] = [await open(peers[0]!), await open(peers[0]!, "other")];
    const queue = await until(openQueue(peers[0]!, "mail"));
    await until(Promise.all([queue.add("first"), other.set("first", 1)]));
    await network.advance(5_000);
    const fill = async () => {
      for (let index = 0; index < 20; index++) await keys.set(`k${index}`, "x".repeat(100_000));
    };
    await expect(until(fill())).rejects.toThrow(/is full: it has 9 keys .* smallest disk/);
    await until(queue.add("x".repeat(100_000)));
    await until(other.set("large", "x".repeat(100_000)));
    await expect(until(other.set("larger", "x".repeat(150_000)))).rejects.toMatchObject({ code: "busy" });
    await until(Promise.all([keys.delete("k0"), keys.delete("k1")]));
    expect(await until(other.set("larger", "x".repeat(150_000)))).toBeGreaterThan(0);
  });
});
