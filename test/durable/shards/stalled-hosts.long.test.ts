/** The shards of a host of `serve` move while it stalls, and those of other hosts stay. */
import { describe, expect, test } from "vitest";
import { openShards, type StatefulCall } from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import { recoveryMs } from "../../../src/durable/shards/stalls.ts";
import type { Peer, TestNetwork } from "../../../src/index.ts";
import { callAll, counter, keyAt, keys, networkOf, outcomeOf, type Server, serve } from "./served.ts";

const threeMachines = ["a", "b", "c"];

/** Three hosts that have answered one call for each key. */
async function hostsOn(dataDirs: readonly string[], start: (peer: Peer) => Server = (peer) => serve(peer)) {
  const network = await networkOf(...dataDirs);
  const hosts = network.peers.map(start) as [Server, Server, Server];
  await network.advance(5_000);
  expect(await callAll(network, hosts[0])).toEqual([1]);
  await network.advance(5_000);
  return { network, hosts };
}

async function stall(network: TestNetwork, { peer }: Server, forMs: number): Promise<void> {
  network.freeze(peer);
  await network.advance(forMs);
  network.thaw(peer);
}

const countsOf = ({ peer }: Server) => new Runtime(peer).countsOf("rooms");
const openShardsOf = (hosts: readonly Server[]): number[] => hosts.map((host) => countsOf(host).open);

describe.each([
  ["three machines", threeMachines],
  ["one machine", ["a", "a", "a"]],
])("on %s", (_where, dataDirs) => {
  test.each([0, 1, 2])("calls with retry are answered within ten seconds while host %i is frozen", async (index) => {
    const { network, hosts } = await hostsOn(dataDirs);
    const caller = hosts[(index + 1) % 3]!;
    const frozenAt = network.now;
    network.freeze(hosts[index]!.peer);
    const calls = keys.map((key) => outcomeOf(caller.rooms.request(key, "", { retry: true })));
    expect(new Set(await network.until(Promise.all(calls)))).toEqual(new Set([2]));
    expect(network.now - frozenAt).toBeLessThan(10_000);
    // The frozen host still has those calls in its sockets.
    network.thaw(hosts[index]!.peer);
    await network.advance(15_000);
    expect([await callAll(network, caller, "read"), openShardsOf(hosts)]).toEqual([[2], [4, 4, 4]]);
  });
});

test("a call without retry follows its shard unless it has been sent, and then runs once when its host resumes", async () => {
  const { network, hosts } = await hostsOn(threeMachines);
  const client = openShards(network.addPeer(), "rooms", { count: 12 });
  await network.advance(3_000);
  const [key, frozenAt] = [keyAt(hosts[2]), network.now];
  network.freeze(hosts[2].peer);
  const sent = outcomeOf(client.request(key));
  await network.advance(4_000);
  expect(await network.until(outcomeOf(client.request(key)))).toBe(2);
  expect(network.now - frozenAt).toBeLessThan(10_000);
  network.thaw(hosts[2].peer);
  expect(await network.until(sent, { limitMs: 2_000 })).toBe(3);
});

test("a process without calls notices the stall too, so its first call does not wait", async () => {
  const { network, hosts } = await hostsOn(threeMachines);
  const client = openShards(network.addPeer(), "rooms", { count: 12 });
  await network.advance(3_000);
  const key = keyAt(hosts[2]);
  network.freeze(hosts[2].peer);
  await network.advance(10_000);
  expect(await network.until(outcomeOf(client.request(key)), { limitMs: 500 })).toBe(2);
  const placed = client.placement().map(({ peer, shards }) => `${peer.status} ${shards.length}`);
  expect(placed.sort()).toEqual(["alive 6", "alive 6", "suspect 0"]);
});

test("short stalls move no shard, and keep the order of calls", async () => {
  const { network, hosts } = await hostsOn(threeMachines);
  const [key, moves] = [keyAt(hosts[2]), hosts.map((host) => countsOf(host).moves)];
  const calls: Promise<unknown>[] = [];
  for (let round = 0; round < 4; round++, await network.advance(300)) {
    network.freeze(hosts[2].peer);
    for (let step = 0; step < 35; step++, await network.advance(100))
      calls.push(outcomeOf(hosts[0].rooms.request(key)));
    network.thaw(hosts[2].peer);
  }
  expect(await network.until(Promise.all(calls))).toEqual(calls.map((_, index) => index + 2));
  expect(hosts.map((host) => countsOf(host).moves)).toEqual(moves);
});

