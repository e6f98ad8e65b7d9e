/** Replicas that stall within their `maxPauseMs`: when the queue continues without them, and what it leaves to them. */
import { describe, expect, test } from "vitest";
import { localQueues, openQueue, type Queue } from "../../../src/durable/queue/index.ts";
import { addProcess, empty, type ProcessOptions, queueWorld, sleep } from "../queue/support/world.ts";

const later = { delayMs: 1e9 };

async function pausingWorld(count: number, { copies = 2, hasFiles = true } = {}) {
  const world = await queueWorld();
  const { network, runs } = world;
  async function start(processOptions: ProcessOptions = {}) {
    const { peer, options } = addProcess(network, processOptions, { maxPauseMs: 30_000 });
    const queue = await network.until(openQueue(peer, "mail", options));
    await network.advance(300);
    const work = (forMs: number, concurrency = 1) =>
      queue.work(
        async (job) => {
          runs.push(job.text());
          await sleep(peer, forMs);
        },
        { concurrency },
      );
    return { peer, queue, work };
  }
  const replicas: Awaited<ReturnType<typeof start>>[] = [];
  while (replicas.length < count)
    replicas.push(await start({ copies, ...(hasFiles ? { dataDir: `${replicas.length}` } : { store: true }) }));
  await network.advance(5_000);
  async function addMs(queue: Queue = world.client): Promise<number> {
    const calledAt = network.now;
    await network.until(queue.add("timed", { ...later, waitMs: 60_000 }));
    return network.now - calledAt;
  }
  const leaders = () => new Set(replicas.map(({ peer }) => localQueues(peer)[0]!.leader));
  return { ...world, start, replicas, addMs, leaders, status: () => network.until(world.client.status()) };
}

