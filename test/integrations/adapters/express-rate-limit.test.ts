import { rateLimit } from "express-rate-limit";
import { expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { HearsayRateLimitStore } from "../../../src/integrations/adapters/express-rate-limit.ts";
import { deployment, oneMachine } from "../../durable/keys/support.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { browser, serve } from "./web.ts";

async function limiters() {
  const world = await deployment(oneMachine);
  const storeOf = (limit: number, prefix?: string) => {
    const store = new HearsayRateLimitStore(world.peers[1]!, { prefix });
    store.init({ windowMs: 60_000, limit });
    return store;
  };
  const hit = async (store: HearsayRateLimitStore, key = "ann") => (await world.until(store.increment(key))).totalHits;
  return { ...world, storeOf, hit };
}

test("two servers let exactly the limit pass together, and say when to come back", async () => {
  const dataDir = tempFolder();
  const start = async () => {
    const store = new HearsayRateLimitStore(closedAtEnd(await createPeer({ dataDir })));
    return serve(rateLimit({ windowMs: 3_600_000, limit: 5, store }));
  };
  const urls = [await start(), await start()];
  const answers = await Promise.all(Array.from({ length: 12 }, (_none, at) => browser()(`${urls[at % 2]}/me`)));
  const refused = answers.filter(({ status }) => status !== 200);
  expect(refused.map(({ status }) => status)).toEqual(Array(7).fill(429));
  expect(Number(refused[0]!.headers.get("retry-after"))).toBeCloseTo(3_600, -2);
});

test("a window begins with its first hit, and a hit can be taken back, but not below 0", async () => {
  const { storeOf, hit, until, network } = await limiters();
  const store = storeOf(5);
  await hit(store);
  await network.advance(40_000);
  const { totalHits, resetTime } = await until(store.increment("ann"));
  expect([totalHits, Number(resetTime) - Date.now()]).toEqual([2, expect.closeTo(20_000, -4)]);
  for (const _ of [1, 2, 3]) await until(store.decrement("ann"));
  expect(await until(store.get("ann"))).toMatchObject({ totalHits: 0 });
  await network.advance(20_000);
  await until(store.decrement("ann"));
  expect([await until(store.get("ann")), await hit(store)]).toEqual([undefined, 1]);
});

test("limiters share their counters only with the same limit or prefix, and reset only those", async () => {
  const { storeOf, hit, until } = await limiters();
  const stores = [storeOf(5), storeOf(5), storeOf(50), storeOf(5, "login:"), storeOf(9, "login:")];
  const hitAll = () => Array.fromAsync(stores, (store) => hit(store));
  expect(await hitAll()).toEqual([1, 2, 1, 1, 2]);
  await until(Promise.all([stores[0]!.resetAll(), stores[3]!.resetKey("ann")]));
  expect(await hitAll()).toEqual([1, 2, 2, 1, 2]);
});

test("any text of a request can be a key, and has its own counter", async () => {
  const { storeOf, hit } = await limiters();
  const store = storeOf(5);
  const keys = ["", "\0", "\u0001", "\ud800", "\ud801", "é".repeat(600), `${"é".repeat(600)}!`];
  for (const count of [1, 2]) for (const key of keys) expect(await hit(store, key)).toBe(count);
});
