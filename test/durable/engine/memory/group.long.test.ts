/** Groups in memory: their first start, their recovery, and the end of their replicas. */
import { describe, expect, test } from "vitest";
import { localQueues, openQueue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork } from "../../../../src/index.ts";
import { virtualWorld } from "../../../integrations/bullmq/virtual-world.ts";
import { empty, listed, numbers, queueWorld } from "../../queue/support/world.ts";

const later = { delayMs: 1e9 };

/** Replicas in the order of their start, so the first one leads. */
async function group(count: number, options = {}) {
  const world = await queueWorld();
  const all = [];
  while (all.length < count) all.push(await world.replica(options));
  const codes = () => world.events.map(({ code }) => code);
  return { ...world, all, codes, status: () => world.network.until(world.client.status()) };
}

test("two standbys that continue alone keep the pause and the limits", async () => {
  const { network, all, client } = await group(5);
  const rateLimit = { max: 5, perMs: 60_000 };
  await network.until(Promise.all([client.configure({ rateLimit }), client.pause()]));
  await network.advance(2_000);
  network.partition(all.slice(3).map(({ peer }) => peer));
  await network.advance(20_000);
  const { queue } = all[4];
  let runs = 0;
  queue.work(() => void runs++);
  await network.until(Promise.all(numbers(20).map(() => queue.add("a"))));
  await network.advance(5_000);
  expect([runs, await network.until(queue.settings())]).toEqual([0, { rateLimit }]);
  await network.until(queue.resume());
  await network.advance(5_000);
  expect(runs).toBe(5);
});

test("two standbys that continue alone keep the schedules, and repeat none of their runs", async () => {
  const { network, all, client, runs } = await group(5);
  await network.until(client.schedule("interval", "interval", { everyMs: 60_000 }));
  await network.until(client.schedule("cron", "cron", { cron: "0 0 1 1 *" }));
  await network.until(client.schedule("removed", "removed", { everyMs: 3_600_000 }));
  all[4].work();
  await network.advance(70_000);
  await network.until(client.unschedule("removed"));
  await network.advance(2_000);
  for (const { peer } of all.slice(0, 3)) network.crash(peer);
  await network.advance(20_000);
  const names = (await network.until(client.schedules())).map(({ name }) => name);
  expect([names, runs]).toEqual([["cron", "interval"], ["interval"]]);
  await network.advance(60_000);
  expect(runs).toEqual(["interval", "interval"]);
});

test("two standbys that continue alone keep a scheduler of BullMQ running", async () => {
  const { network, until, start } = await virtualWorld();
  const all = [];
  while (all.length < 5) {
    const factory = await start({ store: true });
    all.push({ ...factory, opened: factory.queue() });
    await network.advance(500);
  }
  await until(all[4].opened.upsertJobScheduler("tick", { every: 10_000 }));
  await network.advance(2_000);
  for (const { peer } of all.slice(0, 3)) network.crash(peer);
  await network.advance(20_000);
  const { run } = all[4].worker();
  for (let round = 0; round < 3; round++) {
    await run(1, "completed");
    await network.advance(10_000);
  }
  expect(await until(all[4].opened.getJobScheduler("tick"))).toMatchObject({ iterationCount: 4 });
});

test("replaced voters drop their copies, so that their recovery brings back no job and loses no schedule", async () => {
  const { network, all, client } = await group(5);
  await network.until(client.add("a", { ...later, key: "removed" }));
  // Each standby votes for a while, until the voter that it has replaced returns.
  for (const away of [[all[2]], [all[2], all[3]]]) {
    network.partition(away.map(({ peer }) => peer));
    await network.advance(20_000);
  }
  network.heal();
  await network.advance(20_000);
  const standbys = all.map(({ peer }) => peer).filter((peer) => localQueues(peer)[0].role === "standby");
  expect(standbys.map((peer) => localQueues(peer)[0].storedJobs)).toEqual([0, 0]);
  await network.until(Promise.all([client.remove("removed"), client.schedule("daily", "", { everyMs: 1e8 })]));
  network.partition(standbys);
  await network.advance(20_000);
  network.heal();
  await network.advance(20_000);
  expect(await network.until(client.get("removed"))).toBeUndefined();
  expect(await network.until(client.schedules())).toMatchObject([{ name: "daily" }]);
});

