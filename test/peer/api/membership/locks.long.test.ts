/** `elect` without `atLeast`: by gossip on one machine, with a lock on several, and refused without data directories. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { openKeys } from "../../../../src/durable/keys/index.ts";
import { createTestNetwork, type Peer, type TestNetwork, type TestNetworkOptions } from "../../../../src/index.ts";
import { PeerServices } from "../../../../src/peer/api/peer-services.ts";
import { aborted, Runs } from "./runs.ts";

const byDefault = { atLeast: undefined };
const machines = ["a", "b", "c"];

async function start(options: TestNetworkOptions = { dataDir: machines }): Promise<TestNetwork> {
  const network = await createTestNetwork({ latencyMs: [1, 3], ...options });
  onTestFinished(() => network.close());
  return network;
}

async function elected(network: TestNetwork, peers = network.peers) {
  const runs = new Runs();
  for (const peer of peers) runs.elect(peer, aborted, byDefault);
  await network.advance(10_000);
  expect(runs.started).toHaveLength(1);
  const leader = runs.running[0]!;
  return { runs, leader, others: peers.filter((peer) => peer !== leader) };
}

async function stall(network: TestNetwork, peers: readonly Peer[], forMs: number): Promise<void> {
  for (const peer of peers) network.freeze(peer);
  await network.advance(forMs);
  for (const peer of peers) network.thaw(peer);
}

test("several machines without directories refuse it, and the error says what to pass", async () => {
  const [peer] = (await start({ peers: 2 })).peers;
  const message = expect.stringMatching(/"report" would run on both sides.*Pass atLeast to elect.*or 1 to accept two/);
  expect(() => peer!.elect("report", aborted)).toThrow(expect.objectContaining({ code: "bad-option", message }));
  peer!.elect("report", aborted, { atLeast: 1 });
});

describe("on one machine", () => {
  test.each([0, 1])("with %i seeds, the task needs no other process, and a crash moves it at once", async (seeds) => {
    const network = await start({ dataDir: "a", seeds });
    const { runs, leader, others } = await elected(network);
    await stall(network, others, 20_000);
    await network.advance(5_000);
    expect([runs.started.length, runs.running]).toEqual([1, [leader]]);
    network.crash(leader);
    await network.advance(2_000);
    expect(runs.running).toHaveLength(1);
  });

  test("a run goes on while the network grows to three, and from then on needs its lock", async () => {
    const network = await start({ dataDir: "a", seeds: 1, peers: 1 });
    const { runs, leader } = await elected(network);
    for (const dataDir of ["b", "c"]) runs.elect(network.addPeer({ dataDir }), aborted, byDefault);
    await network.advance(30_000);
    expect([runs.started.length, runs.running]).toEqual([1, [leader]]);
    network.partition([leader]);
    await network.advance(60_000);
    expect([runs.started.length, runs.running.length, runs.most]).toEqual([2, 1, 1]);
  });

  test("a directory that has been one of several does not run the task alone after a restart", async () => {
    const network = await start({ dataDir: "a", seeds: 1, peers: 1 });
    const [first] = network.peers;
    const others = ["b", "c"].map((dataDir) => network.addPeer({ dataDir }));
    const { runs } = await elected(network, others);
    network.crash(first!);
    const restarted = network.addPeer();
    network.partition([restarted]);
    runs.elect(restarted, aborted, byDefault);
    await network.advance(60_000);
    expect([runs.running.length, runs.most]).toEqual([1, 1]);
  });
});

describe("on three directories", () => {
  test.each([1, 2, 3])("a leader that is cut off stops before its successor starts (seed %i)", async (randomSeed) => {
    const network = await start({ dataDir: machines, randomSeed });
    const { runs, leader, others } = await elected(network);
    network.partition([leader]);
    await network.advance(30_000);
    expect(runs.started[0]!.signal.reason.message).toContain("has lost the task's lock");
    expect(others).toContain(runs.running[0]);
    network.heal();
    await network.advance(90_000);
    expect([runs.started.map(({ signal }) => signal.aborted), runs.most]).toEqual([[true, false], 1]);
  });

  test("the task outlasts a declared pause of each process, and the crash of each standby", async () => {
    const network = await start();
    const { runs, leader, others } = await elected(network);
    for (const peer of [leader, ...others, leader]) {
      await stall(network, [peer], 20_000);
      await network.advance(10_000);
    }
    for (const peer of others) {
      network.crash(peer);
      await network.advance(10_000);
      network.addPeer({ dataDir: machines[network.peers.indexOf(peer)] });
      await network.advance(10_000);
    }
    expect([runs.started.length, runs.running]).toEqual([1, [leader]]);
  });

  test.each([
    ["within its pause", 20_000, 3_100],
    ["beyond its pause", 50_000, 10],
  ])("a leader that was cut off and frozen %s soon ends its task", async (_how, forMs, withinMs) => {
    const network = await start();
    const { runs, leader } = await elected(network);
    network.partition([leader]);
    await stall(network, [leader], forMs);
    await network.advance(withinMs);
    expect(runs.running).not.toContain(leader);
  });

  test("a drain hands the task over once it has ended, and a crash at the latest when the lock has expired", async () => {
    const network = await start();
    const runs = new Runs();
    const { promise: finished, resolve: finish } = Promise.withResolvers<void>();
    for (const peer of network.peers) runs.elect(peer, (signal) => aborted(signal).then(() => finished), byDefault);
    await network.advance(10_000);
    const [leader] = runs.running;
    const drained = leader!.drain();
    await network.advance(3_000);
    expect(runs.running).toEqual([]);
    finish();
    await network.advance(500);
    expect(runs.running).toHaveLength(1);
    await network.until(drained);
    network.addPeer({ dataDir: machines[network.peers.indexOf(leader!)] });
    await network.advance(10_000);
    network.crash(runs.running[0]!);
    await network.advance(10_000);
    expect(runs.running).toHaveLength(1);
  });

  test("without a majority the task stops, with one warning, and starts again when a directory returns", async () => {
    const started = vi.spyOn(PeerServices.prototype, "start");
    const network = await start();
    const warnings: string[] = [];
    for (const services of started.mock.contexts as PeerServices[]) services.warn = (text) => void warnings.push(text);
    started.mockRestore();
    const { runs, others } = await elected(network);
    for (const peer of others) network.crash(peer);
    await network.advance(120_000);
    expect(runs.running).toEqual([]);
    expect(warnings.filter((text) => text.includes("runs no elected task"))).toEqual([
      expect.stringContaining("hearsay queue recover"),
    ]);
    network.addPeer({ dataDir: machines[network.peers.indexOf(others[0]!)] });
    await network.advance(20_000);
    expect(runs.running).toHaveLength(1);
  });

  test("a drain without a majority does not wait for the store", async () => {
    const network = await start();
    const { leader, others } = await elected(network);
    for (const peer of others) network.crash(peer);
    await network.advance(2_000);
    await network.until(leader.drain({ timeoutMs: 1_500 }));
  });

  test("processes without a directory use the lock too", async () => {
    const network = await start();
    const { runs, leader, others } = await elected(network, [network.addPeer(), network.addPeer()]);
    network.partition([leader]);
    await network.advance(30_000);
    expect([runs.running, runs.most]).toEqual([others, 1]);
  });

  test("a candidate that can't get locks leaves the task to one that needs none", async () => {
    const network = await start({ seeds: 1, dataDir: ["a", "b"] });
    const [locking, lenient] = network.peers;
    const started: Peer[] = [];
    for (const name of ["a", "b", "c", "d"]) {
      locking!.elect(name, () => started.push(locking!));
      lenient!.elect(name, () => started.push(lenient!), { atLeast: 1 });
    }
    await network.advance(2_000);
    expect(started).toEqual([lenient, lenient, lenient, lenient]);
  });

  test("only a task without atLeast waits for its lock", async () => {
    const network = await start();
    const [peer] = network.peers;
    const keys = await network.until(openKeys(peer!, "hearsay/leaders"));
    const locks = await network.until(Promise.all([keys.lock("elect/plain"), keys.lock("elect/counted")]));
    const started: string[] = [];
    peer!.elect("plain", () => started.push("plain"));
    peer!.elect("counted", () => started.push("counted"), { atLeast: 1 });
    await network.advance(30_000);
    expect(started).toEqual(["counted"]);
    await network.until(locks[0].release());
    await network.advance(500);
    expect(started).toEqual(["counted", "plain"]);
  });
});
