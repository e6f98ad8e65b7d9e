import { createCache } from "cache-manager";
import { Cacheable } from "cacheable";
import { Keyv, type KeyvOptions } from "keyv";
import { expect, test, vi } from "vitest";
import { HearsayKeyvStore, type KeyvStoreOptions } from "../../../src/integrations/adapters/keyv.ts";
import { deployment, oneMachine } from "../../durable/keys/support.ts";

async function caches(storeOptions?: KeyvStoreOptions) {
  const world = await deployment(oneMachine);
  const keyvAt = (at: number, options?: KeyvOptions) =>
    new Keyv({ ...options, store: new HearsayKeyvStore(world.peers[at]!, storeOptions) });
  return { ...world, keyvAt };
}

test("another process reads, finds and deletes entries, one or many at a time", async () => {
  const { keyvAt, until } = await caches();
  const [one, other] = [keyvAt(0), keyvAt(1)];
  const values = { a: Buffer.from("é"), b: null, c: { list: [1n, ":text"] }, d: "" };
  await until(one.setMany(Object.entries(values).map(([key, value]) => ({ key, value }))));
  expect(await until(other.getMany([..."abcde"]))).toEqual([...Object.values(values), undefined]);
  expect(await until(other.deleteMany(["a", "e"]))).toEqual([true, false]);
  expect(await until(one.hasMany(["a", "b"]))).toEqual([false, true]);
});

test("the store lets an entry expire, and one whose time is over replaces nothing", async () => {
  const { keyvAt, until, network } = await caches();
  const keyv = keyvAt(1);
  await until(Promise.all([keyv.set("a", 1, 600_000), keyv.set("b", 1), keyv.set("c", 1)]));
  await until(keyv.store.set("c", "2", Date.now() - 1));
  expect(await until(keyv.hasMany([..."abc"]))).toEqual([true, true, false]);
  await network.advance(600_000);
  expect(await until(keyv.hasMany([..."abc"]))).toEqual([false, true, false]);
});

test("each namespace lists and clears only its own entries, whatever the names and keys are", async () => {
  const { keyvAt, until } = await caches();
  const all = [undefined, "a", "a:b", "a%3Ab"].map((namespace) => keyvAt(1, { namespace }));
  const keys = ["\u0001", "a:b:c", "b:c", "\ud800", `https://shop.example/?${"x".repeat(2_000)}`];
  await until(Promise.all(all.flatMap((keyv, at) => keys.map((key) => keyv.set(key, at)))));
  for (const [at, keyv] of all.entries()) {
    expect(await until(keyv.getMany(keys))).toEqual(keys.map(() => at));
    const listed = await until(Array.fromAsync(keyv.iterator()));
    expect(new Map(listed as never)).toEqual(new Map(keys.map((key) => [key, at])));
    await until(keyv.clear());
    expect(await until(Array.fromAsync(keyv.iterator()))).toEqual([]);
  }
});

test.each([
  [true, [false, true], []],
  [false, [true, false], ["busy"]],
])("with evict %s, a full store keeps the entries %j", async (evict, kept, codes) => {
  const { keyvAt, until } = await caches({ maxBytes: 300, evict });
  const [keyv, errors] = [keyvAt(1), [] as string[]];
  keyv.on("error", ({ code }) => errors.push(code));
  for (const key of "ab") await until(keyv.set(key, 1));
  expect([await until(keyv.hasMany(["a", "b"])), errors]).toEqual([kept, codes]);
});

test("without Keyv's serialization, a value that JSON would change is refused", async () => {
  const { keyvAt, until } = await caches();
  const keyv = keyvAt(1, { serialization: false });
  await until(keyv.set("a", { list: [1] }));
  expect(await until(keyv.get("a"))).toEqual({ list: [1] });
  await expect(until(keyv.set("a", new Map()))).rejects.toMatchObject({ code: "bad-payload" });
});

test("cache-manager and Cacheable share their entries through it", async () => {
  const { keyvAt, until } = await caches();
  const [one, other] = [0, 1].map((at) => createCache({ stores: [keyvAt(at)], ttl: 600_000 }));
  const load = vi.fn(async () => ({ price: 3 }));
  for (const cache of [one!, other!]) expect(await until(cache.wrap("tea", load))).toEqual({ price: 3 });
  expect(load).toHaveBeenCalledOnce();
  expect(await until(new Cacheable({ secondary: keyvAt(1) }).get("tea"))).toEqual({ price: 3 });
  await until(other!.clear());
  expect(await until(one!.get("tea"))).toBeUndefined();
  await until(one!.disconnect());
  expect(await until(other!.set("tea", 4))).toBe(4);
});
