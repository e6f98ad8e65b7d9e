import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createTestNetwork, type ElectedTask, type Peer, type TestNetwork } from "../../../../src/index.ts";
import { Topics } from "../../../../src/protocol/core/topics/topics.ts";
import { aborted, byGossip, Runs } from "./runs.ts";
import { peerWithWarnings } from "./warnings.ts";

const never = () => new Promise(() => {});

/** Lets all peers ask for the task at the same moment. Returns the one that runs it. */
async function elected(network: TestNetwork, runs: Runs, task?: ElectedTask): Promise<Peer> {
  await network.advance(3_000);
  for (const peer of network.peers) runs.elect(peer, task);
  await network.advance(2_000);
  expect(runs.started).toHaveLength(1);
  return runs.running[0]!;
}

const seeds = Array.from({ length: 20 }, (_, index) => index + 1);

describe("elect", () => {
  test("a process that is alone runs the task at once", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const runs = new Runs();
    runs.elect(network.peers[0]);
    await network.advance(50);
    expect(runs.running).toEqual([network.peers[0]]);
  });

  test.each(seeds)("a task that only the worker asks for runs there, beside an API (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 0, randomSeed });
    network.addPeer({ service: "api" });
    const worker = network.addPeer({ service: "worker" });
    await network.advance(3_000);
    const runs = new Runs();
    runs.elect(worker);
    await network.advance(30_000);
    expect(runs.running).toEqual([worker]);
    expect(runs.started).toHaveLength(1);
  });

  test.each(seeds)("of five processes that ask within moments, only one starts (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 5, randomSeed });
    await network.advance(3_000);
    const runs = new Runs();
    for (const peer of network.peers) {
      runs.elect(peer);
      await network.advance(7 * (randomSeed - 1));
    }
    await network.advance(10_000);
    expect(runs.started).toHaveLength(1);
    expect(runs.running).toHaveLength(1);
  });

  test.each(seeds.slice(0, 8))("the task stays where it is while others join (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 1, randomSeed });
    const runs = new Runs();
    const first = await elected(network, runs);
    for (let count = 0; count < 4; count++) runs.elect(network.addPeer());
    await network.advance(10_000);
    expect(runs.started).toHaveLength(1);
    expect(runs.running).toEqual([first]);
  });

  test.each(seeds.slice(0, 8))("a rolling restart never runs the task twice (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 3, seeds: 1, randomSeed });
    const runs = new Runs();
    await elected(network, runs);
    for (const peer of [...network.peers]) {
      await network.until(peer.drain());
      runs.elect(network.addPeer());
      await network.advance(1_500);
      expect(runs.running).toHaveLength(1);
    }
    expect(runs.most).toBe(1);
  });

  test.each([
    [3_000, 1],
    [7_000, 2],
  ])("a newcomer waits five seconds for the topics of the others (late by %i ms)", async (lateMs, count) => {
    await using network = await createTestNetwork({ peers: 1 });
    const runs = new Runs();
    await elected(network, runs);
    const unknown = vi.spyOn(Topics.prototype, "of").mockReturnValue(undefined);
    onTestFinished(() => unknown.mockRestore());
    runs.elect(network.addPeer());
    await network.advance(lateMs);
    unknown.mockRestore();
    await network.advance(10_000);
    expect(runs.started).toHaveLength(count);
  });

  test("tasks with different names spread over the processes", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    await network.advance(3_000);
    const started = [];
    const names = Array.from({ length: 40 }, (_, index) => `shard ${index}`);
    for (const peer of network.peers)
      for (const name of names) peer.elect(name, () => started.push({ name, peer }), byGossip);
    await network.advance(5_000);
    expect(started.map(({ name }) => name).sort()).toEqual(names.sort());
    expect(new Set(started.map(({ peer }) => peer)).size).toBe(3);
  });

  test("a task that returns keeps its role and its signal, and is not called again", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    const runs = new Runs();
    const leader = await elected(network, runs, () => {});
    await network.advance(120_000);
    expect(runs.started).toHaveLength(1);
    expect(runs.running).toEqual([leader]);
    await network.until(leader.drain());
    await network.advance(1_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });

  test("an election shows in no list of topics or workers", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    await elected(network, new Runs());
    const survey = await network.until(network.peers[0].topics());
    expect(survey.flatMap(({ topics }) => topics)).toEqual([]);
  });

  test("invalid calls are refused with their cause", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers;
    expect(() => peer.elect("", never)).toThrow("a name needs at least one character");
    expect(() => peer.elect("report")).toThrow("the task must be a function");
    expect(() => peer.elect("report", never, { where: {} })).toThrow("there is no option where");
    expect(() => peer.elect("report", never, { onError: 1 })).toThrow("onError must be a function");
    expect(() => network.addPeer({ observer: true }).elect("report", never)).toThrow("an observer can't be elected");
    peer.elect("é".repeat(127), never, byGossip);
    expect(() => peer.elect("é".repeat(127), never)).toThrow("already has a task");
    for (let count = 1; count < 1_024; count++) peer.elect(`${count}`, never, byGossip);
    expect(() => peer.elect("one more", never)).toThrow("1024 elections, which is the limit");
    await peer.close();
    expect(() => peer.elect("report", never)).toThrow("closed");
  });
});

