import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { localStores } from "../../../src/durable/keys/index.ts";
import { keyOfBytes } from "../../../src/durable/keys/machine/tables.ts";
import { DamageError } from "../../../src/durable/storage/damage.ts";
import { Replica } from "../../../tools/checker/key-machine/replica.ts";
import { propertyRuns } from "../../support/seeded.ts";
import { ServedStore } from "./served-store.ts";
import { deployment, layouts, oneMachine } from "./support.ts";

/** What a key of one letter with a value of one digit takes of `maxBytes`. */
const keyBytes = 162;
const evicts = { evicts: true };
const textOf = (bytes: number): string => JSON.stringify("x".repeat(bytes - 2));
const keysOf = ({ replica, id }: ServedStore): string[] =>
  Array.from(replica.machine.tables.keysUnder(id, ""), ({ key }) => keyOfBytes(key));

describe.each(layouts)("on %s", (_name, layout) => {
  test("a cache drops its least recently written keys, and no lock or key of another store", async () => {
    const { peers, open, until, contentOf, leader, network } = await deployment(layout);
    const sessions = await open(peers[0]!, "sessions");
    const cache = await open(peers[1]!, "cache", { maxBytes: 3 * keyBytes, evict: true });
    await until(sessions.set("a", 0));
    const lock = await until(cache.lock("a"));
    for (const key of "cba") await until(cache.set(key, 1));
    await until(cache.expire("c", 60_000));
    await until(cache.set("d", 1));
    expect(Object.keys(await contentOf(cache))).toEqual(["a", "c", "d"]);
    await until(cache.increment("e"));
    expect(Object.keys(await contentOf(cache))).toEqual(["c", "d", "e"]);
    expect(await contentOf(sessions)).toEqual({ a: 0 });
    expect(lock.signal.aborted).toBe(false);
    await network.advance(2_000);
    const { status } = localStores(leader("cache")).find(({ name }) => name === "cache")!;
    expect(status).toMatchObject({ locks: 1, evicted: 2 });
  });
});

test("a process without the option evicts nothing, even beside one that has it", async () => {
  const { peers, open, until, contentOf } = await deployment(oneMachine);
  const plain = await open(peers[0]!, "cache");
  const cache = await open(peers[1]!, "cache", { maxBytes: 2 * keyBytes, evict: true });
  await until(plain.set("a", 1));
  await until(cache.set("b", 1));
  await expect(until(plain.set("c", 1))).rejects.toMatchObject({ code: "busy" });
  expect(await contentOf(plain)).toEqual({ a: 1, b: 1 });
  await until(cache.set("c", 1));
  expect(await contentOf(plain)).toEqual({ b: 1, c: 1 });
  await expect(open(peers[0]!, "cache", { evict: "yes" as never })).rejects.toThrow(/evict must be one of/);
});

test("a full cache counts as full only once it has refused a write", async () => {
  const store = await ServedStore.open(keyBytes);
  store.set("a", "1", evicts);
  expect(store.status.usage).toBeLessThan(0.01);
  store.set("b", "1");
  expect(store.status.usage).toBe(1);
  store.set("b", "1", evicts);
  expect(store.status.usage).toBeLessThan(0.01);
});

test("a write evicts nothing if it can never fit, or if its ifVersion does not match", async () => {
  const store = await ServedStore.open(2 * keyBytes);
  for (const key of "ab") store.set(key, "1", evicts);
  expect(store.set("c", textOf(400), evicts)).toMatchObject({
    refusal: "busy",
    reason: expect.stringMatching(/no eviction makes room/),
  });
  expect(store.set("c", "1", { ...evicts, ifVersion: 7 }).value).toBeNull();
  expect(keysOf(store)).toEqual(["a", "b"]);
});

