/** Completed jobs are evicted before new ones are refused, and the queues of a process share its heap. */
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";
import { alone } from "./world.ts";

/** The queues' share of this heap holds about 38 jobs with the payload `mail`. */
const smallHeap = 2_000_000;
const mail = "x".repeat(10_000);

async function fill(until, queue) {
  for (let count = 0; ; count++) {
    const code = await until(queue.add("job", mail).catch((error) => error.code));
    if (code === "busy") return count;
  }
}

test("a full queue evicts completed jobs, but keeps its failed ones, and its refusal names removeOnFail", async () => {
  const { until, start } = await virtualWorld();
  const store = await start({ ...alone, maxJobs: 5 });
  const [queue, { run }] = [store.queue(), store.worker()];
  const jobs = await until(queue.addBulk(jobsOf(5)));
  await run(3, "failed");
  await run(2, "completed");
  await until(queue.addBulk(jobsOf(2)));
  const busy = { code: "busy", message: expect.stringMatching(/3 failed.*retry or remove them.*removeOnFail/) };
  await expect(until(queue.add("job", 0))).rejects.toMatchObject(busy);
  await expect(until(queue.addBulk(jobsOf(1)))).rejects.toMatchObject(busy);
  expect(await until(queue.getRanges(["completed", "failed"], 0, -1, true))).toEqual(
    jobs.slice(0, 3).map(({ id }) => id),
  );
  expect(await store.status()).toMatchObject({ evicted: { completed: 2, failed: 0 }, usage: 1 });
  await until(queue.clean(0, 0, "failed"));
  await until(queue.addBulk(jobsOf(3)));
});

test("the failed runs of a scheduler, which are added without regard to space, are evicted with a warning", async () => {
  const { network, until, start } = await virtualWorld();
  const store = await start({ ...alone, maxJobs: 4 });
  const [queue, { run }] = [store.queue(), store.worker()];
  const { id } = await until(queue.add("job", 0));
  await run(1, "failed");
  await until(queue.upsertJobScheduler("minutely", { every: 60_000 }));
  for (let count = 0; count < 6; count++) {
    await until(queue.promoteJobs());
    await run(1, "failed");
  }
  await network.advance(1_000);
  expect(await until(queue.getRanges(["failed"], 0, -1, true))).toEqual([id, expect.any(String), expect.any(String)]);
  expect(store.warnings).toMatchObject([{ message: expect.stringContaining("oldest failed jobs from schedules") }]);
});

test("a queue at maxJobs names that limit, and not the heap", async () => {
  const { network, until, start } = await virtualWorld();
  const store = await start({ ...alone, maxJobs: 5 });
  const troubles = [];
  store.peer.on("queue-trouble", ({ cause, message }) => cause === "nearly-full" && troubles.push(message));
  const queue = store.queue();
  await until(queue.addBulk(jobsOf(4)));
  await expect(until(queue.addBulk(jobsOf(2)))).rejects.toThrow(/bytes; maxJobs is 5, .*; the smallest heap/);
  await until(queue.add("job", 0));
  await expect(until(queue.add("job", 0))).rejects.toThrow(/bytes; maxJobs is 5, and maxBytes is \d+(?!.*heap)\b/);
  await network.advance(30_000);
  expect(troubles.at(-1)).toMatch(/raise maxJobs .*--max-old-space-size/);
});

test("an ID that is too long is reported under BullMQ's name for it", async () => {
  const { until, start } = await virtualWorld();
  const queue = (await start(alone)).queue();
  const id = "x".repeat(1_025);
  await expect(until(queue.add("job", 0, { jobId: id }))).rejects.toThrow(/^jobId must be a string of 1 to 1024 bytes/);
  await expect(until(queue.addBulk([{ name: "job", data: 0, opts: { jobId: id } }]))).rejects.toThrow(/^jobId must/);
  await expect(until(queue.add("job", 0, { deduplication: { id } }))).rejects.toThrow(/^deduplication\.id must/);
});