describe("the handover of an elected task", () => {
  test.each(["drain", "close", "withdraw"])("at a %s, the successor waits until the task has ended", async (how) => {
    await using network = await createTestNetwork({ peers: 1 });
    const [leader] = network.peers;
    const runs = new Runs();
    let finish: () => void;
    const withdraw = runs.elect(leader, () => new Promise<void>((resolve) => (finish = resolve)));
    await network.advance(1_000);
    const other = network.addPeer();
    runs.elect(other);
    await network.advance(3_000);
    let isOver = false;
    const ended = Promise.resolve(how === "withdraw" ? withdraw() : leader[how]({ timeoutMs: 20_000 }));
    void ended.then(() => (isOver = true));
    await network.advance(5_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true]);
    expect(isOver).toBe(how === "withdraw");
    finish();
    await network.until(ended);
    await network.advance(1_000);
    expect(runs.running).toEqual([other]);
  });

  test("a close aborts the task while it can still use the peer", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const [leader, other] = network.peers;
    const heard = [];
    other.listen("news", (message) => void heard.push(message.text()));
    new Runs().elect(leader, (signal) => signal.addEventListener("abort", () => leader.publish("news", "bye")));
    await network.advance(3_000);
    await network.until(leader.close());
    await network.advance(1_000);
    expect(heard).toEqual(["bye"]);
  });

  test("a process that drains starts no task", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers;
    const runs = new Runs();
    peer.onDrain(never);
    peer.drain().catch(() => {});
    runs.elect(peer);
    await network.advance(10_000);
    expect(runs.started).toEqual([]);
  });

  test("a process that withdraws and asks again runs its new task after the old one", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers;
    const runs = new Runs();
    let finish: () => void;
    const withdraw = runs.elect(peer, () => new Promise<void>((resolve) => (finish = resolve)));
    await network.advance(1_000);
    withdraw();
    runs.elect(peer);
    withdraw();
    await network.advance(3_000);
    expect(runs.running).toEqual([]);
    finish();
    await network.advance(1_000);
    expect(runs.running).toEqual([peer]);
  });

  test("a task that ignores its signal delays its successor by ten seconds, and no later drain", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [other] = network.peers;
    const [leader, warnings] = peerWithWarnings(network);
    const runs = new Runs();
    const withdraw = runs.elect(leader, never);
    await network.advance(3_000);
    runs.elect(other);
    withdraw();
    await network.advance(9_500);
    expect(runs.running).toEqual([]);
    await network.advance(1_500);
    expect(runs.running).toEqual([other]);
    await network.until(leader.drain(), { limitMs: 1_000 });
    expect(warnings).toEqual([expect.stringContaining('task "report" has not ended 10 s after its signal')]);
  });

  test("a drain gives up on such a task at its timeout, without failing", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const runs = new Runs();
    const leader = await elected(network, runs, never);
    const begunAt = network.now;
    await network.until(leader.drain({ timeoutMs: 15_000 }));
    expect(Math.round((network.now - begunAt) / 1_000)).toBe(15);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });

  test.each(seeds.slice(0, 5))("after a crash, exactly one other process takes over (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 4, randomSeed });
    const runs = new Runs();
    network.crash(await elected(network, runs));
    await network.advance(10_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });

  test("a short stall moves nothing", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    const runs = new Runs();
    const leader = await elected(network, runs);
    network.freeze(leader);
    await network.until(network.peers.find((peer) => peer !== leader).once("suspect"));
    network.thaw(leader);
    await network.advance(30_000);
    expect(runs.started).toHaveLength(1);
  });

  test.each([
    [2, 30_000],
    [3, 30_000],
    [3, 400_000],
  ])("a process of %i that returns from a freeze of %i ms aborts its task", async (peers, forMs) => {
    for (const randomSeed of seeds.slice(0, 4)) {
      await using network = await createTestNetwork({ peers, randomSeed });
      const runs = new Runs();
      const leader = await elected(network, runs);
      network.freeze(leader);
      await network.advance(forMs);
      expect(runs.running).toHaveLength(2);
      network.thaw(leader);
      await network.until(() => runs.started[0].signal.aborted, { limitMs: 10_000 });
      await network.advance(30_000);
      expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
    }
  });

  test("a frozen standby does not keep the task from the others", async () => {
    for (const randomSeed of seeds.slice(0, 6)) {
      await using network = await createTestNetwork({ peers: 0, randomSeed });
      for (let count = 0; count < 3; count++) network.addPeer({ maxPauseMs: 120_000 });
      const runs = new Runs();
      const leader = await elected(network, runs);
      const [frozen, last] = network.peers.filter((peer) => peer !== leader);
      network.freeze(frozen);
      await network.until(leader.close());
      await network.advance(15_000);
      expect(runs.running).toEqual([last]);
    }
  });

  test.each(seeds.slice(0, 5))("each side of a partition runs it, and one after it (seed %i)", async (randomSeed) => {
    await using network = await createTestNetwork({ peers: 4, randomSeed });
    const runs = new Runs();
    await elected(network, runs);
    network.partition(network.peers.slice(0, 2));
    await network.advance(60_000);
    expect(runs.running).toHaveLength(2);
    network.heal();
    await network.advance(90_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });

  test("of two runs that began in the same millisecond, one stays", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    network.partition([network.peers[0]]);
    await network.advance(120_000);
    const runs = new Runs();
    for (const peer of network.peers) runs.elect(peer);
    await network.advance(1_000);
    expect(runs.running).toHaveLength(2);
    network.heal();
    await network.advance(120_000);
    expect(runs.started).toHaveLength(2);
    expect(runs.running).toHaveLength(1);
  });
});

