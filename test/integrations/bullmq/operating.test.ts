/** BullMQ's jobs and schedulers, as the tools for operators see and change them. */
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import { jobWithOptions, schedulesWithTiming } from "../../../src/durable/queue-admin/details.ts";
import { addJob } from "../../../src/durable/queue-admin/pages.ts";
import { jobsOf, virtualWorld } from "./virtual-world.ts";

async function scene() {
  const { until, start } = await virtualWorld();
  const app = await start({ store: true, copies: 1 });
  const queue = app.queue();
  await until(queue.waitUntilReady());
  const { peer } = await start();
  return { until, app, queue, peer, worker: app.worker(), tool: await until(openQueue(peer, "bull:mail")) };
}

test("get shows a BullMQ job's name, its worker and start time while it runs, and its last error before a retry", async () => {
  const { until, app, queue, worker, tool } = await scene();
  await until(queue.add("welcome", {}, { jobId: "k", attempts: 3, backoff: 3_600_000 }));
  for (const reason of ["first", "second"]) {
    const job = await worker.next();
    expect(await until(tool.get("k"))).toMatchObject({
      name: "welcome",
      worker: app.peer.id,
      startedAt: job.processedOn,
    });
    await until(job.moveToFailed(new Error(reason), job.token!));
    expect(await until(tool.get("k"))).toMatchObject({
      state: "delayed",
      maxAttempts: 3,
      error: reason,
      stack: expect.stringContaining(`Error: ${reason}\n`),
      startedAt: undefined,
    });
    expect(await until(tool.promote("k"))).toBe(true);
  }
});

test("an operator's tool adds a BullMQ job with a name and options, and its payload must be JSON", async () => {
  const { until, peer, worker, tool } = await scene();
  await expect(addJob(peer, tool, "{", { name: "welcome" })).rejects.toMatchObject({ code: "bad-payload" });
  await expect(addJob(peer, tool, "{}", { name: "welcome", timeoutMs: 1 })).rejects.toMatchObject({
    code: "bad-option",
  });
  await until(addJob(peer, tool, "{}", { name: "welcome", key: "k", attempts: 2, backoff: { initialMs: 60_000 } }));
  await expect(until(tool.update("k", { payload: "to: ann" }))).rejects.toThrow("must be JSON");
  await until(tool.update("k", { payload: '{"to":"Zoë"}' }));
  const job = await worker.next();
  expect(job).toMatchObject({ id: "k", name: "welcome", data: { to: "Zoë" } });
  await until(job.moveToFailed(new Error("down"), job.token!));
  expect(await until(job.getState())).toBe("delayed");
});

test("an extra run uses the scheduler's template, and does not advance the scheduler", async () => {
  const { until, queue, worker, tool } = await scene();
  const template = { name: "report", data: { all: true }, opts: { attempts: 4 } };
  await until(queue.upsertJobScheduler("leap", { pattern: "0 0 29 2 *" }, template));
  const before = await until(queue.getJobSchedulers());
  const id = await until(tool.runSchedule("leap"));
  const job = await worker.next();
  expect(job).toMatchObject({ id, ...template });
  expect([job.repeatJobKey, job.opts.repeat]).toEqual([undefined, undefined]);
  await until(job.moveToCompleted(1, job.token!, false));
  expect([await until(queue.getJobSchedulers()), await until(queue.getDelayedCount())]).toEqual([before, 1]);
});

test.each([
  ["is finishing a job", "wait while its last workers finish their running jobs: that is normal during a shutdown"],
  ["has crashed during a job", "has due jobs, but no worker: start a process"],
])("the warning about due jobs fits the cause if the only worker %s", async (how, text) => {
  const { network, until, start } = await virtualWorld();
  const app = await start({ store: true, copies: 1 });
  const messages: string[] = [];
  app.peer.on("queue-trouble", ({ message }) => messages.push(message));
  await until(app.queue().addBulk(jobsOf(2)));
  const other = await start();
  // This keeps the queue open, so the claim of a closed worker stays valid.
  other.queue();
  const { worker, next } = other.worker();
  await next();
  if (how === "is finishing a job") await until(worker.close());
  else network.crash(other.peer);
  await network.advance(25_000);
  expect(messages).toEqual([expect.stringContaining(text)]);
});

test("waitUntilReady resolves without a replica, and a read waits for one", async () => {
  const { network, until, start } = await virtualWorld();
  const app = await start();
  await until(app.worker().worker.waitUntilReady());
  let isAnswered = false;
  const read = app
    .queue()
    .getJobCounts()
    .then(() => (isAnswered = true));
  await network.advance(20_000);
  expect(isAnswered).toBe(false);
  (await start({ store: true, copies: 1 })).queue();
  expect(await until(read)).toBe(true);
});

test("the tools show a BullMQ job's options, and its duration until it is retried", async () => {
  const { until, queue, peer, worker, tool } = await scene();
  await until(queue.add("welcome", {}, { jobId: "k", removeOnComplete: 5 }));
  const job = await worker.next();
  await until(tool.counts());
  await until(job.moveToFailed(new Error("refused"), job.token!));
  const { processedOn, finishedOn } = (await until(queue.getJob("k")))!;
  expect(finishedOn).toBeGreaterThan(processedOn!);
  expect(await until(jobWithOptions(peer, tool, "k", {}))).toMatchObject({
    job: { durationMs: finishedOn! - processedOn! },
    options: { jobId: "k", removeOnComplete: 5 },
  });
  await until(tool.retry("k"));
  expect(await until(tool.get("k"))).toMatchObject({ durationMs: undefined });
});

test("the tools show the pattern, time zone or interval of a job scheduler", async () => {
  const { until, queue, peer, tool } = await scene();
  await until(queue.upsertJobScheduler("a", { pattern: "0 3 * * *" }));
  await until(queue.upsertJobScheduler("b", { pattern: "0 4 * * *", tz: "Asia/Tokyo" }));
  await until(queue.upsertJobScheduler("c", { every: 60_000 }));
  expect(await until(schedulesWithTiming(peer, tool, {}))).toMatchObject([
    { cron: "0 3 * * *", timeZone: undefined },
    { cron: "0 4 * * *", timeZone: "Asia/Tokyo" },
    { everyMs: 60_000 },
  ]);
});
