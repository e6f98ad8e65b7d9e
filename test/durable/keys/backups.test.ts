/** The export and import of a store, below the command line. */
import { describe, expect, it, onTestFinished } from "vitest";
import { openStore, Restoration, readBackup, type SavedKey } from "../../../src/durable/keys/internal.ts";
import type { TestNetworkOptions } from "../../../src/index.ts";
import { deployment, layouts, oneMachine, threeMachines } from "./support.ts";

const waitMs = 30_000;
const large = "x".repeat(20_000);
/** Far above what the clock gives, as after a time in which it was years ahead. */
const floor = 4e15;

async function started(options: TestNetworkOptions) {
  const all = await deployment(options);
  onTestFinished(() => all.network.close());
  const peer = all.peers.at(-1)!;
  const [keys, store] = [await all.open(peer), await all.until(openStore(peer, "app"))];
  const now = (): number => Math.floor(store.endpoint.group.schedule.clockMs());
  async function restore(saved: SavedKey[], { overwrites = false, exportedAt = now() } = {}) {
    const restoration = new Restoration(store, { waitMs, overwrites });
    await all.until(restoration.write({ exportedAt, floor }, saved));
    return restoration.counts;
  }
  const fill = (value: string) =>
    all.until(Promise.all(Array.from({ length: 60 }, (_, at) => keys.set(`k${at}`, value))));
  return { ...all, peer, keys, store, now, restore, fill };
}

describe.each(layouts)("on %s", (_name, layout) => {
  it("a backup shows one moment, without locks and expired keys", async () => {
    const { keys, store, until, fill, network, now } = await started(layout);
    await fill(large);
    await until(keys.set("over", 1, { ttlMs: 1 }));
    await until(keys.set("session", 1, { ttlMs: 60_000 }));
    const expiresAt = now() + 60_000;
    const { token } = await until(keys.lock("job"));
    await network.advance(5);
    const backup = readBackup(store, { waitMs });
    const first = (await until(backup.next())).value!;
    await fill("changed");
    await until(Promise.all([keys.delete("session"), keys.set("zebra", 1)]));
    const rest = await until(Array.fromAsync(backup));
    const saved = [first, ...rest].flatMap((page) => page.keys);
    expect(rest.length).toBeGreaterThan(0);
    expect(saved.map(({ text }) => text)).toEqual([...Array(60).fill(`"${large}"`), "1"]);
    expect(saved.at(-1)!.expiresAt).toBeCloseTo(expiresAt, -2);
    expect(first.floor).toBe(token);
  });

  it("a backup without keys still raises the tokens, also after a restart of everything", async () => {
    const { restore, network, start, open, until } = await started(layout);
    await restore([]);
    for (const peer of [...network.peers]) network.crash(peer);
    const [peer] = [layout.dataDir!].flat().map((dataDir) => start(dataDir));
    const keys = await open(peer!);
    await network.advance(30_000);
    expect((await until(keys.lock("job"))).token).toBeGreaterThan(floor);
  });
});

it("a backup fails rather than continue at another leader", async () => {
  const { start, until, fill, network, leader } = await started(threeMachines);
  await fill(large);
  const backup = readBackup(await until(openStore(start(undefined), "app")), { waitMs: 120_000 });
  await until(backup.next());
  network.crash(leader());
  await expect(until(backup.next())).rejects.toMatchObject({
    code: "failed",
    message: expect.stringContaining("Repeat it"),
  });
});

it("an import keeps other values unless it overwrites, and lowers no version", async () => {
  const { keys, restore, until, contentOf } = await started(oneMachine);
  await until(Promise.all([keys.set("same", 1), keys.set("other", 2), keys.set("own", 3)]));
  const saved = ["new", "other", "same"].map((key) => ({ key, text: "1", version: floor }));
  expect(await restore(saved)).toEqual({ written: 1, present: 1, differing: 1, expired: 0 });
  expect(await contentOf(keys)).toEqual({ new: 1, other: 2, own: 3, same: 1 });
  const { version } = await until(keys.get("same"));
  for (const { key } of saved) expect((await until(keys.get(key))).version).toBeGreaterThan(floor);
  expect(await restore(saved, { overwrites: true })).toEqual({ written: 1, present: 2, differing: 0, expired: 0 });
  expect(await contentOf(keys)).toEqual({ new: 1, other: 1, own: 3, same: 1 });
  expect((await until(keys.get("same"))).version).toBe(version);
});

it("an import gives no key more time than it had left, even if the clock is behind", async () => {
  const { keys, restore, until, now } = await started(oneMachine);
  const expiring = (key: string, expiresAt: number): SavedKey => ({ key, text: "1", version: 1, expiresAt });
  await until(keys.get("ready"));
  const past = [expiring("over", now() - 1), expiring("soon", now() + 5_000)];
  expect(await restore(past, { exportedAt: now() - 60_000 })).toMatchObject({ written: 1, expired: 1 });
  expect((await until(keys.get("soon"))).ttlMs).toBeCloseTo(5_000, -2);
  const exportedAt = now() + 86_400_000;
  await restore([expiring("ahead", exportedAt + 5_000)], { exportedAt });
  expect((await until(keys.get("ahead"))).ttlMs).toBeCloseTo(5_000, -2);
});

it("an import stops at a full store, and writes nothing if a value is too large", async () => {
  const { peer, open, restore, keys, contentOf, network } = await started(oneMachine);
  await open(peer, "app", { maxBytes: 50_000 });
  await network.advance(1_000);
  const saved = ["a", "b", "c"].map((key) => ({ key, text: `"${large}"`, version: 1 }));
  const huge = { key: "z", text: `"${large.repeat(60)}"`, version: 1 };
  await expect(restore([...saved, huge])).rejects.toMatchObject({ code: "too-large" });
  expect(await contentOf(keys)).toEqual({});
  await expect(restore(saved)).rejects.toMatchObject({
    code: "busy",
    message: expect.stringContaining("maxBytes is 50000"),
  });
});
