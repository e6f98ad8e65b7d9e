import { expect, test } from "vitest";
import { openStore } from "../../../src/durable/keys/internal.ts";
import { ServedStore } from "./served-store.ts";
import { deployment, oneMachine } from "./support.ts";

test("expire lengthens, shortens and removes a TTL, and keeps the value", async () => {
  const { peers, open, until, network, storedKeys } = await deployment(oneMachine);
  const keys = await open(peers[1]!);
  const value = "x".repeat(2_000);
  const first = await until(keys.set("a", value, { ttlMs: 1_000 }));
  const second = await until(keys.expire("a", 60_000));
  expect(second).toBeGreaterThan(first!);
  await network.advance(30_000);
  expect(await until(keys.get("a"))).toEqual({ value, version: second, ttlMs: expect.closeTo(30_000, -3) });
  expect(await until(keys.expire("a", 1, { ifVersion: first! }))).toBeUndefined();
  void keys.expire("a", Number.POSITIVE_INFINITY);
  expect(await until(keys.get("a"))).toEqual({ value, version: expect.any(Number) });
  await until(keys.expire("a", 100));
  await network.advance(1_000);
  expect(storedKeys("a")).toEqual([]);
  expect(await until(keys.expire("a", 60_000))).toBeUndefined();
  for (const ttlMs of [undefined, 0, -1, Number.NaN, "1"])
    await expect(keys.expire("a", ttlMs as never)).rejects.toThrow(/ttlMs must be/);
});

test("an export shows the expiry that a key had at its moment", async () => {
  const store = await ServedStore.open();
  store.fill("k", 2, 1_000);
  const { views } = store.replica.machine;
  const view = views.open(store.id, store.replica.machine.stateOf(store.id).highest, store.now);
  store.send("expireKey", { key: "k1", ttlMs: 9_000 });
  expect(views.page(view, undefined, 9_999)!.records.map(({ expiresAt }) => expiresAt - store.now)).toEqual([
    1_000, 1_000,
  ]);
});

test("incrementAndGet tells what the window has left", async () => {
  const { peers, open, until, network } = await deployment(oneMachine);
  const keys = await open(peers[1]!);
  const hit = () => until(keys.incrementAndGet("ann", { ttlMs: 60_000 }));
  expect(await hit()).toMatchObject({ value: 1, ttlMs: 60_000 });
  await network.advance(40_000);
  const { version } = await hit();
  expect(await until(keys.get("ann"))).toEqual({ value: 2, version, ttlMs: expect.closeTo(20_000, -3) });
  expect(await hit()).toMatchObject({ value: 3, ttlMs: expect.closeTo(20_000, -3) });
  expect(await until(keys.incrementAndGet("ann", { ifVersion: version }))).toBeUndefined();
  expect(await until(keys.incrementAndGet("bob", { by: 5 }))).toStrictEqual({ value: 5, version: expect.any(Number) });
});

test("clearing a prefix deletes more keys than one entry may, and no others", async () => {
  const { peers, until, storedKeys, network } = await deployment(oneMachine);
  const store = await until(openStore(peers[1]!, "app"));
  const names = ["a", "b", "b0", ...Array.from({ length: 1_100 }, (_none, at) => `b/${at}`)];
  await until(Promise.all(names.map((name) => store.write(name, "1"))));
  await until(Promise.all([store.clear("b/"), store.clear("a")]));
  await network.advance(100);
  expect(storedKeys("a")).toEqual(["b", "b0"]);
});
