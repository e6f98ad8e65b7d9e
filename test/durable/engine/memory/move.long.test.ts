/** Queues in memory that meet a data directory. */
import { expect, test } from "vitest";
import { localQueues, openQueue, reinstateDirectory, retireDirectory } from "../../../../src/durable/queue/index.ts";
import type { Peer, TestNetwork } from "../../../../src/index.ts";
import { virtualWorld } from "../../../integrations/bullmq/virtual-world.ts";
import { empty, numbers, queueWorld, sleep } from "../../queue/support/world.ts";

const later = { delayMs: 1e9 };

/** Three replicas in memory. `directories` starts two data directories, which is as many as `copies` needs. */
async function inMemory() {
  const world = await queueWorld();
  const all = [await world.replica(), await world.replica(), await world.replica()];
  const directories = async () => [await world.start({ dataDir: "a" }), await world.start({ dataDir: "b" })];
  const haveMoved = () => all.every(({ peer, local }) => peer.isDraining || local().role === "client");
  return { ...world, all, directories, haveMoved };
}

test("a group gives its jobs, schedules, settings and pause to the directories, and its processes become clients", async () => {
  const { network, client, all, add, directories, haveMoved, counts, events } = await inMemory();
  await network.until(client.pause());
  await network.until(client.configure({ concurrency: 3 }));
  await network.until(client.schedule("daily", "run", { everyMs: 86_400_000 }));
  const [id] = await add(["a", "b"]);
  await directories();
  await network.until(haveMoved);
  await network.until(Promise.all(all.map(({ peer }) => peer.drain())), { limitMs: 1_000 });
  const status = await network.until(client.status());
  expect([status.isPaused, status.replicas.map(({ hasFile }) => hasFile)]).toEqual([true, [true, true]]);
  expect([await counts(), events]).toEqual([{ ...empty, waiting: 2, delayed: 1 }, []]);
  expect((await network.until(client.get(id!)))?.text()).toBe("a");
  expect(await network.until(client.settings())).toEqual({ concurrency: 3 });
  expect(await network.until(client.schedules())).toMatchObject([{ name: "daily" }]);
});

test("during a move, every read sees all earlier jobs, and every job runs once", async () => {
  const { network, client, start, add, directories, haveMoved, runs } = await inMemory();
  await add(
    numbers(30).map((one) => one.padEnd(60_000)),
    later,
  );
  (await start()).work(400, 8);
  const sent: string[] = [];
  const delayed = new Set<number>();
  let isOver = false;
  const traffic = (async () => {
    while (!isOver) {
      await client.add(`job ${sent.length}`);
      sent.push(`job ${sent.length}`);
      delayed.add(await client.count("delayed"));
      await sleep(network.peers[0]!, 60);
    }
  })();
  await directories();
  await network.until(haveMoved);
  await network.advance(1_000);
  isOver = true;
  await network.until(traffic);
  await network.advance(20_000);
  expect([[...delayed], runs.sort()]).toEqual([[30], sent.sort()]);
});

test("another replica finishes the move if the leader crashes in the middle of it", async () => {
  const { network, all, add, start, counts } = await inMemory();
  await add(
    numbers(40).map((one) => one.padEnd(60_000)),
    later,
  );
  const first = await start({ dataDir: "a" });
  const second = network.addPeer({ dataDir: "b" });
  await network.until(() => first.local().storedJobs > 0);
  expect(first.local().storedJobs).toBeLessThan(40);
  network.crash(all[0]!.peer);
  await network.until(() => all.slice(1).every(({ local }) => local().role === "client"));
  expect([await counts(), localQueues(second)[0]!.role]).toEqual([
    { ...empty, delayed: 40 },
    expect.not.stringMatching("client"),
  ]);
});

test("a move changes no delay, although the clocks of the two groups differ", async () => {
  const { network, replica, start, add, runs } = await queueWorld();
  const { local } = await replica({ copies: 1 }, -3_600_000);
  await add(["a"], { delayMs: 60_000 });
  const addedAt = network.now;
  (await start({ dataDir: "a", copies: 1 })).work();
  await network.until(() => runs.length > 0, { limitMs: 120_000 });
  expect([local().role, Math.round((network.now - addedAt) / 1_000)]).toEqual(["client", 60]);
});

test("a job that runs throughout a move runs once, although an idle worker reaches the directory first", async () => {
  const { network, replica, start, add, runs, counts } = await queueWorld();
  const { local } = await replica({ copies: 1 });
  const { peer, queue } = await start({ copies: 1 });
  queue.work(async (job) => {
    runs.push(job.text());
    await sleep(peer, 60_000);
  });
  await add(["a"]);
  await network.until(() => runs.length > 0);
  (await start({ dataDir: "a", copies: 1 })).work();
  await network.advance(50_000);
  expect([local().role, runs, await counts()]).toEqual(["client", ["a"], { ...empty, running: 1 }]);
  await network.advance(15_000);
  expect([runs, await counts()]).toEqual([["a"], empty]);
});

