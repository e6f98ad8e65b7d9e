/** `host` without `atLeast`. */
import { expect, onTestFinished, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openShards, type ShardsOptions } from "../../../src/durable/shards/index.ts";
import { createTestNetwork, type Peer, type TestNetworkOptions } from "../../../src/index.ts";

const count = 6;

async function start(options: TestNetworkOptions = { dataDir: ["a", "b", "c"] }) {
  const network = await createTestNetwork({ latencyMs: [1, 3], ...options });
  onTestFinished(() => network.close());
  const running = new Set<{ peer: Peer; shard: number }>();
  const seen = { openings: 0, overlaps: 0, errors: [] as string[] };
  const host = (peer: Peer, more: Partial<ShardsOptions> = {}) => {
    const shards = openShards(peer, "rooms", { count, ...more });
    shards.host(
      (shard, { signal }) => {
        const run = { peer, shard };
        seen.openings++;
        if (running.values().some((other) => other.shard === shard)) seen.overlaps++;
        running.add(run);
        signal.addEventListener("abort", () => running.delete(run));
        return { answer: () => peer.id };
      },
      { onError: ({ message }) => seen.errors.push(message) },
    );
    return shards;
  };
  const loads = (peers = network.peers) => peers.map((peer) => [...running].filter((run) => run.peer === peer).length);
  return { network, running, seen, host, loads };
}

test("several machines without directories refuse a host, but not a caller", async () => {
  const { network, host } = await start({ peers: 2 });
  const [peer, other] = network.peers;
  expect(() => host(peer!)).toThrow("Pass atLeast to openShards");
  host(other!, { atLeast: 1 });
  expect((await network.until(openShards(peer!, "rooms", { count }).request("key"))).text()).toBe(other!.id);
});

test("a host that is cut off closes its shards before the others open them, even hosts that never met it", async () => {
  const { network, seen, host, loads } = await start();
  const cutOff = network.addPeer();
  host(cutOff);
  await network.advance(10_000);
  network.partition([cutOff]);
  await network.advance(3_000);
  const newcomer = network.addPeer();
  host(newcomer);
  await network.advance(20_000);
  expect([loads([cutOff, newcomer]), seen.overlaps]).toEqual([[0, count], 0]);
  expect(seen.errors).toEqual([expect.stringContaining("needs a majority of the data directories")]);
  network.heal();
  await network.advance(90_000);
  expect([loads([cutOff, newcomer]), seen.overlaps]).toEqual([[3, 3], 0]);
});

test("a declared pause of any host closes no shard", async () => {
  const { network, seen, host, loads } = await start();
  for (const peer of network.peers) host(peer);
  await network.advance(10_000);
  const { openings } = seen;
  for (const peer of network.peers) {
    network.freeze(peer);
    await network.advance(20_000);
    network.thaw(peer);
    await network.advance(10_000);
  }
  expect([loads(), seen]).toEqual([[2, 2, 2], { openings, overlaps: 0, errors: [] }]);
});

test("a host that was replaced during its declared pause answers no call from its old shards", async () => {
  const { network, running, host, loads } = await start();
  const [paused, other] = [network.addPeer({ maxPauseMs: 30_000 }), network.addPeer()];
  const shards = host(paused);
  await network.advance(10_000);
  const old = [...running];
  network.partition([paused]);
  network.freeze(paused);
  host(other);
  await network.until(() => loads([other])[0] === count, { limitMs: 25_000 });
  network.heal();
  network.thaw(paused);
  const answered = shards.request("key").then(() => old.filter((run) => running.has(run)));
  expect(await network.until(answered)).toEqual([]);
});

test("drains, closes and crashes report nothing, and leave no entry behind", async () => {
  const { network, seen, host, loads } = await start();
  const hosts = Array.from({ length: 4 }, () => network.addPeer());
  for (const peer of hosts) host(peer);
  await network.advance(10_000);
  await network.until(hosts[0]!.drain());
  await network.advance(500);
  expect(loads(hosts)).toEqual([0, 2, 2, 2]);
  await network.until(hosts[1]!.close());
  await network.advance(500);
  expect(loads(hosts)).toEqual([0, 0, 3, 3]);
  network.crash(hosts[2]!);
  await network.advance(10_000);
  expect([loads(hosts), seen.overlaps, seen.errors]).toEqual([[0, 0, 0, count], 0, []]);
  const keys = await network.until(openKeys(network.peers[0]!, "hearsay/leaders"));
  expect(await network.until(Array.fromAsync(keys.list("hosts/")))).toHaveLength(1);
});

test("a host without a lock leaves its share to those that need none", async () => {
  const { network, host, loads } = await start({ seeds: 1, dataDir: ["a", "b"] });
  host(network.peers[0]!);
  host(network.peers[1]!, { atLeast: 1 });
  await network.advance(5_000);
  expect(loads()).toEqual([0, count]);
});

test("the host of one machine takes a lock when the network grows", async () => {
  const { network, seen, host, loads } = await start({ dataDir: "a", seeds: 1, peers: 1 });
  host(network.peers[0]!);
  await network.advance(10_000);
  expect(loads()).toEqual([count]);
  for (const dataDir of ["b", "c"]) host(network.addPeer({ dataDir }));
  await network.advance(20_000);
  expect([loads(), seen.errors]).toEqual([[2, 2, 2], []]);
  network.partition([network.peers[0]!]);
  await network.advance(30_000);
  expect([loads(), seen.overlaps]).toEqual([[0, 3, 3], 0]);
});
