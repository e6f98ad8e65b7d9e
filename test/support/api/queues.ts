/** Queues with known contents, for the tests of the tools that operate them. */
import { expect } from "vitest";
import type { Queue } from "../../../src/durable/queue/index.ts";

/** Adds jobs that fail in this order, and leaves the queue without a worker. Resolves with their ids. */
export async function addFailedJobs(queue: Queue, payloads: readonly (string | Uint8Array)[], error: string) {
  const stop = queue.work(() => Promise.reject(new Error(error)));
  const ids = await Promise.all(payloads.map((payload) => queue.add(payload, { attempts: 1 })));
  await expect.poll(async () => (await queue.counts()).failed).toBe(payloads.length);
  stop();
  await expect.poll(async () => (await queue.status()).workers).toBe(0);
  return ids;
}

/** Adds a retained job with progress, a log and its payload as its result, and leaves the queue without a worker. */
export async function addCompletedJob(queue: Queue, key: string, payload: string, log: readonly string[]) {
  await queue.configure({ keepCompleted: { count: 10 } });
  const stop = queue.work(async (job) => {
    await Promise.all([job.progress(50), ...log.map((line) => job.log(line))]);
    return job.text();
  });
  const id = await queue.add(payload, { key, headers: { tenant: "a" } });
  await expect.poll(async () => (await queue.get(key))?.state).toBe("completed");
  stop();
  await expect.poll(async () => (await queue.status()).workers).toBe(0);
  return id;
}
