/** Rules of BullMQ's scripts for Redis that decide whether and when a job runs. `npm run differential` compares them with a real Redis. */
import type { Job, JobsOptions } from "bullmq";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { virtualWorld } from "./virtual-world.ts";

const hourMs = 3_600_000;

async function setUp() {
  const { network, until, cluster } = await virtualWorld();
  const { replicas, client, queue } = await cluster();
  const add = (name: string, opts: JobsOptions = {}) => until(queue.add(name, 0, opts));
  const namesIn = async (state: "waiting" | "prioritized" | "delayed") =>
    (await until(queue.getJobs([state], 0, -1, true))).map(({ name }) => name);
  return { network, until, replicas, client, queue, add, namesIn, worker: client.worker() };
}

describe("a job that is delayed by no time", () => {
  const ways: Record<string, (world: Awaited<ReturnType<typeof setUp>>) => Promise<Job>> = {
    async changeDelay({ add, until }) {
      const job = await add("due", { delay: hourMs });
      await until(job.changeDelay(0));
      return job;
    },
    async reschedule({ add }) {
      const job = await add("due", { delay: hourMs, deduplication: { id: "ann" } });
      await add("dropped", { deduplication: { id: "ann", reschedule: true } });
      return job;
    },
    async moveToDelayed({ add, until, worker }) {
      await add("due");
      const job = await worker.next();
      await until(job.moveToDelayed(0, job.token));
      return job;
    },
    "an old timestamp": ({ add, network }) => add("due", { delay: 1_000, timestamp: network.now - hourMs }),
  };

  test.each(Object.entries(ways))("by %s can still be postponed, also after a failover", async (_way, delay) => {
    const world = await setUp();
    const { network, until, replicas, worker } = world;
    const job = await delay(world);
    await until(job.updateData(1));
    network.crash(replicas[0].peer);
    expect(await until(job.getState())).toBe("delayed");
    await until(job.changeDelay(hourMs));
    expect(await worker.next()).toBeUndefined();
  });

  test.each(Object.entries(ways))("by %s starts at the next fetch, behind the waiting jobs", async (_way, delay) => {
    const world = await setUp();
    await delay(world);
    await world.add("waiting");
    expect([(await world.worker.next()).name, (await world.worker.next()).name]).toEqual(["waiting", "due"]);
  });
});

test("a job with an old timestamp shows its own delay, until it gets another", async () => {
  const { network, until, queue, add } = await setUp();
  const job = await add("due", { delay: 1_000, timestamp: network.now - hourMs });
  const delayOf = async () => (await until(queue.getJob(job.id!))).delay;
  expect(await delayOf()).toBe(1_000);
  await until(job.changeDelay(0));
  expect(await delayOf()).toBe(0);
});

test.each([
  ["no ttl gets none", {}, {}, ["third"]],
  ["a ttl inherits it", { ttl: hourMs }, {}, []],
  ["no ttl opens a window with extend", {}, { extend: true }, []],
])("a job that replaces one with %s", async (_what, first, second, waiting) => {
  const { add, namesIn, worker } = await setUp();
  await add("first", { delay: hourMs, deduplication: { id: "ann", ...first } });
  await add("second", { deduplication: { id: "ann", ttl: hourMs, replace: true, ...second } });
  await worker.run(1, "completed");
  await add("third", { deduplication: { id: "ann" } });
  expect(await namesIn("waiting")).toEqual(waiting);
});

test("the waiting run of a removed scheduler survives a new scheduler of that name, and a failover", async () => {
  const { network, until, replicas, queue, add, namesIn } = await setUp();
  await until(queue.upsertJobScheduler("report", { every: hourMs }, { name: "old" }));
  await add("other");
  await until(queue.removeJobScheduler("report"));
  await until(queue.upsertJobScheduler("report", { every: hourMs }, { name: "new" }));
  network.crash(replicas[0].peer);
  await network.advance(10_000);
  expect(await namesIn("waiting")).toEqual(["old", "other", "new"]);
});

