/** Queues with known contents, for the tests of the tools that operate them. */
import { expect } from "vitest";
import type { Queue } from "../../src/queue/index.js";

/** Adds jobs that fail in this order, and leaves the queue without a worker. Resolves with their ids. */
export async function addFailedJobs(queue: Queue, payloads: readonly (string | Uint8Array)[], error: string) {
  const stop = queue.work(() => Promise.reject(new Error(error)));
  const ids = await Promise.all(payloads.map((payload) => queue.add(payload, { attempts: 1 })));
  await expect.poll(async () => (await queue.counts()).failed).toBe(payloads.length);
  stop();
  await expect.poll(async () => (await queue.status()).workers).toBe(0);
  return ids;
}