test("a failed native job is kept in a full queue of BullMQ", async () => {
  const { until, start } = await virtualWorld();
  const store = await start({ ...alone, maxJobs: 2 });
  const [queue, { run }] = [store.queue(), store.worker()];
  await until(queue.waitUntilReady());
  const native = await until((await openQueue(store.peer, "bull:mail")).add("no JSON", { headers: { adapter: "{" } }));
  await until(queue.add("job", 0));
  await run(1, "failed");
  await expect(until(queue.add("job", 0))).rejects.toMatchObject({ code: "busy" });
  expect(await until(queue.getFailed())).toMatchObject([{ id: native, data: "no JSON" }]);
});

test("the queues of a process share one capacity, and removing jobs from one frees it for another", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallHeap);
  const [one, other] = [store.queue("one"), store.queue("other")];
  await until(one.addBulk(jobsOf(20, mail)));
  // `drain` leaves this job, so that it frees only jobs, and not also their producer.
  await until(one.add("job", mail, { delay: 3_600_000 }));
  expect(21 + (await fill(until, other))).toBe(37);
  expect(store.heap.usedBytes).toBeLessThanOrEqual(store.heap.maxBytes);
  expect(await store.status("other")).toMatchObject({ sharesHeap: true, usage: expect.closeTo(1, 0.8) });
  await expect(until(other.add("job", mail))).rejects.toThrow("--max-old-space-size");
  await until(one.drain());
  expect(await fill(until, other)).toBe(20);
});

test.each([
  ["the leader's", 0],
  ["a follower's", 1],
])(
  "the completed jobs of one queue are evicted for the new jobs of another, if %s heap is full",
  async (_whose, smallIndex) => {
    const { network, until, start } = await virtualWorld();
    const replicas = [];
    for (const index of [0, 1])
      replicas.push(await start({ store: true }, index === smallIndex ? smallHeap : undefined));
    const [leader] = replicas;
    const [old, busy, { run }] = [leader.queue("old"), leader.queue("busy"), leader.worker("old")];
    await until(old.addBulk(jobsOf(30, mail)));
    await run(15, "failed");
    await run(15, "completed");
    for (let count = 0; count < 15; count++) await until(busy.add("job", mail));
    await network.advance(1_000);
    const { completed, failed } = await until(old.getJobCounts("completed", "failed"));
    expect([failed, completed! > 0 && completed! < 15]).toEqual([15, true]);
    await fill(until, busy);
    await expect(until(busy.add("job", mail))).rejects.toThrow(/also those of other queues.*removeOnFail/);
    await network.advance(1_000);
    expect(await until(old.getJobCounts("completed", "failed"))).toEqual({ completed: 0, failed: 15 });
    await until(old.clean(0, 0, "failed"));
    await network.advance(1_000);
    await fill(until, busy);
    expect(await until(busy.count())).toBe(37);
    const { heap } = replicas[smallIndex];
    expect(heap.usedBytes).toBeLessThanOrEqual(heap.maxBytes);
    // The leader of an idle queue must learn that a follower has space again.
    await fill(until, old);
    await until(busy.drain());
    await network.advance(1_000);
    expect(await fill(until, old)).toBeGreaterThan(30);
  },
);

test.each([0, 1])(
  "staged bulks count toward the smallest heap (replica %i), whatever their queues",
  async (smallIndex) => {
    const { network, until, start } = await virtualWorld();
    const replicas = [];
    for (const index of [0, 1])
      replicas.push(await start({ store: true }, index === smallIndex ? 10 * smallHeap : undefined));
    const [leader, client] = [replicas[0], await start()];
    await until(leader.queue("old").addBulk(jobsOf(300, mail)));
    await leader.worker("old").run(300, "completed");
    const queues = ["a", "b", "c", "d"].map((name) => client.queue(name));
    await until(Promise.all(queues.map(({ name }) => leader.queue(name).waitUntilReady())));
    await until(Promise.all(queues.map((queue) => queue.add("job", 0))));
    await expect(until(queues[0].addBulk(jobsOf(500, mail)))).rejects.toMatchObject({ code: "busy" });
    expect(await until(leader.queue("old").getCompletedCount())).toBe(300);
    const outcomes = Promise.allSettled(queues.map((queue) => queue.addBulk(jobsOf(300, mail))));
    const { ownBytes } = replicas[smallIndex].heap;
    for (let ms = 0; ms < 500; ms++) {
      await network.advance(1);
      for (const { heap } of replicas) expect(heap.usedBytes).toBeLessThan(1.2 * ownBytes);
    }
    expect((await until(outcomes)).filter(({ status }) => status === "fulfilled")).toHaveLength(1);
  },
);

