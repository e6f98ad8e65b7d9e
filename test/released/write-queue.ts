/** Lets a release write a data directory with jobs in every state. `write-files.ts` calls this. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { everyByte, longDelayMs } from "./contents.ts";
import { copyRunningDirectory } from "./write-data-directory.ts";

/** It is copied while a job runs, so it is what a crash would leave: a database, and the entries after it. */
export async function writeQueue(
  { createPeer }: typeof import("../../src/index.ts"),
  { openQueue }: typeof import("../../src/durable/queue/index.ts"),
  target: string,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const start = () => createPeer({ dataDir: folder, network: "hearsay", listen: { host: "127.0.0.1" } });
  const first = await start();

  const before = await openQueue(first, "mail");
  const stop = before.work((job) => {
    if (job.text() !== "completed") throw new Error("Zoë is away");
  });
  await before.add("completed");
  await before.add("failed", { attempts: 3, backoff: { initialMs: 1, maxMs: 1 }, headers: { tenant: "a" } });
  await before.add("in backoff", { dedupeKey: "backoff", backoff: { initialMs: longDelayMs, maxMs: longDelayMs } });
  await before.add("delayed", { dedupeKey: "clé", delayMs: longDelayMs });
  while ((await before.counts()).failed === 0) await sleep(10);
  stop();
  await first.close();

  const peer = await start();
  const queue = await openQueue(peer, "mail");
  await queue.add("running", { priority: 1, backoff: { initialMs: 1, maxMs: 1 } });
  await new Promise<void>((resolve) => queue.work(() => new Promise(() => resolve())));
  await queue.pause();
  await queue.remove(await queue.add("removed"));
  await queue.add(everyByte, { headers: { tenant: "ü" }, timeoutMs: 60_000 });
  await queue.add("urgent", { priority: -5 });
  copyRunningDirectory(folder, target);
  await peer.close();
  rmSync(folder, { recursive: true });
}