describe("a first start", () => {
  test("needs no time to pass in a lone process with one copy", async () => {
    const network = await createTestNetwork({ peers: 1 });
    const queue = await openQueue(network.peers[0]!, "mail", { store: true, copies: 1 });
    const before = network.now;
    await queue.add("a");
    const text = await new Promise((resolve) => queue.work((job) => resolve(job.text())));
    await queue.close();
    expect([text, network.now]).toEqual(["a", before]);
    await network.close();
  });

  test("gives replicas that start together one group, with the default limits", async () => {
    const { network, add, client } = await queueWorld();
    const peers = numbers(3).map(() => network.addPeer());
    await network.until(Promise.all(peers.map((peer) => openQueue(peer, "mail", { store: true }))));
    await add(["a"]);
    await network.advance(2_000);
    const status = await network.until(client.status());
    expect(status).toMatchObject({ copies: 2, maxJobs: 100_000, maxBytes: 2 ** 26, counts: { waiting: 1 } });
    expect(status.voting).toMatchObject({ needsMajority: false, failuresTolerated: 1 });
  });

  test("ignores the names of the replicas' services", async () => {
    const { network, add, client } = await queueWorld();
    for (const service of ["shop", "billing"]) await openQueue(network.addPeer({ service }), "mail", { store: true });
    await add(["a"]);
    const { replicas } = await network.until(client.status());
    expect(replicas.flatMap(({ services }) => services).sort()).toEqual(["billing", "shop"]);
  });

  test("takes no job with fewer replicas than copies, and says so", async () => {
    const { add } = await group(1);
    await expect(add(["a"], { waitMs: 2_000 })).rejects.toThrow("it needs 2 replicas, and 1 is missing");
  });
});

describe("a group that has lost its majority", () => {
  test.each([0, 1, 2])("waits for a second replica, and continues with the jobs of survivor %i", async (survivor) => {
    const { network, all, add, replica, counts, codes, status } = await group(3);
    await add(["a"], later);
    await network.advance(500);
    for (const [index, { peer }] of all.entries()) if (index !== survivor) network.crash(peer);
    await network.advance(60_000);
    expect([(await status()).missingCopies, codes()]).toEqual([1, []]);
    await replica();
    await add(["b"], later);
    expect([await counts(), codes()]).toEqual([{ ...empty, delayed: 2 }, ["queue-recovered"]]);
  });

  test("stores results at the survivor of two voters once the other has provably ended, and reports nothing", async () => {
    const { network, all, add, start, codes, status } = await group(2);
    const worker = await start();
    worker.work(5_000);
    await add(["a"]);
    await network.advance(100);
    network.crash(all[0].peer);
    await network.until(worker.peer.drain());
    expect([await status(), codes()]).toMatchObject([{ counts: empty, missingCopies: 1 }, []]);
  });

  test("continues from the survivor with the most recent log", async () => {
    const { network, all, add, counts } = await group(5, { copies: 3 });
    network.partition([all[1].peer], [all[2].peer]);
    await add(["a"], later);
    network.crash(all[0].peer);
    network.crash(all[3].peer);
    await network.advance(20_000);
    network.heal();
    await network.advance(90_000);
    expect(await counts()).toEqual({ ...empty, delayed: 1 });
  });

  test("says that its jobs are missing if only standbys are left", async () => {
    const { network, all, add, counts, codes } = await group(5);
    await add(["a"], later);
    for (const { peer } of all.slice(0, 3)) network.crash(peer);
    await network.advance(30_000);
    expect([await counts(), codes()]).toEqual([empty, ["queue-recovered", "jobs-missing"]]);
  });

  test("does not overrule the majority from a replica that drains while it is cut off", async () => {
    const { network, all, add, runs, counts, codes } = await group(3);
    await add(["a"]);
    network.partition([all[0].peer]);
    await network.advance(30_000);
    all[1].work();
    all[2].work();
    all[0].work();
    const drain = all[0].peer.drain({ timeoutMs: 120_000 });
    await network.advance(10_000);
    network.heal();
    await network.until(drain, { limitMs: 120_000 });
    expect([runs, await counts(), codes()]).toEqual([["a"], empty, []]);
  });
});

describe("replicas that drain", () => {
  test.each([1, 2, 3])("keep the jobs through a rollout of %i copies, and report nothing", async (copies) => {
    const { network, all, add, replica, counts, codes } = await group(copies, { copies });
    for (let round = 0; round < 2 * copies; round++) {
      await add([`${round}`], later);
      all.push(await replica({ copies }));
      await network.until(all.shift().peer.drain(), { limitMs: 2_000 });
    }
    expect([await counts(), codes()]).toEqual([{ ...empty, delayed: 2 * copies }, []]);
  });

  test("leave no vote behind, so the last one leads alone and a new one needs no recovery", async () => {
    const { network, all, add, replica, counts, codes, status } = await group(3);
    await add(["a"], later);
    await network.until(all[0].queue.close());
    await network.until(all[1].peer.drain());
    expect((await status()).voting!.voters).toMatchObject([{ address: all[2].peer.address }]);
    await replica();
    expect([await counts(), codes()]).toEqual([{ ...empty, delayed: 1 }, []]);
  });

  test("report each lost job once if all of them leave", async () => {
    const { network, all, add, events } = await group(3);
    const ids = await add(["a", "b"], later);
    const drains = await network.until(Promise.allSettled(all.map(({ peer }) => peer.drain({ timeoutMs: 5_000 }))));
    expect(drains.flatMap((one) => (one.status === "rejected" ? one.reason.code : []))).toEqual(["storage"]);
    expect(events.map(({ code, lost }) => [code, lost?.keys])).toEqual([["jobs-lost", ids]]);
  });

  test("don't wait for the next run of a schedule, or report it", async () => {
    const { network, all, codes } = await group(2);
    await network.until(all[0].queue.schedule("daily", "a", { everyMs: 86_400_000 }));
    await network.until(Promise.all(all.map(({ peer }) => peer.drain())), { limitMs: 5_000 });
    expect(codes()).toEqual([]);
  });
});

