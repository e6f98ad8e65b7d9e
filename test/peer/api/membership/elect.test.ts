/** The everyday cases of `elect`. `elect.long.test.ts` has the races and partitions. */
import { expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";

test("one process runs the task, and another takes over after a drain and after a crash", async () => {
  await using network = await createTestNetwork({ peers: 3 });
  const runs: { peer: Peer; signal: AbortSignal }[] = [];
  for (const peer of network.peers) {
    const task = (signal: AbortSignal) => {
      runs.push({ peer, signal });
      return new Promise((resolve) => signal.addEventListener("abort", resolve));
    };
    peer.elect("report", task, { atLeast: 1 });
  }
  await network.advance(3_000);
  expect(runs).toHaveLength(1);

  await network.until(runs[0]!.peer.drain());
  await network.advance(1_000);
  expect(runs.map(({ signal }) => signal.aborted)).toEqual([true, false]);

  network.crash(runs[1]!.peer);
  await network.advance(10_000);
  expect(new Set(runs.map(({ peer }) => peer)).size).toBe(3);
});

test("the pause before a failed task restarts grows, and a long run resets it", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const starts: number[] = [];
  let fail: (error: Error) => void;
  const task = () => {
    if (starts.push(network.now) <= 6) throw new Error("failed at once");
    return new Promise((_resolve, reject) => (fail = reject));
  };
  network.peers[0]!.elect("report", task, { atLeast: 1, onError() {} });
  await network.until(() => starts.length === 7, { limitMs: 300_000 });
  expect(starts[6]! - starts[5]!).toBeGreaterThan(10_000);

  await network.advance(60_000);
  const failedAt = network.now;
  fail(new Error("failed after a minute"));
  await network.until(() => starts.length === 8, { limitMs: 300_000 });
  expect(starts[7]! - failedAt).toBeLessThan(3_000);
});

test("every peer can say which process runs a task, and candidates hear when it moves", async () => {
  await using network = await createTestNetwork({ peers: 3 });
  const [first, second, bystander] = network.peers as [Peer, Peer, Peer];
  const heard: unknown[] = [];
  second.on("elected", ({ name, peer }) => heard.push([name, peer.id]));
  const named = () => network.peers.map((peer) => peer.electedPeer("report")?.id);
  expect(named()).toEqual([undefined, undefined, undefined]);
  const withdraw = first.elect("report", () => {}, { atLeast: 1 });
  await network.advance(3_000);
  second.elect("report", () => {}, { atLeast: 1 });
  await network.advance(1_000);
  expect(named()).toEqual([first.id, first.id, first.id]);
  withdraw();
  await network.advance(1_000);
  expect(bystander.electedPeer("report")).toMatchObject({ id: second.id, address: second.address });
  expect(heard).toEqual([first, second].map(({ id }) => ["report", id]));
});
