/** Crashes, partitions and processes that disagree. */
import { describe, expect, test } from "vitest";
import { type OpenShard, openShards } from "../../../src/durable/shards/index.ts";
import { json } from "../../../src/index.ts";
import { peerWithWarnings } from "../../peer/api/membership/warnings.ts";
import { type Host, loadsOf, Rooms } from "./rooms.ts";

describe("after a crash", () => {
  test("the host's shards open from their last checkpoint, and the others keep their memory", async () => {
    const rooms = await Rooms.start({ count: 4 });
    await rooms.host();
    await rooms.countAll();
    const second = await rooms.host();
    await rooms.countAll();
    const lost = new Set(second.running);
    rooms.network.crash(second.peer);
    const calls = rooms.keys.map((key) => rooms.client.request(key, "", { retry: true }));
    const counts = (await rooms.network.until(Promise.all(calls))).map((answer) => answer.json());
    expect(counts).toEqual(rooms.keys.map((_, shard) => (lost.has(shard) ? 2 : 3)));
    expect(second.running.size).toBe(0);
  });

  test("a call that may have run rejects with gone", async () => {
    const rooms = await Rooms.start({ count: 1 });
    const host = await rooms.host({ open: () => ({ answer: () => new Promise(() => {}) }) });
    const call = rooms.client.request("key");
    await rooms.network.advance(100);
    rooms.network.crash(host.peer);
    rooms.add();
    await expect(rooms.network.until(call)).rejects.toMatchObject({ code: "gone" });
  });
});