describe("a stalled leader", () => {
  test.each([
    [3, 2, true],
    [3, 2, false],
    [5, 2, true],
    [4, 3, true],
  ])("is replaced within 5 s, with %i replicas and %i copies (files: %s)", async (count, copies, hasFiles) => {
    const { network, replicas, addMs, add, counts, status } = await pausingWorld(count, { copies, hasFiles });
    await add(["before"], later);
    network.freeze(replicas[0]!.peer);
    const waits = [addMs(), addMs(replicas[1]!.queue), addMs(replicas[2]!.queue)];
    expect(Math.max(...(await Promise.all(waits)))).toBeLessThan(5_000);
    expect((await status()).leader).not.toBe(replicas[0]!.peer.id);
    network.thaw(replicas[0]!.peer);
    await network.advance(5_000);
    // It has now also received the calls that were given up.
    expect(await counts()).toEqual({ ...empty, delayed: 4 });
  });

  test("keeps its running job, while other jobs start at once", async () => {
    const { network, replicas, runs, add, counts } = await pausingWorld(3);
    replicas[0]!.work(1_000);
    await add(["held"]);
    await network.advance(100);
    network.freeze(replicas[0]!.peer);
    replicas[2]!.work(10);
    await add(["next"]);
    await network.advance(500);
    expect(runs).toEqual(["held", "next"]);
    await network.advance(22_000);
    expect(await counts()).toEqual({ ...empty, running: 1 });
    network.thaw(replicas[0]!.peer);
    await network.advance(10_000);
    expect([runs, await counts()]).toEqual([["held", "next"], empty]);
  });

  test("loses its running job when it exceeds its maxPauseMs", async () => {
    const { network, replicas, runs, add } = await pausingWorld(3);
    replicas[0]!.work(1_000);
    await add(["held"]);
    await network.advance(100);
    network.freeze(replicas[0]!.peer);
    replicas[2]!.work(10);
    await network.advance(45_000);
    expect(runs).toEqual(["held", "held"]);
  });

  test("is not waited for by a client that joins during the stall", async () => {
    const { network, replicas, start, addMs } = await pausingWorld(3);
    network.freeze(replicas[0]!.peer);
    await network.advance(8_000);
    expect(await addMs((await start()).queue)).toBeLessThan(5_000);
  });

  test("returns as a follower, and does not take the lead back when it starts a worker or drains", async () => {
    const { network, replicas, addMs, leaders, status, events } = await pausingWorld(3);
    network.freeze(replicas[0]!.peer);
    await addMs();
    const { leader } = await status();
    network.thaw(replicas[0]!.peer);
    await network.advance(2_000);
    replicas[0]!.work(0);
    await network.advance(1_000);
    expect(leaders()).toEqual(new Set([leader]));
    expect((await status()).replicas.find(({ id }) => id === replicas[0]!.peer.id)).toMatchObject({ isSynced: true });
    await network.until(replicas[0]!.peer.drain());
    expect(events).toEqual([]);
  });

  test("is replaced each time, when every new leader stalls in turn", async () => {
    const { network, replicas, addMs, counts } = await pausingWorld(3);
    for (let stall = 0; stall < 6; stall++) {
      const { peer } = replicas.find((one) => localQueues(one.peer)[0]!.role === "leader")!;
      network.freeze(peer);
      expect(await addMs()).toBeLessThan(5_000);
      network.thaw(peer);
      await network.advance(3_000);
    }
    expect(await counts()).toEqual({ ...empty, delayed: 6 });
  });

  test.each([5, 10, 20, 50, 300])("delays no further add if it runs for only %i ms between stalls", async (runsMs) => {
    const { network, replicas, addMs } = await pausingWorld(3);
    const { peer } = replicas[0]!;
    network.freeze(peer);
    await addMs();
    for (let stall = 0; stall < 4; stall++) {
      network.thaw(peer);
      await network.advance(runsMs);
      network.freeze(peer);
      expect(await addMs()).toBeLessThan(500);
      await network.advance(6_000);
    }
  });

  test.each([1_500, 2_000, 2_500, 2_900])("is replaced as quickly just after a stall of %i ms", async (firstMs) => {
    const { network, replicas, addMs } = await pausingWorld(3);
    network.freeze(replicas[0]!.peer);
    await network.advance(firstMs);
    network.thaw(replicas[0]!.peer);
    await network.advance(5);
    network.freeze(replicas[0]!.peer);
    expect(await addMs()).toBeLessThan(5_000);
  });

  test("is replaced although no process calls it, so that a delayed job starts", async () => {
    const { network, replicas, runs, add } = await pausingWorld(3);
    replicas[2]!.work(0);
    await add(["delayed"], { delayMs: 2_000 });
    await network.advance(500);
    network.freeze(replicas[0]!.peer);
    await network.advance(5_500);
    expect(runs).toEqual(["delayed"]);
  });

  test("keeps the lead after a short stall", async () => {
    const { network, client, replicas, leaders } = await pausingWorld(3);
    network.freeze(replicas[0]!.peer);
    const added = client.add("waiting", later);
    await network.advance(2_000);
    network.thaw(replicas[0]!.peer);
    await network.until(added);
    await network.advance(10_000);
    expect(leaders()).toEqual(new Set([replicas[0]!.peer.id]));
  });

  test.each([
    ["it is alone", 1, 1, 1],
    ["too few others remain", 2, 2, 1],
    ["its follower stalls too, so that the others may lack a confirmed call", 5, 2, 2],
  ])("is waited for if %s", async (_why, count, copies, stalls) => {
    const { network, client, replicas, leaders, counts } = await pausingWorld(count, { copies });
    const stalled = replicas.slice(0, stalls);
    for (const { peer } of stalled) network.freeze(peer);
    let isAdded = false;
    const added = client.add("late", { ...later, waitMs: 60_000 }).then(() => {
      isAdded = true;
    });
    await network.advance(25_000);
    expect(isAdded).toBe(false);
    for (const { peer } of stalled) network.thaw(peer);
    await network.until(added);
    expect([leaders(), await counts()]).toEqual([new Set([replicas[0]!.peer.id]), { ...empty, delayed: 1 }]);
  });
});

describe("a stalled follower", () => {
  test("holds up add for less than 5 s if it is the reserved replica", async () => {
    const { network, replicas, addMs } = await pausingWorld(3, { hasFiles: false });
    replicas[0]!.work(0);
    await network.advance(500);
    network.freeze(replicas[1]!.peer);
    expect(await addMs()).toBeLessThan(5_000);
  });

  test("does not hold up the handover of a leader", async () => {
    const { network, replicas, addMs, status } = await pausingWorld(4);
    network.freeze(replicas[1]!.peer);
    await network.advance(5_000);
    const drainedAt = network.now;
    await network.until(replicas[0]!.peer.drain());
    await addMs();
    expect(network.now - drainedAt).toBeLessThan(2_000);
    expect((await status()).leader).toBe(replicas[2]!.peer.id);
  });

  test("gets what it has missed when it returns", async () => {
    const { network, replicas, add } = await pausingWorld(3);
    network.freeze(replicas[1]!.peer);
    await network.advance(6_000);
    await add(["a", "b"], later);
    network.thaw(replicas[1]!.peer);
    await network.advance(3_000);
    expect(localQueues(replicas[1]!.peer)[0]).toMatchObject({ role: "follower", storedJobs: 2 });
  });
});
