import { expect, test } from "vitest";
import { listStores } from "../../../../src/durable/keys/index.ts";
import { threeMachines } from "../../keys/support.ts";
import { machines, type World } from "./support.ts";

/** B and C go on without A, and stop. A is then recovered alone. */
async function split(whileApart: (world: World) => Promise<unknown>) {
  const world = await machines(threeMachines);
  const { network, peers, until, open } = world;
  await until((await open(peers[0]!)).set("shared", "before"));
  await network.advance(2_000);
  network.crash(peers[0]!);
  await whileApart(world);
  // Their databases have not committed the last entries.
  for (const peer of peers.slice(1)) network.crash(peer);
  await network.advance(20_000);
  const a = world.start("a");
  await open(a);
  await world.recover(a, 1);
  return { ...world, a };
}

test("a store that the loser has added is imported, and its other writes are only set aside", async () => {
  let lostVersion = 0;
  const world = await split(async ({ until, open, peers }) => {
    lostVersion = (await until((await open(peers[1]!)).set("shared", "lost")))!;
    const added = await open(peers[1]!, "added");
    await until(added.set("short", 1, { ttlMs: 5_000 }));
    await until(added.set("long", 2, { ttlMs: 3_600_000 }));
    await until(added.set("last", 3));
  });
  world.start("b");
  await world.network.advance(15_000);
  const [app, added] = [await world.open(world.a), await world.open(world.a, "added")];
  expect(await world.contentOf(app)).toEqual({ shared: "before" });
  expect(await world.contentOf(added)).toEqual({ long: 2, last: 3 });
  expect((await world.until(added.get("long"))).ttlMs).toBeLessThan(3_600_000 - 35_000);
  expect(await world.until(app.set("next", 1))).toBeGreaterThan(lostVersion);
  expect(world.asidesOf("b")).toEqual(["superseded-1"]);
  expect(world.messagesOf("file-set-aside")).toEqual([
    expect.stringContaining("hearsay keys list --data-dir b/hearsay.aside/superseded-1"),
  ]);
});

test("a key that was imported and deleted stays deleted when the next voter of the loser returns hours later", async () => {
  const world = await split(async ({ until, open, peers }) => until((await open(peers[1]!, "added")).set("once", 1)));
  world.start("b");
  await world.network.advance(15_000);
  expect(await world.until((await world.open(world.a, "added")).delete("once"))).toBe(true);
  for (const peer of world.running()) world.network.crash(peer);
  await world.network.advance(30 * 3_600_000);
  const [a] = ["a", "b", "c"].map((dataDir) => world.start(dataDir));
  await world.network.advance(15_000);
  const added = await world.open(a!, "added");
  expect([await world.contentOf(added), world.asidesOf("c")]).toEqual([{}, ["superseded-1"]]);
});

test("a loser that has added nothing creates no store", async () => {
  const world = await split(async () => {});
  world.start("b");
  await world.network.advance(15_000);
  expect((await world.until(listStores(world.a))).map(({ name }) => name)).toEqual(["app"]);
  expect(world.asidesOf("b")).toEqual(["superseded-1"]);
});

test("an import goes on after crashes at any moment", async () => {
  const expected = Object.fromEntries(Array.from({ length: 8 }, (_, n) => [`key ${n}`, `${n}`.repeat(100_000)]));
  const world = await split(async ({ until, open, peers }) => {
    const added = await open(peers[1]!, "added");
    await until(Promise.all(Object.entries(expected).map(([key, value]) => added.set(key, value))));
  });
  let interruptions = 0;
  for (let afterMs = 0; world.asidesOf("b")[0] !== "superseded-1"; afterMs += 20) {
    const b = world.start("b");
    for (let ms = 0; ms < 10_000 && world.asidesOf("b").length === 0; ms++) await world.network.advance(1);
    await world.network.advance(afterMs);
    if (world.asidesOf("b")[0] === "superseded-1") break;
    world.network.crash(b);
    world.disk("b").losePower();
    interruptions++;
    await world.network.advance(10_000);
    // A crash may have left B as one of two voters.
    await world.recover(world.a, 1).catch(() => {});
  }
  expect(interruptions).toBeGreaterThan(1);
  expect(await world.contentOf(await world.open(world.a, "added"))).toEqual(expected);
});

test("of unrelated histories the older wins, and gets the keys that only the younger has", async () => {
  const world = await machines({ dataDir: ["a", "b"], peers: 1 });
  const { network, until, open } = world;
  const write = async (dataDir: string, values: Record<string, string>) => {
    const peer = dataDir === "a" ? world.peers[0]! : world.start(dataDir);
    const keys = await open(peer);
    await world.recover(peer, 1);
    for (const [key, value] of Object.entries(values)) await until(keys.set(key, value));
    const { token } = await until(keys.lock("mutex", { ttlMs: 1_000 }));
    network.crash(peer);
    await network.advance(20_000);
    return token;
  };
  await write("a", { both: "older", first: "a" });
  const token = await write("b", { both: "younger", second: "b" });
  const [a] = ["a", "b"].map((dataDir) => world.start(dataDir));
  await network.advance(20_000);
  const keys = await open(a!);
  expect(await world.contentOf(keys)).toEqual({ both: "older", first: "a", second: "b" });
  const lock = await until(keys.lock("mutex"));
  expect(lock.token).toBeGreaterThan(token);
  await until(lock.release());
  expect([world.asidesOf("a"), world.asidesOf("b")]).toEqual([[], ["superseded-1"]]);
});
