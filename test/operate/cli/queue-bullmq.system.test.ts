/** BullMQ's queues, through the built command line. */
import { Queue, setDefaultBackendFactory, Worker } from "bullmq";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { Workshop } from "./running.ts";

test("BullMQ finds its jobs, limits and schedulers after an import", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  setDefaultBackendFactory(createBackendFactory(peer, { store: true, copies: 1 }));
  const workshop = new Workshop();
  const run = async (words: string[], input?: string) => {
    const running = workshop.run(["queue", ...words, "--peer", peer.address], input);
    expect(await running.exit(), running.stderr()).toBe(0);
    return running.stdout();
  };
  const options = { connection: {}, lockDuration: 600_000, metrics: { maxDataPoints: 10 } };
  const [source, target] = [new Queue("old", options), new Queue("new", options)];
  const [oldWorker, newWorker] = [new Worker("old", null, options), new Worker("new", null, options)];
  await Promise.all([source.setGlobalConcurrency(3), target.waitUntilReady()]);
  for (const jobId of ["done", "bad", "running"]) await source.add("mail", { to: jobId }, { jobId });
  await source.add(
    "digest",
    {},
    {
      jobId: "later",
      timestamp: Date.now(),
      delay: 3_600_000,
      priority: 2,
      deduplication: { id: "d", ttl: 3_600_000 },
    },
  );
  const done = await oldWorker.getNextJob("t");
  await Promise.all([done.log("sent"), done.updateProgress(100), done.updateData({ to: "Zoë" })]);
  await done.moveToCompleted({ ok: true }, "t", false);
  await (await oldWorker.getNextJob("t")).moveToFailed(new Error("refused"), "t");
  await oldWorker.getNextJob("t");
  await source.upsertJobScheduler("ended", { every: 3_600_000, limit: 1 }, { opts: { removeOnComplete: true } });
  await (await oldWorker.getNextJob("t")).moveToCompleted(undefined, "t", false);
  await source.upsertJobScheduler("hourly", { every: 3_600_000 });

  const backup = await run(["export", "bull:old"]);
  await run(["import", "bull:new"], backup);
  const contentOf = (queue: Queue) =>
    Promise.all([
      ...["done", "bad", "later"].map(async (id) => (await queue.getJob(id))!.asJSON()),
      queue.getJobLogs("done"),
      queue.getGlobalConcurrency(),
      queue.getJobSchedulers(),
      queue.getDeduplicationJobId("d"),
      queue.getMetrics("completed"),
    ]);
  expect(await contentOf(target)).toEqual(await contentOf(source));
  const runNext = async () => {
    const job = await newWorker.getNextJob("u");
    await job.moveToCompleted(undefined, "u", false);
    return job.name;
  };
  expect([await runNext(), await runNext()]).toEqual(["mail", "hourly"]);
  expect(await target.getJobCounts("waiting", "delayed")).toMatchObject({ waiting: 0, delayed: 2 });

  // The exported run has finished here, so the scheduler needs a new one.
  await target.removeJobScheduler("hourly");
  await run(["import", "bull:new"], backup);
  expect(await runNext()).toBe("hourly");
  expect(await target.getJobCounts("waiting", "delayed")).toMatchObject({ waiting: 0, delayed: 2 });
  await run(["import", "bull:old"], await run(["export", "bull:new"]));
  await Promise.all([oldWorker.close(true), newWorker.close(true), source.close(), target.close()]);
});

test("add and update warn about broken JSON in a BullMQ queue with any prefix, and in no other queue", async () => {
  const peer = await startTestPeer({ listen: { host: "127.0.0.1" } });
  setDefaultBackendFactory(createBackendFactory(peer, { store: true, copies: 1 }));
  const queues = ["bull", "shop"].map((prefix) => new Queue("mail", { connection: {}, prefix }));
  await Promise.all(queues.map((queue) => queue.getJobCounts()));
  await openQueue(peer, "tenant:7", { store: true, copies: 1 });
  const workshop = new Workshop();
  const warns = async (...words: string[]) => {
    const running = workshop.run(["queue", ...words, "--peer", peer.address]);
    expect(await running.exit(), running.stderr()).toBe(0);
    return running.stderr().includes("not valid JSON");
  };
  expect(await warns("add", "bull:mail", '{"to":"ann"}', "--key", "k")).toBe(false);
  expect(await warns("update", "bull:mail", "k", "{to:ann}")).toBe(true);
  expect(await warns("add", "shop:mail", '{"to":"ann",}')).toBe(true);
  expect(await warns("add", "tenant:7", "plain text")).toBe(false);
  await Promise.all(queues.map((queue) => queue.close()));
});
