import { expect, test } from "vitest";
import { assign, shardOfKey } from "../../../src/durable/shards/assignment.ts";
import { openShards } from "../../../src/durable/shards/index.ts";
import { AnswerError, createTestNetwork, json } from "../../../src/index.ts";
import { loadsOf, Rooms } from "./rooms.ts";

test("shards pass their checkpoints on while a host joins and another drains", async () => {
  const rooms = await Rooms.start({ count: 5 });
  const first = await rooms.host();
  expect(await rooms.countAll()).toEqual([1]);
  const second = await rooms.host();
  expect(loadsOf(first, second)).toEqual([2, 3]);
  const placement = rooms.client.placement().map(({ peer, shards }) => [peer.id, new Set(shards)] as const);
  expect(new Map(placement)).toEqual(new Map([first, second].map(({ peer, running }) => [peer.id, running])));
  const drained = first.peer.drain();
  expect(await rooms.countAll()).toEqual([2]);
  await rooms.network.until(drained);
  expect([second.running.size, first.errors, second.errors]).toEqual([5, [], []]);
});

test("a shard with save is refused with the upgrade step", async () => {
  const rooms = await Rooms.start({ count: 1 });
  const host = await rooms.host({ open: () => ({ answer: () => "", save: () => "" }) as never });
  const message = expect.stringContaining("Use serve instead of host");
  expect(host.errors[0]).toMatchObject({ code: "bad-option", message });
  const call = rooms.client.request("key", "", { timeoutMs: 1_000 });
  await expect(rooms.network.until(call)).rejects.toMatchObject({ code: "timeout", message });
});

test("with atLeast, shards wait for enough hosts, survive a declared pause, and stop at a host that is cut off", async () => {
  const rooms = await Rooms.start({ count: 3, atLeast: 2 });
  const first = await rooms.host({ maxPauseMs: 30_000 });
  expect(first.running.size).toBe(0);
  await rooms.hosts(2);
  await rooms.countAll();
  expect(first.running.size).toBe(1);
  await rooms.stall(first, 6_000);
  expect(await rooms.countAll()).toEqual([2]);
  rooms.network.partition([first.peer]);
  await rooms.network.advance(5_000);
  expect([first.running.size, first.errors]).toMatchObject([0, [{ code: "alone" }]]);
});

test("one process alone answers its own calls, with their key, payload, headers and errors", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const rooms = openShards(network.peers[0]!, "rooms", { count: 8, atLeast: 1 });
  rooms.host((shard) => ({
    answer({ key, payload, headers }) {
      if (key === "") throw new AnswerError("no-room");
      return json([shard, key, [...payload], headers]);
    },
  }));
  const answer = await network.until(rooms.request("größe 🎲", Uint8Array.of(0, 255), { headers: { user: "ann" } }));
  expect(answer.json()).toEqual([rooms.shardOf("größe 🎲"), "größe 🎲", [0, 255], { user: "ann" }]);
  await expect(network.until(rooms.request(""))).rejects.toMatchObject({ code: "failed", detail: { code: "no-room" } });
});

test("bad arguments are refused with their cause", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const peer = network.peers[0]!;
  const rooms = openShards(peer, "rooms", { count: 8, atLeast: 1 });
  expect(openShards(peer, "rooms", { count: 8, atLeast: 1 })).toBe(rooms);
  expect(() => openShards(peer, "rooms", { count: 9 })).toThrow("with other options");
  expect(() => openShards(peer, "other", { count: 4_097 })).toThrow("the limit is 4096");
  expect(() => openShards(peer, "other", { count: 0 })).toThrow("count must be");
  expect(() => openShards(peer, "other", { count: 1, atleast: 2 } as never)).toThrow("no option atleast");
  expect(() => openShards(peer, "other*", { count: 1 })).toThrow("can't end with *");
  expect(() => openShards({} as never, "other", { count: 1 })).toThrow("needs a peer");
  expect(() => rooms.host({} as never)).toThrow("needs a function");
  expect(() =>
    openShards(network.addPeer({ observer: true }), "rooms", { count: 8, atLeast: 1 }).host(() => {}),
  ).toThrow("observer");
  rooms.host(() => {});
  expect(() => rooms.host(() => {})).toThrow("already hosts");
  for (const key of [7, "a\0b", "\ud800", "x".repeat(1_025)]) {
    await expect(rooms.request(key as string)).rejects.toMatchObject({ code: "bad-option" });
  }
  await expect(rooms.request("key", {} as never)).rejects.toMatchObject({ code: "bad-payload" });
  await network.close();
  await expect(rooms.request("key")).rejects.toMatchObject({ code: "closed" });
});

const hostsOf = (count: number): string[] => Array.from({ length: count }, (_, index) => `host-${index}`).sort();

test.each([
  [1, 3],
  [12, 5],
  [64, 8],
  [1_000, 30],
])("%i shards on %i hosts differ by at most one", (count, hosts) => {
  const owners = assign("rooms", count, hostsOf(hosts));
  const loads = hostsOf(hosts).map((_, host) => owners.filter((owner) => owner === host).length);
  expect([Math.min(...loads), Math.max(...loads)]).toEqual([Math.floor(count / hosts), Math.ceil(count / hosts)]);
});

test.each([
  [64, 4],
  [1_000, 29],
])("of %i shards on %i hosts, a new host moves less than twice its share", (count, hosts) => {
  const [before, after] = [hostsOf(hosts), hostsOf(hosts + 1)].map((names) =>
    assign("rooms", count, names).map((owner) => names[owner]),
  );
  expect(after!.filter((name, shard) => name !== before![shard]).length).toBeLessThan((2 * count) / (hosts + 1));
});

test("the placement of keys and shards is fixed, so that releases agree on it", () => {
  expect(["", "room-7", "größe 🎲"].map((key) => shardOfKey(key, 1_000))).toMatchInlineSnapshot(`
    [
      923,
      874,
      69,
    ]
  `);
  expect(assign("rooms", 12, hostsOf(3)).join("")).toMatchInlineSnapshot(`"022210110120"`);
});
