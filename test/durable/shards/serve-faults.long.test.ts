/** `serve` through deployments and faults. The checker mixes them at random. */
import { once } from "node:events";
import { describe, expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openShards, type StatefulCall } from "../../../src/durable/shards/index.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { simulateServed } from "../../../tools/checker/shards/served-run.ts";
import { callAll, counter, keyAt, keys, networkOf, outcomeOf, type Server, serve } from "./served.ts";

describe.each([
  ["one directory", ["a", "a", "a"]],
  ["three directories", ["a", "b", "c"]],
])("on %s", (_where, dataDirs) => {
  async function start(handler = counter) {
    const network = await networkOf(...dataDirs);
    const servers = network.peers.map((peer) => serve(peer, handler));
    await network.advance(5_000);
    expect(await callAll(network, servers[0]!)).toEqual([1]);
    const restart = (index: number, count = 12): Server =>
      serve(network.addPeer({ dataDir: dataDirs[index] }), handler, { count });
    return { network, servers: servers as [Server, Server, Server], restart };
  }

  test.each([12, 5])("a rolling restart to a count of %i fails no call, and runs each handler once", async (count) => {
    let runs = 0;
    const { network, servers, restart } = await start((call) => {
      runs++;
      return counter(call);
    });
    const rooms = openShards(network.addPeer({ dataDir: "a", observer: true }), "rooms", { count: 12 });
    for (const index of [0, 1, 2] as const) {
      const drained = servers[index].peer.drain();
      expect(await callAll(network, { rooms })).toEqual([2 + 2 * index]);
      await network.until(drained);
      servers[index] = restart(index, count);
      expect(await callAll(network, { rooms })).toEqual([3 + 2 * index]);
    }
    await network.advance(2_000);
    const placed = rooms.placement().flatMap(({ shards }) => shards);
    expect([runs, placed.length, servers.flatMap(({ errors }) => errors)]).toEqual([7 * keys.length, count, []]);
  });

  test.each(["crash", "drain"])("a %s of everything loses nothing", async (how) => {
    const { network, servers, restart } = await start();
    await network.until(Promise.all(servers.map(({ peer }) => (how === "crash" ? network.crash(peer) : peer.drain()))));
    const [next] = [0, 1, 2].map((index) => restart(index));
    expect(await callAll(network, next!)).toEqual([2]);
  });

  test("a crash loop loses nothing", async () => {
    const { network, servers, restart } = await start();
    for (let crashes = 1; crashes <= 3; crashes++) {
      network.crash(servers[1].peer);
      await network.advance(1_000);
      servers[1] = restart(1);
      expect(await callAll(network, servers[1])).toEqual([1 + crashes]);
    }
  });

  test("a host that resumes with a call under way neither replaces its successor's update, nor announces its own", async () => {
    const announced: unknown[] = [];
    const { network, servers } = await start(async (call) => {
      if (call.text() === "slow") await servers[2].sleep(100);
      call.whenStored(() => call.text() === "" || announced.push(call.text()));
      return counter(call);
    });
    const [healthy, , frozen] = servers;
    const key = keyAt(frozen);
    const slow = outcomeOf(frozen.rooms.request(key, "slow", { timeoutMs: 200_000 }));
    await network.advance(50);
    network.freeze(frozen.peer);
    await network.advance(45_000);
    for (const count of [2, 3]) expect(await callAll(network, healthy)).toEqual([count]);
    network.thaw(frozen.peer);
    expect([await network.until(slow), announced]).toEqual(["gone", []]);
    await network.advance(5_000);
    expect(await callAll(network, frozen)).toEqual([4]);
  });
});

async function threeMachines() {
  const network = await networkOf("a", "b", "c");
  const servers = network.peers.map((peer) => serve(peer)) as [Server, Server, Server];
  await network.advance(5_000);
  await callAll(network, servers[0]);
  return { network, servers };
}

test("in a partition, the majority goes on, and the minority neither writes nor reads, and is told why", async () => {
  const { network, servers } = await threeMachines();
  const [majority, , minority] = servers;
  const key = keyAt(minority);
  network.partition([minority.peer]);
  const atOnce = outcomeOf(minority.rooms.request(key, "read"));
  await network.advance(30_000);
  expect([await callAll(network, majority), await atOnce]).toEqual([[2], expect.stringMatching(/gone|timeout/)]);
  await expect(network.until(minority.rooms.request(key))).rejects.toMatchObject({
    code: "timeout",
    message: expect.stringContaining(`the store "shards/rooms" can't be read`),
  });
  network.heal();
  await network.advance(70_000);
  expect(await callAll(network, minority)).toEqual([3]);
});

test("hosts without a disk use the store of other machines, and a stalled one delays only its own keys", async () => {
  const network = await networkOf("a", "b", "c");
  await network.until(Promise.all(network.peers.map((peer) => openKeys(peer, "other"))));
  const [stalled, leaving, healthy] = [0, 1, 2].map(() => serve(network.addPeer({ maxPauseMs: 30_000 })));
  await network.advance(5_000);
  expect(await callAll(network, healthy!)).toEqual([1]);
  const moving = keys.filter((key) =>
    leaving!.rooms
      .placement()
      .some((host) => host.peer.id === leaving!.peer.id && host.shards.includes(healthy!.rooms.shardOf(key))),
  );
  network.freeze(stalled!.peer);
  void leaving!.stop();
  await network.advance(100);
  const calls = moving.map((key) => outcomeOf(healthy!.rooms.request(key)));
  expect(await network.until(Promise.race(calls), { limitMs: 2_000 })).toBe(2);
  network.thaw(stalled!.peer);
  expect(new Set(await network.until(Promise.all(calls)))).toEqual(new Set([2]));
});

test("a caller that was wrongly declared dead is told that its call may have taken effect", async () => {
  const network = await networkOf("a", "b", "c");
  const handler = (call: StatefulCall<number>) => once(call.signal, "abort").then(() => counter(call));
  serve(network.peers[0]!, handler, { timeoutMs: 60_000 });
  const caller = network.addPeer();
  await network.advance(5_000);
  const call = outcomeOf(openShards(caller, "rooms", { count: 12 }).request("room"));
  await network.advance(1_000);
  network.freeze(caller);
  await network.advance(15_000);
  network.thaw(caller);
  expect(await network.until(call)).toBe("gone");
});

test("without any data directory, calls never answer as if the state were empty, and name the store", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const { rooms, errors } = serve(network.peers[0]!);
  const message = expect.stringContaining('"shards/rooms"');
  await expect(network.until(rooms.request("room"))).rejects.toMatchObject({ code: "timeout", message });
  expect(errors[0]).toMatchObject({ message });
});

// The newcomers pass on the presence of a process whose record none of them has received.
test("no call waits when all processes are replaced before their successors have joined", async () => {
  const { violations } = await simulateServed({
    randomSeed: 3_100_242,
    latencyMaxMs: 60,
    seeds: 0,
    contacts: 0,
    slots: [],
    served: { machines: 1, count: 12, workMaxMs: 0, maxPauseMs: 30_000 },
    changes: [{ do: "recount", host: 15, forMs: 44, thenMs: 50 }],
    steps: [],
  });
  expect(violations).toEqual([]);
});
