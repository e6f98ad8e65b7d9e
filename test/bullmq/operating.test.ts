/** BullMQ's jobs and schedulers, as the tools for operators see and change them. */
import { expect, test } from "vitest";
import { addJob } from "../../src/observe/queue-pages.js";
import { openQueue } from "../../src/queue/index.js";
import { virtualWorld } from "./virtual-world.js";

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