describe("an elected task that fails", () => {
  const failure = new Error("no database");
  const throws = () => {
    throw failure;
  };

  test.each([
    ["throws", throws],
    ["rejects", async () => throws()],
  ])("if it %s, its signal is aborted, and another process takes over", async (_how, task) => {
    await using network = await createTestNetwork({ peers: 2 });
    const [broken, healthy] = network.peers;
    const runs = new Runs();
    const errors = [];
    runs.elect(broken, task, { onError: (error) => errors.push(error) });
    await network.until(() => errors.length > 0);
    runs.elect(healthy);
    await network.advance(60_000);
    expect(runs.running).toEqual([healthy]);
    expect(errors).toEqual([failure]);
  });

  test("a process that is alone tries again, with pauses that double up to 30 s", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const times = [];
    network.peers[0].elect("report", throws, { ...byGossip, onError: () => times.push(network.now) });
    await network.advance(100_000);
    const pauses = times.slice(1).map((time, index) => Math.round((time - times[index]) / 1_000));
    expect(pauses).toEqual([1, 2, 4, 8, 16, 30, 30]);
  });

  test("without onError, failures print one warning a minute, without passwords", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [peer, warnings] = peerWithWarnings(network);
    peer.elect("report", () => Promise.reject(new Error("postgres://app:hunter2@db is down")), byGossip);
    await network.advance(50_000);
    expect(warnings).toEqual([expect.stringContaining('task "report" has failed: postgres://app:***@db is down')]);
  });

  test("a call that the end of the peer cuts off is no error", async () => {
    await using network = await createTestNetwork({ peers: 0 });
    const [peer, warnings] = peerWithWarnings(network);
    peer.elect("report", () => peer.once("join"), byGossip);
    await network.advance(1_000);
    await network.until(peer.close());
    await network.advance(1_000);
    expect(warnings).toEqual([]);
  });

  test("the rejection that an abort causes is no error, but any other is", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const [peer] = network.peers;
    const errors = [];
    const onError = (error) => errors.push(error);
    peer.elect("reason", (signal) => aborted(signal).then(() => signal.throwIfAborted()), { ...byGossip, onError });
    peer.elect("call", (signal) => peer.once("join", { signal }), { ...byGossip, onError });
    peer.elect("cleanup", (signal) => aborted(signal).then(throws), { ...byGossip, onError });
    await network.advance(1_000);
    await network.until(peer.drain());
    expect(errors).toEqual([failure]);
  });
});

describe("a process that has started alone", () => {
  /** Starts a candidate that reaches nobody, and so runs the task. */
  async function loner(network: TestNetwork, runs: Runs): Promise<Peer> {
    const peer = network.addPeer();
    network.partition([peer]);
    runs.elect(peer);
    await network.until(() => runs.running.includes(peer), { limitMs: 60_000 });
    return peer;
  }

  test.each([1, 2, 3])("gives way to the healthy leader of %i processes", async (peers) => {
    for (const randomSeed of seeds.slice(0, 3)) {
      await using network = await createTestNetwork({ peers, randomSeed });
      const runs = new Runs();
      await elected(network, runs);
      await loner(network, runs);
      network.heal();
      await network.advance(30_000);
      expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([false, true]);
    }
  });

  test("gives way to a leader that was elected after its start", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const [runs, group] = [new Runs(), [...network.peers]];
    await loner(network, runs);
    for (const peer of group) runs.elect(peer);
    await network.advance(3_000);
    network.heal();
    await network.advance(30_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });

  test("keeps the task against a leader that was frozen meanwhile", async () => {
    await using network = await createTestNetwork({ peers: 1 });
    const runs = new Runs();
    const leader = await elected(network, runs);
    network.freeze(leader);
    await loner(network, runs);
    await network.advance(20_000);
    network.heal();
    network.thaw(leader);
    await network.advance(60_000);
    expect(runs.started.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });
});