test("a host that stalls again and again gets its shards back only when that has ended", async () => {
  const { network, hosts } = await hostsOn(threeMachines);
  const key = keyAt(hosts[2]);
  for (let round = 0; round < 4; round++) {
    const call = outcomeOf(hosts[0].rooms.request(key));
    await stall(network, hosts[2], 5_000);
    await network.advance(1_000);
    expect([await network.until(call), openShardsOf(hosts)]).toEqual([round + 2, [6, 6, 0]]);
  }
  // An idle host may notice its last stall only when the recovery from the previous one ends.
  await network.advance(2 * recoveryMs);
  expect(openShardsOf(hosts)).toEqual([4, 4, 4]);
});

test("hosts that have all stalled answer as soon as they resume", async () => {
  const { network, hosts } = await hostsOn(["a", "a", "a"]);
  for (const { peer } of hosts) network.freeze(peer);
  await network.advance(8_000);
  for (const { peer } of hosts) network.thaw(peer);
  const thawedAt = network.now;
  expect(await callAll(network, hosts[0])).toEqual([2]);
  expect(network.now - thawedAt).toBeLessThan(1_000);
});

test("a call that blocks each host that runs it is sent to only one further host", async () => {
  const ranAt: Peer[] = [];
  const { network, hosts } = await hostsOn(threeMachines, (peer) =>
    serve(peer, async (call: StatefulCall<number>) => {
      if (call.text() !== "block") return counter(call);
      const runtime = new Runtime(peer);
      ranAt.push(peer);
      runtime.after(1, () => network.freeze(peer));
      await runtime.sleep(10);
      return counter(call);
    }),
  );
  const client = openShards(network.addPeer(), "rooms", { count: 12 });
  await network.advance(3_000);
  const call = outcomeOf(client.request(keyAt(hosts[2]), "block", { retry: true, timeoutMs: 25_000 }));
  await network.advance(9_000);
  network.thaw(hosts[2].peer);
  expect([await network.until(call), ranAt.length]).toEqual(["timeout", 2]);
});

test("the signal of a call with retry still cancels it", async () => {
  const { network, hosts } = await hostsOn(threeMachines);
  const [key, controller] = [keyAt(hosts[2]), new AbortController()];
  network.freeze(hosts[2].peer);
  const call = outcomeOf(hosts[0].rooms.request(key, "", { retry: true, signal: controller.signal }));
  controller.abort();
  expect(await network.until(call, { limitMs: 100 })).toBe("aborted");
});

describe("a host that freezes between its write and whenStored", () => {
  async function frozenAfterWrite() {
    const network = await networkOf(...threeMachines);
    const told: number[] = [];
    const handler = (call: StatefulCall<number>) => {
      const reply = counter(call);
      call.whenStored(() => told.push(call.state!));
      if (call.text() === "freeze") new Runtime(frozen.peer).after(1, () => network.freeze(frozen.peer));
      return reply;
    };
    const [frozen, other] = [0, 1].map(() => serve(network.addPeer({ maxPauseMs: 30_000 }), handler)) as [
      Server,
      Server,
    ];
    await network.advance(8_000);
    const key = keyAt(frozen);
    const call = outcomeOf(other.rooms.request(key, "freeze"));
    await network.advance(10_000);
    return { network, frozen, told, call, next: () => network.until(outcomeOf(other.rooms.request(key))) };
  }

  test("runs the function if the state is still the latest", async () => {
    const { network, frozen, told, call } = await frozenAfterWrite();
    network.thaw(frozen.peer);
    expect([await network.until(call), told]).toEqual([1, [1]]);
  });

  test("does not run it after that of a later call", async () => {
    const { network, frozen, told, call, next } = await frozenAfterWrite();
    expect(await next()).toBe(2);
    network.thaw(frozen.peer);
    expect([await network.until(call), told]).toEqual(["gone", [2]]);
  });
});

test.each(["host", "serve with atLeast"])("the shards of %s stay with a host within its maxPauseMs", async (how) => {
  const network = await networkOf(...threeMachines);
  const all = network.peers.map((peer) => {
    const rooms = openShards(peer, "rooms", { count: 12, atLeast: how === "host" ? undefined : 2 });
    if (how === "host") rooms.host(() => ({ answer: () => "" }));
    else rooms.serve(counter);
    return new Runtime(peer).countsOf("rooms");
  });
  await network.advance(15_000);
  network.freeze(network.peers[2]!);
  await network.advance(25_000);
  expect(all.map(({ open }) => open)).toEqual([4, 4, 4]);
});
