/** A store refuses what would widen a call or change a value, and writes nothing then. */
import { expect, test } from "vitest";
import type { Keys } from "../../../src/durable/keys/index.ts";
import { deployment, oneMachine } from "./support.ts";

async function setUp() {
  const world = await deployment(oneMachine);
  const keys = await world.open(world.peers[0]!);
  await world.until(keys.set("count", 1));
  return { ...world, keys };
}

test.each<[string, (keys: Keys, missing: never) => Promise<unknown>]>([
  ["the ifVersion of set", (keys, ifVersion) => keys.set("count", 2, { ifVersion })],
  ["the ifVersion of delete", (keys, ifVersion) => keys.delete("count", { ifVersion })],
  ["the ifVersion of increment", (keys, ifVersion) => keys.increment("count", { ifVersion })],
  ["the prefix of list", (keys, prefix) => keys.list({ prefix }).next()],
  ["the after of list", (keys, after) => keys.list({ after }).next()],
  ["the argument of list", (keys, prefix) => keys.list(prefix).next()],
])("a missing value in %s is refused, with the step to take", async (_place, call) => {
  const { keys, until, contentOf } = await setUp();
  for (const missing of [undefined, null]) {
    await expect(until(call(keys, missing as never))).rejects.toMatchObject({
      code: "bad-option",
      message: expect.stringContaining(`is ${missing}: give it a value, or `),
    });
  }
  expect(await contentOf(keys)).toEqual({ count: 1 });
});

test("a list without an argument, or with empty bounds, has all keys", async () => {
  const { keys, until, contentOf } = await setUp();
  expect(await until(Array.fromAsync(keys.list()))).toHaveLength(1);
  expect(await contentOf(keys, { prefix: "", after: "" })).toEqual({ count: 1 });
});

test.each([Number.POSITIVE_INFINITY, Buffer.from("tea"), new Uint8Array(1), new Set([1]), new (class Cart {})()])(
  "set refuses %o, and names its path",
  async (part) => {
    const { keys, until, contentOf } = await setUp();
    await expect(until(keys.set("count", { bids: [0, part] }))).rejects.toMatchObject({
      code: "bad-payload",
      message: expect.stringContaining("value.bids[1]"),
    });
    expect(await contentOf(keys)).toEqual({ count: 1 });
  },
);

test("set stores an object with toJSON in that form", async () => {
  const { keys, until } = await setUp();
  await until(keys.set("order", { at: new Date(0) }));
  expect((await until(keys.get("order"))).value).toEqual({ at: "1970-01-01T00:00:00.000Z" });
});