test.each([
  ["limit", () => ({ limit: 1 })],
  ["endDate", () => ({ endDate: Date.now() + 5_000 })],
])("an interval that has reached its %s loses its offset in an upsert without one", async (_what, endOf) => {
  const { network, until, queue, worker } = await setUp();
  const clock = vi.spyOn(Date, "now").mockImplementation(() => network.now);
  onTestFinished(() => clock.mockRestore());
  await until(queue.upsertJobScheduler("report", { every: 10_000, offset: 400, ...endOf() }));
  await network.advance(10_000);
  await worker.run(1, "completed");
  await network.advance(30_000);
  await until(queue.upsertJobScheduler("report", { every: 10_000 }));
  expect((await until(queue.getJobScheduler("report"))).next % 10_000).toBe(0);
});

describe("lifo applies only while a job has no priority", () => {
  test("in a retry after a failed attempt", async () => {
    const { until, add, namesIn, worker } = await setUp();
    await add("lifo", { lifo: true, priority: 1, attempts: 2 });
    await add("other", { priority: 1 });
    const job = await worker.next();
    await until(job.moveToFailed(new Error("down"), job.token!, false));
    expect(await namesIn("prioritized")).toEqual(["other", "lifo"]);
  });

  test.each([
    [0, 1, "prioritized", ["other", "lifo"]],
    [1, 0, "waiting", ["lifo", "other"]],
  ] as const)("in job.retry, after a change of the priority from %i to %i", async (from, to, state, names) => {
    const { until, queue, add, namesIn, worker } = await setUp();
    const job = await add("lifo", { lifo: true, priority: from });
    await worker.run(1, "failed");
    await add("other", { priority: to });
    await until((await until(queue.getJob(job.id!))).changePriority({ priority: to }));
    await until(job.retry());
    expect(await namesIn(state)).toEqual(names);
  });
});

test("clean judges a prioritized job by its timestamp, and a waiting one by its last start", async () => {
  const { network, until, queue, add, worker } = await setUp();
  const timestamp = network.now - hourMs;
  await add("waiting", { timestamp });
  await add("prioritized", { timestamp, priority: 1 });
  for (const job of [await worker.next(), await worker.next()]) await until(job.moveToWait(job.token));
  const clean = async (state: "wait" | "prioritized") =>
    (await until(queue.getBackend().cleanJobsByState(state, timestamp + 1, 0))).length;
  expect([await clean("wait"), await clean("prioritized")]).toEqual([0, 1]);
});

test("a follower is announced before the end of the job that it follows", async () => {
  const { network, until, client, add, worker } = await setUp();
  const deduplication = { id: "ann", keepLastIfActive: true };
  await add("first", { deduplication });
  const job = await worker.next();
  await add("follower", { deduplication });
  const [events, seen] = [client.events(), [] as string[]];
  for (const type of ["added", "waiting", "completed"] as const) events.on(type, () => seen.push(type));
  await network.advance(1_000);
  await until(job.moveToCompleted(1, job.token!, false));
  await network.advance(1_000);
  expect(seen).toEqual(["added", "waiting", "completed"]);
});

test("a follower waits for the active job even after its deduplication ID was removed, and after a failover", async () => {
  const { network, until, replicas, queue, add, worker } = await setUp();
  const deduplication = { id: "ann", keepLastIfActive: true };
  await add("first", { deduplication });
  const job = await worker.next();
  await add("follower", { deduplication });
  await until(queue.removeDeduplicationKey("ann"));
  network.crash(replicas[0].peer);
  await network.advance(10_000);
  expect(await worker.next()).toBeUndefined();
  await until(job.moveToCompleted(1, job.token!, false));
  expect((await worker.next()).name).toBe("follower");
});

test("removing a job removes its follower, also if a window holds their deduplication ID by then", async () => {
  const { network, until, replicas, add, namesIn, worker } = await setUp();
  const deduplication = { id: "ann", keepLastIfActive: true };
  await add("first", { deduplication });
  const job = await worker.next();
  await add("follower", { deduplication });
  await add("dropped", { deduplication: { id: "ann", ttl: hourMs, extend: true } });
  await until(job.moveToWait(job.token));
  await until(job.remove());
  network.crash(replicas[0].peer);
  await network.advance(10_000);
  expect(await namesIn("waiting")).toEqual([]);
});
