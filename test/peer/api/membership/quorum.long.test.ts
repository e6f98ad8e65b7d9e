/** The option `atLeast` of `elect`. */
import { expect, test, vi } from "vitest";
import { createTestNetwork, type Peer, type TestNetwork } from "../../../../src/index.ts";
import { PeerServices } from "../../../../src/peer/api/peer-services.ts";
import { aborted, Runs } from "./runs.ts";

async function elected(network: TestNetwork, atLeast: number): Promise<{ runs: Runs; leader: Peer; others: Peer[] }> {
  const runs = new Runs();
  await network.advance(3_000);
  for (const peer of network.peers) runs.elect(peer, aborted, { atLeast });
  await network.advance(2_000);
  expect(runs.started).toHaveLength(1);
  const [leader] = runs.running;
  return { runs, leader, others: network.peers.filter((peer) => peer !== leader) };
}

test("the task waits for enough candidates, says so, and stops when too few are left", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const start = vi.spyOn(PeerServices.prototype, "start");
  const peer = network.addPeer();
  const stalls = [];
  (start.mock.contexts[0] as PeerServices).reportStall = (message) => void stalls.push(message);
  start.mockRestore();
  const runs = new Runs();
  runs.elect(peer, aborted, { atLeast: 2 });
  await network.advance(20_000);
  expect([runs.started, stalls]).toEqual([[], [expect.stringContaining('"report" waits until 2 of its candidates')]]);
  const withdraw = runs.elect(network.peers[0], aborted, { atLeast: 2 });
  await network.advance(1_500);
  expect(runs.running).toHaveLength(1);
  withdraw();
  await network.advance(1_000);
  expect(runs.running).toEqual([]);
});

test.each([
  [3, 1, 60_000],
  [3, 1, 15_000],
  [3, 1, 400_000],
  [5, 2, 60_000],
])("of %i processes, %i with the leader are cut off for %i ms, and no runs overlap", async (peers, cut, forMs) => {
  for (const randomSeed of [1, 2, 3]) {
    await using network = await createTestNetwork({ peers, randomSeed });
    const { runs, leader, others } = await elected(network, peers - cut);
    network.partition([leader, ...others.slice(0, cut - 1)]);
    await network.advance(5_000);
    expect(runs.started[0].signal.reason.message).toContain("candidates for the task are in contact");
    await network.advance(forMs);
    expect(others.slice(cut - 1)).toContain(runs.running[0]);
    network.heal();
    await network.advance(120_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
    expect(runs.most).toBe(1);
  }
});

test("the leader keeps its task while a standby is cut off or crashes", async () => {
  await using network = await createTestNetwork({ peers: 3 });
  const { runs, leader, others } = await elected(network, 2);
  for (const other of others) {
    network.partition([other]);
    await network.advance(30_000);
    network.heal();
    await network.advance(60_000);
  }
  network.crash(others[0]);
  await network.advance(30_000);
  expect([runs.started.length, runs.running]).toEqual([1, [leader]]);
});

test("two processes that need each other resume after a partition", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const { runs, leader } = await elected(network, 2);
  network.partition([leader]);
  await network.advance(200_000);
  expect(runs.running).toEqual([]);
  network.heal();
  await network.advance(120_000);
  expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
});

test("a pause within maxPauseMs does not end the task", async () => {
  await using network = await createTestNetwork({ peers: 0 });
  for (let count = 0; count < 3; count++) network.addPeer({ maxPauseMs: 20_000 });
  const { runs, leader } = await elected(network, 2);
  network.freeze(leader);
  await network.advance(15_000);
  network.thaw(leader);
  await network.advance(30_000);
  expect([runs.started.length, runs.running]).toEqual([1, [leader]]);
});

test("of two candidates that need each other, the standby's pause ends the task, which then starts again", async () => {
  await using network = await createTestNetwork({ peers: 0 });
  for (let count = 0; count < 2; count++) network.addPeer({ maxPauseMs: 20_000 });
  const { runs, others } = await elected(network, 2);
  network.freeze(others[0]);
  await network.advance(10_000);
  expect(runs.running).toEqual([]);
  network.thaw(others[0]);
  await network.advance(10_000);
  expect([runs.running.length, runs.most]).toEqual([1, 1]);
});

test("a leader that has stalled while it was cut off ends its task within 5 s after it resumes", async () => {
  await using network = await createTestNetwork({ peers: 0 });
  for (let count = 0; count < 3; count++) network.addPeer({ maxPauseMs: 30_000 });
  const { runs, leader } = await elected(network, 2);
  network.partition([leader]);
  network.freeze(leader);
  await network.advance(12_000);
  network.thaw(leader);
  await network.advance(5_000);
  expect(runs.running).not.toContain(leader);
});

test("a leader that resumes after a freeze does not say that it lacks candidates", async () => {
  const start = vi.spyOn(PeerServices.prototype, "start");
  await using network = await createTestNetwork({ peers: 3 });
  const stalls = [];
  for (const services of start.mock.contexts as PeerServices[])
    services.reportStall = (message) => void stalls.push(message);
  start.mockRestore();
  const { runs, leader } = await elected(network, 2);
  network.freeze(leader);
  await network.advance(15_000);
  network.thaw(leader);
  await network.advance(30_000);
  expect([runs.running.length, stalls]).toEqual([1, []]);
});

test("a drain hands the task over at once, and a crash after the wait", async () => {
  await using network = await createTestNetwork({ peers: 4 });
  const { runs, leader } = await elected(network, 2);
  await network.until(leader.drain());
  await network.advance(1_000);
  network.crash(runs.running[0]);
  await network.advance(4_500);
  expect(runs.running).toEqual([]);
  await network.advance(6_000);
  expect(runs.running).toHaveLength(1);
});

test("a process whose task has failed still counts", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const [broken, healthy] = network.peers;
  const runs = new Runs();
  for (const name of ["a", "b", "c", "d"]) {
    broken.elect(name, () => Promise.reject(new Error("no database")), { atLeast: 2, onError() {} });
    healthy.elect(name, (signal) => runs.started.push({ peer: healthy, signal }), { atLeast: 2 });
  }
  await network.advance(20_000);
  expect([runs.started.length, runs.running.length]).toEqual([4, 4]);
});

test("a process that lacks its quorum does not keep the task from one that needs none", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const [strict, lenient] = network.peers;
  const started = [];
  for (const name of ["a", "b", "c", "d"]) {
    strict.elect(name, () => started.push(strict), { atLeast: 3 });
    lenient.elect(name, () => started.push(lenient), { atLeast: 1 });
  }
  await network.advance(5_000);
  expect(started).toEqual([lenient, lenient, lenient, lenient]);
});

test.each([0, 1.5, "2", Number.NaN, Number.POSITIVE_INFINITY])("an atLeast of %s is refused", async (atLeast) => {
  await using network = await createTestNetwork({ peers: 1 });
  expect(() => network.peers[0].elect("report", aborted, { atLeast })).toThrow("atLeast must be a whole number");
});
