/** Completed jobs are evicted before new ones are refused, and the queues of a process share its memory. */
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";
import { alone } from "./world.ts";

/** A queue may fill 3/8 of this memory, which is 73 jobs with the payload `mail`. */
const smallMemory = 2_000_000;
const queueBytes = (3 / 8) * smallMemory;
const mail = "x".repeat(10_000);

async function fill(until, queue) {
  for (let count = 0; count < 1_000; count++) {
    const code = await until(queue.add("job", mail).catch((error) => error.code));
    if (code === "busy") return count;
  }
  throw new Error("the queue does not become full");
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

test("a queue at maxJobs names that limit, and not the memory", async () => {
  const { network, until, start } = await virtualWorld();
  const store = await start({ ...alone, maxJobs: 5 });
  const troubles = [];
  store.peer.on("queue-trouble", ({ cause, message }) => cause === "nearly-full" && troubles.push(message));
  const queue = store.queue();
  await until(queue.addBulk(jobsOf(4)));
  await expect(until(queue.addBulk(jobsOf(2)))).rejects.toThrow(/bytes; maxJobs is 5(?!.*smallest)/);
  await until(queue.add("job", 0));
  await expect(until(queue.add("job", 0))).rejects.toThrow(/bytes; maxJobs is 5(?!.*smallest)/);
  await network.advance(30_000);
  expect(troubles.at(-1)).toMatch(/is full \(maxJobs is 5\b/);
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
  const { network, until, start } = await virtualWorld();
  const store = await start(alone, 4 * smallMemory);
  const [one, other] = [store.queue("one"), store.queue("other")];
  const first = await fill(until, one);
  await network.advance(5_000);
  expect(await fill(until, other)).toBeLessThan(0.7 * first);
  expect(store.memory.usedBytes).toBeLessThanOrEqual(store.memory.limitBytes);
  expect(await store.status("other")).toMatchObject({ usage: expect.closeTo(1, 1) });
  await until(one.drain());
  await network.advance(5_000);
  expect(await fill(until, other)).toBeGreaterThan(0.1 * first);
});

test.each([
  ["the leader's", 0],
  ["a follower's", 1],
])(
  "completed jobs are evicted for new ones, and failed ones are not, if %s memory is full",
  async (_whose, smallIndex) => {
    const { network, until, start } = await virtualWorld();
    const replicas = [];
    for (const index of [0, 1])
      replicas.push(await start({ store: true }, index === smallIndex ? smallMemory : undefined));
    const [queue, { run }] = [replicas[0].queue(), replicas[0].worker()];
    await until(queue.addBulk(jobsOf(30, mail)));
    await run(15, "failed");
    await run(15, "completed");
    expect(await fill(until, queue)).toBeLessThan(queueBytes / mail.length - 15);
    await expect(until(queue.add("job", mail))).rejects.toThrow(/smallest .*removeOnFail/);
    expect(await until(queue.getJobCounts("completed", "failed"))).toEqual({ completed: 0, failed: 15 });
    await until(queue.clean(0, 0, "failed"));
    await network.advance(1_000);
    expect(await fill(until, queue)).toBeGreaterThanOrEqual(15);
    expect(replicas[smallIndex].memory.usedBytes).toBeLessThanOrEqual(smallMemory);
  },
);

test.each([0, 1])("staged bulks count toward the smallest memory (replica %i)", async (smallIndex) => {
  const { network, until, start } = await virtualWorld();
  const replicas = [];
  for (const index of [0, 1])
    replicas.push(await start({ store: true }, index === smallIndex ? 5 * smallMemory : undefined));
  const [queue, client] = [replicas[0].queue(), await start()];
  await until(queue.addBulk(jobsOf(30, mail)));
  await replicas[0].worker().run(30, "completed");
  await expect(until(client.queue().addBulk(jobsOf(500, mail)))).rejects.toMatchObject({ code: "busy" });
  expect(await until(queue.getCompletedCount())).toBe(30);
  const producers = [client, await start(), await start()];
  const outcomes = Promise.allSettled(producers.map((one) => one.queue().addBulk(jobsOf(300, mail))));
  const { memory } = replicas[smallIndex];
  for (let ms = 0; ms < 500; ms++) {
    await network.advance(1);
    expect(memory.usedBytes).toBeLessThan(memory.limitBytes / 2);
  }
  expect((await until(outcomes)).filter(({ status }) => status === "fulfilled")).toHaveLength(1);
});

test("an explicit maxBytes is not limited by the shared memory", async () => {
  const { until, start } = await virtualWorld();
  const store = await start({ ...alone, maxBytes: 1_000_000 }, smallMemory);
  expect(await fill(until, store.queue())).toBe(99);
  expect(await store.status()).toMatchObject({ maxBytes: 1_000_000 });
});

test("the stack traces of retried jobs can't multiply the size of a full queue", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallMemory);
  const [queue, { next }] = [store.queue(), store.worker()];
  await until(queue.addBulk(jobsOf(200, 0, () => ({ attempts: 2, backoff: 3_600_000 }))));
  for (let count = 0; count < 200; count++) {
    const job = await next();
    await until(job.moveToFailed(new Error(mail), job.token!));
  }
  expect(await until(queue.getDelayedCount())).toBe(200);
  expect((await store.status()).bytes).toBeLessThan(1.6 * queueBytes);
});

test("the errors of failed jobs can't multiply the size of a full queue, and a cut one is marked", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallMemory);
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
  expect((await store.status()).bytes).toBeLessThan(1.6 * queueBytes);
});

test("the events of all queues share one memory limit", async () => {
  const { until, start } = await virtualWorld();
  const store = await start(alone, smallMemory);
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
  expect(events * 1_000).toBeLessThan(smallMemory / 16);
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
