/** What `fillReports` and `fillOrders` have stored, as today's code must read it. */
import { Queue as BullQueue } from "bullmq";
import { expect, onTestFinished } from "vitest";
import type { Queue } from "../../src/durable/queue/index.ts";
import type { Peer } from "../../src/index.ts";
import { createBackendFactory } from "../../src/integrations/bullmq/index.ts";
import { everyByte, longDelayMs, queueSettings, writtenAt } from "./contents.ts";

/** Checks the queue `reports`, and runs its due jobs. */
export async function expectReports(queue: Queue, { isPaused }: { isPaused: boolean }): Promise<void> {
  expect((await queue.status()).isPaused).toBe(isPaused);
  expect(await queue.settings()).toEqual(queueSettings);
  expect(await queue.schedules()).toMatchObject([
    { name: "hourly", everyMs: 3_600_000 },
    { name: "nightly", cron: "0 3 * * *", timeZone: "Europe/Berlin" },
  ]);
  expect(await Promise.all(["completed", "failed", "clé", "delayed"].map((key) => queue.get(key)))).toMatchObject([
    { state: "completed", attempts: 1, progress: { percent: 50 }, result: { pages: 3 } },
    { state: "failed", attempts: 1, progress: { percent: 50 }, error: "out of paper" },
    { state: "waiting", payload: everyByte, priority: -5 },
    { state: "delayed", headers: { tenant: "ü" } },
  ]);
  for (const key of ["completed", "failed"]) expect(await queue.logs(key)).toEqual(["begun", "für Zoë"]);
  expect(new Date((await queue.get("delayed"))!.dueAt! - longDelayMs).setUTCHours(0, 0, 0, 0)).toBe(writtenAt);

  // Each overdue schedule runs once, and then has a next run.
  const runs: string[] = [];
  queue.work((job) => void runs.push(job.payload.toString("latin1")));
  await queue.resume();
  await expect.poll(() => queue.counts()).toEqual({ waiting: 0, delayed: 3, running: 0, failed: 1 });
  expect(runs).toEqual([everyByte.toString("latin1"), "each hour", "at night"]);
}

/** Checks BullMQ's queue `orders`. */
export async function expectOrders(peer: Peer): Promise<void> {
  const queue = new BullQueue("orders", { connection: {} }, createBackendFactory(peer));
  onTestFinished(() => queue.close());
  const states = ["completed", "failed", "prioritized", "delayed"];
  // The older files name each job after its state, which BullMQ now refuses as an ID.
  const suffix = (await queue.getJob("completed-job")) === undefined ? "" : "-job";
  const ids = states.map((state) => state + suffix);
  expect(await Promise.all(ids.map((id) => queue.getJobState(id)))).toEqual(states);
  expect(await Promise.all(ids.map((id) => queue.getJob(id)))).toMatchObject([
    { name: "charge", data: { cents: 250 }, progress: 50, returnvalue: { charged: 250 } },
    { name: "refund", attemptsMade: 2, failedReason: "no such card", stacktrace: ["at the bank", "at the bank"] },
    { name: "ship", data: { to: "Zoë" }, opts: { priority: 7, backoff: { type: "fixed", delay: 500 } } },
    { name: "remind", delay: longDelayMs },
  ]);
  expect(await queue.getJobLogs(ids[0]!)).toEqual({ logs: ["für Zoë"], count: 1 });
  expect(await queue.getDeduplicationJobId("reminder")).toBe(ids[3]);
  expect(await queue.getGlobalConcurrency()).toBe(3);
  expect(await queue.getJobSchedulers()).toMatchObject([
    {
      key: "nightly",
      name: "settle",
      pattern: "0 3 * * *",
      tz: "Europe/Berlin",
      template: { data: { all: true } },
    },
  ]);
}
