/** Lets a release write the three voters of its queues. `write-files.ts` calls this. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Peer } from "../../src/index.ts";
import { secret, voterQueues } from "./contents.ts";
import { copyRunningDirectory } from "./write-data-directory.ts";
import { fillOrders, fillReports } from "./write-extended-queues.ts";

/**
 * Writes the data directories `a`, `b` and `c`, as crashes would leave them. `c` stops first, so it lacks the job `last`,
 * which the other two have confirmed.
 */
export async function writeVoters(checkout: string, target: string): Promise<void> {
  const { createPeer }: typeof import("../../src/index.ts") = await import(resolve(checkout, "lib/index.js"));
  const { openQueue }: typeof import("../../src/durable/queue/index.ts") = await import(
    resolve(checkout, "lib/queue/index.js")
  );
  const folder = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const options = { network: "shop", secret, listen: { host: "127.0.0.1" } };
  const start = (name: string, ...others: Peer[]) =>
    createPeer({ ...options, dataDir: join(folder, name), peers: others.map(({ address }) => address) });
  const a = await start("a");
  const b = await start("b", a);
  const c = await start("c", a, b);

  const queues = await Promise.all(voterQueues.map((name) => openQueue(c, name)));
  async function settle(): Promise<void> {
    for (const queue of queues) {
      for (;;) {
        const { voting, replicas } = await queue.status();
        if (voting?.failuresTolerated === 1 && replicas.filter(({ isSynced }) => isSynced).length === 3) break;
        await sleep(50);
      }
    }
  }
  await settle();
  await fillReports(checkout, a, {});
  await fillOrders(checkout, b, {});
  const mail = await openQueue(a, "mail");
  await mail.add("running", { key: "running", backoff: { initialMs: 1, maxMs: 1 } });
  await new Promise<void>((resolve) => mail.work(() => new Promise(() => resolve()), { concurrency: 1 }));
  await settle();
  const copy = (name: string) => copyRunningDirectory(join(folder, name), join(target, name));
  copy("c");
  await c.close();

  await mail.add("last", { key: "last" });
  for (const name of ["a", "b"]) copy(name);
  await Promise.all([a.close(), b.close()]);
  rmSync(folder, { recursive: true });
}
