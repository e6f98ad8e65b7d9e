/** How long a lock lasts, and that locks work beside a full store. */
import { describe, expect, test, vi } from "vitest";
import { type Lock, localStores } from "../../../src/durable/keys/index.ts";
import { Lane } from "../../../src/durable/queue/client/lane.ts";
import { openShards } from "../../../src/durable/shards/index.ts";
import { atEnd } from "../../support/cleanup.ts";
import { deployment, layouts, oneMachine } from "./support.ts";

describe.each(layouts)("on %s", (_name, layout) => {
  test.each([0, 1])("holder %i keeps its lock while it computes for twenty seconds", async (at) => {
    const { peers, open, until, network } = await deployment(layout);
    const lock = await until((await open(peers[at]!)).lock("report"));
    let next: Lock | undefined;
    const other = await open(peers[1 - at]!);
    const take = (): Promise<Lock> => other.lock("report").catch(take);
    const taking = take().then((taken) => (next = taken));
    await network.advance(1_000);
    network.freeze(peers[at]!);
    await network.advance(20_000);
    network.thaw(peers[at]!);
    await network.advance(60_000);
    expect([lock.signal.aborted, next]).toEqual([false, undefined]);
    await until(Promise.all([lock.release(), taking]));
  });

  test("a frozen holder loses its lock after its pause, or after its ttlMs", async () => {
    const { peers, start, open, until, network } = await deployment(layout);
    const frozen = start("a");
    const [keys, other] = [await open(frozen), await open(peers[1]!)];
    await until(other.get("ready"));
    const locks = await until(Promise.all([keys.lock("short", { ttlMs: 8_000 }), keys.lock("long")]));
    network.freeze(frozen);
    const frozenAt = network.now;
    const secondsUntil = (name: string) => other.lock(name).then(() => Math.round((network.now - frozenAt) / 1_000));
    expect(await until(Promise.all([secondsUntil("short"), secondsUntil("long")]))).toEqual([8, 30]);
    network.thaw(frozen);
    expect(locks.map(({ signal }) => signal.aborted)).toEqual([true, true]);
  });

  test.each([0, 1])("the lock of killed process %i is free long before its lease ends", async (killed) => {
    const { peers, open, until, network } = await deployment(layout);
    await until((await open(peers[killed]!)).lock("report", { ttlMs: 600_000 }));
    const next = (await open(peers[1 - killed]!)).lock("report");
    await network.advance(3_000);
    network.crash(peers[killed]!);
    const killedAt = network.now;
    await until(next);
    expect(network.now - killedAt).toBeLessThan(5_000);
  });
});

test("a script gets the lock of an earlier one that was killed, although another has run in between", async () => {
  const { peers, start, open, until, network } = await deployment({ dataDir: "a", peers: 1 });
  await until((await open(peers[0]!)).lock("report"));
  network.crash(peers[0]!);
  await network.advance(3_600_000);
  await until(start("a").drain());
  const lock = await until((await open(start("a"))).lock("report", { waitMs: 0 }));
  expect(lock.signal.aborted).toBe(false);
});

test("restarts of a directory do not keep the lock of a frozen client for ever", async () => {
  const { peers, start, open, until, network } = await deployment({ dataDir: "a", peers: 1 });
  let [server] = peers;
  await until((await open(server!)).get("ready"));
  const frozen = start(undefined);
  await until((await open(frozen)).lock("report", { ttlMs: 20_000 }));
  network.freeze(frozen);
  const held: number[] = [];
  for (let restart = 0; restart < 8; restart++) {
    network.crash(server!);
    server = start("a");
    await until((await open(server)).get("ready"));
    await network.advance(4_500);
    held.push(localStores(server)[0]!.status!.locks);
  }
  expect([held[2], held.at(-1)]).toEqual([1, 0]);
});

test("a handover makes only the waiters of that lock ask again", async () => {
  const { peers, open, until, network } = await deployment(oneMachine);
  const [one, other] = [await open(peers[0]!), await open(peers[1]!)];
  const names = ["hot", ...Array.from({ length: 20 }, (_none, at) => `account/${at}`)];
  const [hot] = await until(Promise.all(names.map((name) => one.lock(name))));
  const [next] = names.map((name) => other.lock(name).catch(() => {}));
  await network.advance(200);
  const push = vi.spyOn(Lane.prototype, "push");
  atEnd(() => push.mockRestore());
  await until(Promise.all([hot!.release(), next]));
  const asked = push.mock.calls.filter(([command]) => command === "takeLock").map(([, args]) => args);
  expect(asked).toMatchObject([{ name: "hot" }]);
});

async function fullCache() {
  const world = await deployment({ peers: 0 });
  const { start, open, until, disk } = world;
  disk("a").volume.capacityBytes = 10_000_000;
  const peers = [start("a"), start("a")];
  const cache = await open(peers[0]!, "cache");
  let pages = 0;
  for (const size of [500_000, 20_000, 500]) {
    const put = () => cache.set(`page/${pages++}`, "x".repeat(size), { ttlMs: 3_600_000 });
    while (await until(put().catch(({ code }) => void expect(code).toBe("busy")))) expect(pages).toBeLessThan(200);
  }
  return { ...world, peers, cache };
}

test("a full store stops no other store, lock, election or shard", async () => {
  const { peers, open, until, network, cache } = await fullCache();
  const sessions = await open(peers[1]!, "sessions");
  await until(Promise.all(Array.from({ length: 20 }, (_none, at) => sessions.set(`id-${at}`, "x".repeat(1_000)))));
  await until(cache.lock("crawler", { waitMs: 0 }));
  const [task, shard] = [vi.fn(), vi.fn()];
  for (const peer of peers) {
    peer.elect("cleanup", task);
    openShards(peer, "rooms", { count: 6 }).host(shard);
  }
  await network.advance(20_000);
  expect(task).toHaveBeenCalledOnce();
  expect(shard.mock.calls.length).toBeGreaterThanOrEqual(6);
});