test("a job that crashes each worker leaves a copy of the others", async () => {
  const { network, all, add, replica, runs, counts, client } = await group(3);
  for (const { work } of all) work();
  await add(["kept"], later);
  await add(["poison"], { maxCrashes: 4, backoff: { initialMs: 0 } });
  for (let restarts = 0; restarts < 4; restarts++) {
    await network.advance(20_000);
    (await replica()).work();
  }
  await network.advance(20_000);
  expect([runs, await counts()]).toEqual([numbers(4).map(() => "poison"), { ...empty, delayed: 1, failed: 1 }]);
  expect(await network.until(listed(client, "delayed"))).toEqual(["kept"]);
});

test.each([2, 3, 4])("the idle one of %i replicas drains only once another is idle too", async (count) => {
  const { network, all, add } = await group(count);
  const [busy, finish] = [new Set(), Promise.withResolvers()];
  for (const one of all) one.queue.work(() => busy.add(one) && finish.promise, { concurrency: 1 });
  await network.advance(2_000);
  await add(numbers(count).map(String));
  await network.advance(1_000);
  const idle = all.filter((one) => !busy.has(one));
  expect(idle).toHaveLength(1);
  let hasDrained = false;
  const drain = idle[0].peer.drain().then(() => (hasDrained = true));
  await network.advance(5_000);
  expect(hasDrained).toBe(false);
  finish.resolve(undefined);
  await network.until(drain, { limitMs: 3_000 });
});

describe("two groups of one queue", () => {
  test("run each job once after a partition in which both have continued", async () => {
    const { network, all, add, runs, counts } = await group(4);
    await add(["before"]);
    await network.advance(500);
    network.partition([all[2].peer, all[3].peer]);
    await network.advance(30_000);
    await network.until(Promise.all([all[0].queue.add("left"), all[2].queue.add("right")]));
    network.heal();
    await network.advance(90_000);
    for (const { work } of all) work();
    await network.advance(5_000);
    expect([runs.sort(), await counts()]).toEqual([["before", "left", "right"], empty]);
  });

  test("keep the jobs of both if they have begun apart, even if the loser drains at once", async () => {
    const { network, client } = await queueWorld();
    const peers = [network.addPeer(), network.addPeer()];
    await network.advance(2_000);
    network.partition([peers[1]!]);
    await network.advance(30_000);
    const queues = [];
    for (const peer of peers) {
      queues.push(await openQueue(peer, "mail", { store: true, copies: 1 }));
      await network.until(queues.at(-1).add(`${queues.length}`));
      await network.advance(100);
    }
    const drain = peers[1]!.drain({ timeoutMs: 120_000 });
    network.heal();
    await network.until(drain, { limitMs: 120_000 });
    expect((await network.until(listed(client, "waiting"))).sort()).toEqual(["1", "2"]);
  });

  /** The younger group has a job, and the older one wants more copies than there are replicas. */
  async function apart() {
    const { network, events } = await queueWorld();
    const [older, younger] = [network.addPeer(), network.addPeer()];
    younger.on("storage", (event) => events.push(event));
    await network.advance(2_000);
    network.partition([younger]);
    await network.advance(30_000);
    const winner = await openQueue(older, "mail", { store: true, copies: 3 });
    await network.advance(100);
    const queue = await openQueue(younger, "mail", { store: true, copies: 1 });
    return { network, events, older, younger, winner, queue, id: await network.until(queue.add("a")) };
  }

  test("give the loser's jobs to a winner that lacks copies", async () => {
    const { network, events, winner, queue } = await apart();
    network.heal();
    await network.advance(90_000);
    await network.until(queue.close({ waitMs: 2_000 }));
    expect(events).toEqual([]);
    expect((await network.until(winner.status())).counts.waiting).toBe(1);
  });

  test("report the jobs of the loser as lost if its process closes before the winner has taken them", async () => {
    const { network, events, older, younger, queue, id } = await apart();
    network.heal();
    await network.until(() => localQueues(younger)[0].leader === older.id, { limitMs: 90_000 });
    network.freeze(older);
    await expect(network.until(queue.close({ waitMs: 2_000 }))).rejects.toMatchObject({ code: "storage" });
    expect(events.map(({ lost }) => lost?.keys)).toEqual([[id]]);
  });

  test("that have begun at the same moment let the loser drain at once", async () => {
    for (let randomSeed = 51; randomSeed <= 60; randomSeed++) {
      await using network = await createTestNetwork({
        peers: 2,
        randomSeed,
        latencyMs: [1, 1 + (randomSeed % 4) * 10],
      });
      const [mail] = await network.until(
        Promise.all(network.peers.map((peer) => openQueue(peer, "mail", { store: true }))),
      );
      mail.work(() => {});
      await network.until(mail.add("a"));
      await network.until(network.peers[1].drain(), { limitMs: 3_000 });
      expect(localQueues(network.peers[0])).toMatchObject([{ role: "leader" }]);
    }
  });
});