test("expired keys go first, and a key that grows does not evict itself", async () => {
  const store = await ServedStore.open(3 * keyBytes);
  for (const key of "abc") store.set(key, "1", { ...evicts, ttlMs: key === "c" ? 10 : undefined });
  store.advance(10);
  store.set("d", "1", evicts);
  expect(keysOf(store)).toEqual(["a", "b", "d"]);
  store.set("a", "10", evicts);
  expect(keysOf(store)).toEqual(["a", "d"]);
  expect(store.status.evictedKeys).toBe(1);
});

test("a store that was filled without the option becomes a cache in bounded steps", async () => {
  const store = await ServedStore.open(250_000);
  store.fill("k", 1_500);
  const ordered = () => store.replica.storage.sql.prepare("select count(*) as count from key_order").get()!.count;
  expect(ordered()).toBe(0);
  const large = textOf(220_000);
  const steps = [1, 2, 3].map(() => [store.set("large", large, evicts).value !== undefined, store.status.keys]);
  expect(steps).toEqual([
    [false, 988],
    [false, 476],
    [true, ordered()],
  ]);
  expect(store.status.bytes).toBeGreaterThan(249_800);
});

test("a database without the tables for eviction gets them", async () => {
  const store = await ServedStore.open(2 * keyBytes);
  for (const key of "ba") store.set(key, "1");
  store.replica.storage.sql.exec("drop table key_order; drop table key_evictions");
  store.replica.save();
  await store.replica.restart();
  store.elect();
  store.set("c", "1", evicts);
  expect(keysOf(store)).toEqual(["a", "c"]);
});

test.each([
  "update key_order set version = 1",
  "update key_evictions set evicted = 7",
  "update key_evictions set store = 8",
])("damage evicts no key: %s", async (damage) => {
  const store = await ServedStore.open(keyBytes);
  store.set("a", "1", evicts);
  store.replica.save();
  store.replica.storage.sql.exec(damage);
  store.replica.machine.reload();
  expect(() => store.set("b", "1", evicts)).toThrow(DamageError);
});

test("replicas that save, restart and roll back at different moments evict what a model does", () => {
  const step = fc.record({
    call: fc.constantFrom("set", "set", "set", "plain", "expire", "delete", "fault"),
    key: fc.constantFrom(..."abcdefg"),
    bytes: fc.constantFrom(2, 300, 1_000),
    upset: fc.constantFrom("none", "save", "restart"),
  });
  const run = fc.asyncProperty(fc.array(step, { size: "large", maxLength: 60 }), async (steps) => {
    const maxBytes = 2_000;
    const [store, other] = [await ServedStore.open(maxBytes), await Replica.open()];
    /** The bytes of each key, with the least recently written first. */
    const model = new Map<string, number>();
    const usedBesides = (key: string) =>
      model.entries().reduce((sum, [one, size]) => sum + (one === key ? 0 : size), 0);
    for (const { call, key, bytes, upset } of steps) {
      let size: number | undefined = 161 + bytes;
      if (call === "delete" || call === "expire") {
        store.send(`${call}Key`, { key });
        size = call === "delete" ? undefined : model.get(key);
      } else store.set(key, textOf(bytes), { evicts: call !== "plain", ttlMs: call === "fault" ? 0.5 : undefined });
      if (call !== "fault" && (call !== "plain" || usedBesides(key) + size! <= maxBytes)) {
        model.delete(key);
        while (usedBesides(key) + (size ?? 0) > maxBytes) model.delete(model.keys().next().value!);
        if (size !== undefined) model.set(key, size);
      }
      expect(keysOf(store)).toEqual([...model.keys()].sort());
      other.applyUpTo(store.log, store.log.length);
      if (upset === "save") other.save();
      if (upset === "restart") await other.restart();
    }
    other.applyUpTo(store.log, store.log.length);
    expect(other.dump()).toEqual(store.replica.dump());
    other.close();
    store.send("erase", { evenRunning: false });
    expect(store.replica.state.resources.usedBytes).toBe(0);
  });
  return fc.assert(run, { numRuns: propertyRuns(10) });
});