test("an explicit maxBytes is not limited by the heap", async () => {
  const { until, start } = await virtualWorld();
  const store = await start({ ...alone, maxBytes: 1_000_000 }, smallHeap);
  expect(await fill(until, store.queue())).toBe(99);
  expect(await store.status()).toMatchObject({ sharesHeap: false, maxJobs: 100_000, maxBytes: 1_000_000 });
});

test("the stack traces of retried jobs can't multiply the size of a full queue", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallHeap);
  const [queue, { next }] = [store.queue(), store.worker()];
  await until(queue.addBulk(jobsOf(200, 0, () => ({ attempts: 2, backoff: 3_600_000 }))));
  for (let count = 0; count < 200; count++) {
    const job = await next();
    await until(job.moveToFailed(new Error(mail), job.token!));
  }
  expect(await until(queue.getDelayedCount())).toBe(200);
  expect(store.heap.usedBytes).toBeLessThan(1.6 * store.heap.maxBytes);
});

test("the errors of failed jobs can't multiply the size of a full queue, and a cut one is marked", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallHeap);
  const [queue, { next }] = [store.queue(), store.worker()];
  await until(queue.addBulk(jobsOf(200)));
  for (let count = 0; count < 200; count++) {
    const job = await next();
    await until(job.moveToFailed(new Error(mail), job.token!));
  }
  const failed = await until(queue.getFailed());
  expect([failed.length, failed.at(-1)!.failedReason, failed[0]!.failedReason]).toEqual([
    200,
    mail,
    `${"x".repeat(61)}...`,
  ]);
  expect(store.heap.usedBytes).toBeLessThan(1.6 * store.heap.maxBytes);
});

test("the events of all queues share one memory limit", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallHeap);
  const queues = [];
  for (const name of ["a", "b", "c"]) {
    await until(store.events(name).waitUntilReady());
    queues.push(store.queue(name));
    const job = await until(queues.at(-1).add("job", 0));
    for (let count = 0; count < 50; count++) await until(job.updateProgress("x".repeat(1_000)));
  }
  let events = 0;
  for (const queue of queues) events += await until(queue.trimEvents(0));
  expect(events).toBeGreaterThan(30);
  expect(events * 1_000).toBeLessThan(smallHeap / 16);
  expect(store.errors).toEqual([]);
});

test("of many unawaited progress updates and log lines, the latest are stored before the job completes", async () => {
  const { until, start } = await virtualWorld();
  await until((await start(alone)).queue().waitUntilReady());
  const client = await start();
  const [queue, { next }] = [client.queue(), client.worker()];
  await until(queue.add("job", 0));
  const job = await next();
  let pending = 0;
  for (let row = 1; row <= 2_000; row++)
    for (const call of [job.updateProgress(row), job.log(`${row} `.padEnd(4_000, "x"))]) {
      pending++;
      void call.then(() => pending--);
    }
  await new Promise(setImmediate);
  expect(pending).toBeLessThan(700);
  await until(job.moveToCompleted(1, job.token!, false));
  const [mark, ...logs] = (await until(queue.getJobLogs(job.id!))).logs;
  const count = logs.length;
  expect(mark).toContain("earlier lines were dropped");
  expect(logs.map((line) => Number.parseInt(line, 10))).toEqual(Array.from(logs, (_, index) => 2_001 - count + index));
  expect([count > 490, (await until(queue.getJob(job.id!)))!.progress, pending]).toEqual([true, 2_000, 0]);
});