test("a job whose key the directory has given to another becomes doubtful", async () => {
  const { network, start, add, doubtful, events } = await queueWorld();
  const [{ peer }] = [await start(), await start({ dataDir: "a", copies: 1 })];
  await add(["on disk"], { key: "k" });
  const late = network.addPeer();
  network.partition([late, peer]);
  late.on("storage", (event) => events.push(event));
  await network.advance(60_000);
  const queue = await openQueue(late, "mail", { store: true, copies: 1 });
  await network.until(queue.add("in memory", { key: "k" }));
  network.heal();
  await network.until(() => localQueues(late)[0]!.role === "client", { limitMs: 120_000 });
  expect([await doubtful(), events.map(({ code }) => code)]).toEqual([["in memory"], ["jobs-doubtful"]]);
});

test("a lone survivor moves its jobs without a recovery", async () => {
  const { network, all, add, directories, counts } = await inMemory();
  await add(["a"], later);
  await network.advance(500);
  for (const { peer } of all.slice(0, 2)) network.crash(peer);
  await network.advance(20_000);
  await directories();
  await network.until(() => all[2]!.local().role === "client");
  expect(await counts()).toEqual({ ...empty, delayed: 1 });
});

test("a group keeps serving while the directory lacks its copies", async () => {
  const { network, all, add, start, counts } = await inMemory();
  await start({ dataDir: "a" });
  await network.advance(10_000);
  await add(["a"], later);
  expect([await counts(), all[0]!.local().role]).toEqual([{ ...empty, delayed: 1 }, "leader"]);
});

test("a process that finds its queue in a directory stores nothing, even while that is down", async () => {
  const { network, start, replica, add } = await queueWorld();
  const directory = await start({ dataDir: "a", copies: 1 });
  const { local } = await replica({ copies: 1 });
  await network.until(directory.peer.drain());
  await expect(add(["a"], { waitMs: 20_000 })).rejects.toMatchObject({ code: "timeout" });
  expect(local().role).toBe("client");
});

test("factories of BullMQ and their volunteers move a queue too", async () => {
  const { network, until, start } = await virtualWorld();
  const factories = [await start({ store: true }), await start({ store: true })];
  const queue = factories[0]!.queue();
  await until(queue.add("job", 1));
  for (const dataDir of ["a", "b", "c"]) await start({ dataDir });
  await network.advance(10_000);
  expect(factories.flatMap(({ peer }) => localQueues(peer).map(({ role }) => role))).toEqual(["client"]);
  expect([await until(queue.count()), factories.flatMap(({ warnings }) => warnings)]).toEqual([1, []]);
});

test("a process that waits for the directories of its queue says so", async () => {
  const { network, all, directories, haveMoved } = await inMemory();
  const disks = await directories();
  await network.until(haveMoved);
  for (const { peer } of disks) network.crash(peer);
  await expect(network.until(all[0]!.queue.add("a", { waitMs: 20_000 }))).rejects.toThrow(
    /has left it to data directories.*restart this process/,
  );
});

/** Marks a directory as retiring, although no other can take its vote. */
const markRetiring = (network: TestNetwork, peer: Peer) =>
  expect(network.until(retireDirectory(peer, { waitMs: 1_000 }))).rejects.toMatchObject({ code: "timeout" });

test("replicas begin their queue again when all directories have retired, and move it if those return", async () => {
  const { network, all, add, replica, directories, haveMoved, counts } = await inMemory();
  await add(["on disk"], later);
  const disks = await directories();
  await network.until(haveMoved);
  all.push(await replica());
  for (const { peer } of disks) await markRetiring(network, peer);
  for (const { peer } of disks) await network.until(peer.drain());
  await add(["in memory"], later);
  await network.advance(5_000);
  expect(all.map(({ local }) => local().role).sort()).toEqual(["follower", "follower", "leader", "standby"]);
  for (const { peer } of await directories()) await network.until(reinstateDirectory(peer));
  await network.until(haveMoved);
  expect(await counts()).toEqual({ ...empty, delayed: 2 });
});

test("replicas keep waiting for a voter that has not retired, although the last directory to stop has", async () => {
  const { network, add, directories, haveMoved } = await inMemory();
  const [staying, retiring] = await directories();
  await network.until(haveMoved);
  network.crash(staying!.peer);
  await markRetiring(network, retiring!.peer);
  await network.advance(20_000);
  await network.until(retiring!.peer.drain());
  await expect(add(["a"], { waitMs: 20_000 })).rejects.toMatchObject({ code: "timeout" });
});

test("a factory of BullMQ stores its queue again when the directory has retired", async () => {
  const { network, until, start } = await virtualWorld();
  const factory = await start({ store: true, copies: 1 });
  const queue = factory.queue();
  await until(queue.add("job", 1));
  const { peer, queue: open } = await start({ dataDir: "a", copies: 1 });
  await until(open().add("job", 2));
  await network.until(() => localQueues(factory.peer)[0]!.role === "client");
  await markRetiring(network, peer);
  await network.until(peer.drain());
  await until(queue.add("job", 3));
  expect(await until(queue.count())).toBe(1);
});
