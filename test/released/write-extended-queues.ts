/** Lets a release write exports and a backup of queues with keys, results, settings and schedules. `write-files.ts` calls this. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";
import type { QueueOptions } from "../../src/durable/queue/index.ts";
import type { Peer } from "../../src/index.ts";
import type { BackendOptions } from "../../src/integrations/bullmq/index.ts";
import { everyByte, longDelayMs, queueSettings } from "./contents.ts";
import { exportWith, runWith } from "./export-with.ts";

/** The commands run while the queues are open. */
export async function writeExtendedQueues(checkout: string, target: string): Promise<void> {
  const { createPeer }: typeof import("../../src/index.ts") = await import(resolve(checkout, "lib/index.js"));
  const folder = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const peer = await createPeer({ dataDir: folder, network: "hearsay", listen: { host: "127.0.0.1" } });

  await fillReports(checkout, peer, { copies: 1 });
  await exportWith(checkout, ["queue", "export", "reports"], folder, join(target, "reports.jsonl"));

  await fillOrders(checkout, peer, { copies: 1 });
  await exportWith(checkout, ["queue", "export", "bull:orders"], folder, join(target, "orders.jsonl"));
  await runWith(checkout, ["backup", join(target, "queues.hearsay")], folder);

  await peer.close();
  rmSync(folder, { recursive: true });
}

/** The queue is opened twice, so that both the snapshot and the changes after it have records of format 2. */
export async function fillReports(checkout: string, peer: Peer, options: QueueOptions): Promise<void> {
  const { openQueue }: typeof import("../../src/durable/queue/index.ts") = await import(
    resolve(checkout, "lib/queue/index.js")
  );
  const before = await openQueue(peer, "reports", options);
  await before.configure(queueSettings);
  const stop = before.work(async (job) => {
    await job.progress({ percent: 50 });
    for (const line of ["begun", "für Zoë"]) await job.log(line);
    if (job.key === "failed") throw new Error("out of paper");
    return { pages: 3 };
  });
  await before.add("completed", { key: "completed" });
  await before.add("failed", { key: "failed", attempts: 1 });
  while ((await before.counts()).failed === 0) await sleep(10);
  stop();
  await before.pause();
  await before.schedule("nightly", "at night", { cron: "0 3 * * *", timeZone: "Europe/Berlin" });
  await before.add("replaced", { key: "clé" });
  await before.close();

  const queue = await openQueue(peer, "reports", options);
  await queue.update("clé", { payload: everyByte, priority: -5 });
  await queue.add("delayed", { key: "delayed", delayMs: longDelayMs, headers: { tenant: "ü" } });
  await queue.schedule("hourly", "each hour", { everyMs: 3_600_000 });
  await queue.schedule("removed", "", { everyMs: 3_600_000 });
  await queue.unschedule("removed");
}

/** Stores BullMQ jobs in every state. */
export async function fillOrders(checkout: string, peer: Peer, options: BackendOptions): Promise<void> {
  const { createBackendFactory }: typeof import("../../src/integrations/bullmq/index.ts") = await import(
    resolve(checkout, "lib/bullmq/index.js")
  );
  const backend = createBackendFactory(peer, options);
  const queue = new Queue("orders", { connection: {} }, backend);
  const worker = new Worker(
    "orders",
    async (job) => {
      await job.updateProgress(50);
      await job.log("für Zoë");
      // BullMQ stores the stack, which would name the paths of the writer's machine.
      if (job.name === "refund") throw Object.assign(new Error("no such card"), { stack: "at the bank" });
      return { charged: job.data.cents };
    },
    { connection: {} },
    backend,
  );
  await queue.add("charge", { cents: 250 }, { jobId: "completed-job" });
  await queue.add("refund", { cents: 100 }, { jobId: "failed-job", attempts: 2 });
  while ((await queue.getFailedCount()) === 0) await sleep(10);
  await worker.close();
  await queue.setGlobalConcurrency(3);
  await queue.add(
    "ship",
    { to: "Zoë" },
    { jobId: "prioritized-job", priority: 7, backoff: { type: "fixed", delay: 500 } },
  );
  await queue.add("remind", {}, { jobId: "delayed-job", delay: longDelayMs, deduplication: { id: "reminder" } });
  await queue.upsertJobScheduler(
    "nightly",
    { pattern: "0 3 * * *", tz: "Europe/Berlin" },
    { name: "settle", data: { all: true } },
  );
  await queue.close();
}