describe("in a partition", () => {
  test.each([
    ["frozen", 2],
    ["cut off", 2],
    ["frozen", 1],
    ["suspended", 1],
  ])(
    "the shards of a host that was %s, as one of %i, open again and so read the database again",
    async (fault, hosts) => {
      const rooms = await Rooms.start({ count: 4 });
      const database = new Map<string, number>();
      const open: OpenShard = () => {
        const cache = new Map(database);
        return {
          answer({ key }) {
            const count = (cache.get(key) ?? 0) + 1;
            for (const store of [cache, database]) store.set(key, count);
            return json(count);
          },
        };
      };
      const [first, known] = await rooms.hosts(hosts, { open });
      expect(await rooms.countAll()).toEqual([1]);
      if (fault !== "frozen") rooms.network.partition([first!.peer]);
      if (fault !== "cut off") rooms.network.freeze(first!.peer);
      const second = known ?? rooms.add({ open });
      await rooms.network.until(() => second.running.size === 4);
      expect(await rooms.countAll()).toEqual([2]);
      rooms.network.heal();
      if (fault !== "cut off") rooms.network.thaw(first!.peer);
      await rooms.network.until(() => second.running.size === 2, { limitMs: 200_000 });
      await rooms.network.advance(1_000);
      expect(await rooms.countAll()).toEqual([3]);
      expect(first!.errors.map(({ code }) => code)).toContain("aborted");
    },
  );

  test("with atLeast, a cut-off host aborts its shards before the majority opens them", async () => {
    const rooms = await Rooms.start({ count: 6, atLeast: 2 });
    const first = await rooms.host();
    expect(first.running.size).toBe(0);
    const hosts = [first, await rooms.host(), await rooms.host()];
    expect(loadsOf(...hosts)).toEqual([2, 2, 2]);
    rooms.network.partition([first.peer]);
    await rooms.network.until(() => first.running.size === 0, { limitMs: 5_000 });
    expect(loadsOf(...hosts)).toEqual([0, 2, 2]);
    await rooms.network.until(() => loadsOf(...hosts).join() === "0,3,3");
    expect(first.errors).toMatchObject([{ code: "alone" }]);
    await rooms.countAll();
    rooms.network.heal();
    await rooms.network.until(() => loadsOf(...hosts).join() === "2,2,2", { limitMs: 200_000 });
    expect(await rooms.countAll()).toEqual([2]);
  });

  test.each(["drain", "crash"] as const)(
    "with atLeast, the majority waits for a cut-off host whose last ping was answered by a host that has ended in a %s",
    async (how) => {
      const rooms = await Rooms.start({ count: 6, atLeast: 2 });
      const [cutOff, replaced, other] = [await rooms.host(), await rooms.host(), await rooms.host()];
      rooms.network.partition([cutOff.peer, replaced.peer]);
      const isDead = ({ peer }: Host): boolean =>
        other.peer.peers().some(({ id, status }) => id === peer.id && status === "dead");
      await rooms.network.until(() => isDead(cutOff) && isDead(replaced), { limitMs: 200_000 });
      await rooms.network.advance(6_000);
      if (how === "crash") rooms.network.crash(replaced.peer);
      else await rooms.network.until(replaced.peer.drain());
      const next = rooms.add();
      expect(cutOff.running.size).toBeGreaterThan(0);
      await rooms.network.until(() => next.running.size + other.running.size > 0, { limitMs: 7_000 });
      expect(cutOff.running.size).toBe(0);
    },
  );

  test("with atLeast, a host and its replacement don't count as two contacts", async () => {
    const rooms = await Rooms.start({ count: 10, atLeast: 3 });
    const [cutOff, replaced] = [await rooms.host(), await rooms.host()];
    const majority = [await rooms.host(), await rooms.host(), await rooms.host()];
    const spare = rooms.network.addPeer();
    await rooms.network.advance(6_000);
    rooms.network.partition([cutOff.peer, replaced.peer, spare]);
    await rooms.network.advance(3_000);
    rooms.network.crash(replaced.peer);
    rooms.add({ peer: spare });
    await rooms.network.until(() => cutOff.running.size === 0, { limitMs: 2_001 });
    await rooms.network.until(() => loadsOf(...majority).join() === "3,3,4");
  });

  test("with atLeast, new hosts don't wait if no host is dead, or if enough older ones answer", async () => {
    const rooms = await Rooms.start({ count: 6, atLeast: 2 });
    const open: OpenShard = () => ({ answer: () => "" });
    const hosts = [rooms.add({ open }), await rooms.host({ open })];
    expect(loadsOf(...hosts)).toEqual([3, 3]);
    rooms.network.crash((await rooms.host({ open })).peer);
    await rooms.network.until(() => loadsOf(...hosts).join() === "3,3");
    hosts.push(await rooms.host({ open }));
    expect(loadsOf(...hosts)).toEqual([2, 2, 2]);
  });

  test("with atLeast, a host that was frozen runs no call on its old state", async () => {
    const rooms = await Rooms.start({ count: 3, atLeast: 2 });
    const hosts = [await rooms.host(), await rooms.host(), await rooms.host()];
    await rooms.countAll();
    const key = rooms.keys[[...hosts[0]!.running][0]!]!;
    rooms.network.freeze(hosts[0]!.peer);
    await rooms.network.until(() => hosts[1]!.running.size + hosts[2]!.running.size === 3);
    for (const count of [1, 2, 3]) expect((await rooms.network.until(rooms.client.request(key))).json()).toBe(count);
    rooms.network.thaw(hosts[0]!.peer);
    expect((await rooms.network.until(hosts[0]!.shards.request(key))).json()).toBe(4);
  });
});

test("the first count applies until its last host has gone", async () => {
  const rooms = await Rooms.start({ count: 4 });
  const [first, odd, third] = [await rooms.host(), await rooms.host({ count: 7 }), await rooms.host()];
  const [peer, warnings] = peerWithWarnings(rooms.network);
  const oddCaller = openShards(peer, "rooms", { count: 9 });
  expect([await rooms.countAll(), await rooms.countAll(oddCaller)]).toEqual([[1], [2]]);
  expect(warnings).toEqual([expect.stringContaining("hosted with count 4, but this process has count 9")]);
  await rooms.network.until(first.peer.drain());
  expect([await rooms.countAll(odd.shards), odd.running.size, third.running.size]).toEqual([[3], 0, 4]);
  await rooms.network.until(third.peer.drain());
  await rooms.countAll();
  expect([odd.running.size, third.errors]).toEqual([7, []]);
});
