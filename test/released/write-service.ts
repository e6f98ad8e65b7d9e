/** Lets a release write the data directory of a named service. `write-files.ts` calls this. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { longDelayMs } from "./contents.ts";
import { copyRunningDirectory } from "./write-data-directory.ts";

/** Stores the service's name, jobs with kept results, a schedule with data, and what a deleted queue leaves behind. */
export async function writeService(checkout: string, target: string): Promise<void> {
  const { AnswerError, createPeer }: typeof import("../../src/index.ts") = await import(
    resolve(checkout, "lib/index.js")
  );
  const { deleteQueue, openQueue }: typeof import("../../src/durable/queue/index.ts") = await import(
    resolve(checkout, "lib/queue/index.js")
  );
  const dataDir = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const peer = await createPeer({ dataDir, network: "shop", service: "billing", listen: { host: "127.0.0.1" } });

  const trial = await openQueue(peer, "trial");
  await trial.add("deleted");
  await trial.close();
  await deleteQueue(peer, "trial");

  const invoices = await openQueue<{ cents: number }>(peer, "invoices");
  const stop = invoices.work(({ data: { cents } }) => {
    if (cents < 0) throw new AnswerError("negative", "an invoice can't be negative", { cents });
    return { charged: cents };
  });
  await invoices.addJson({ cents: 250 }, { key: "kept", keepResultMs: longDelayMs });
  await invoices.addJson({ cents: 100 }, { key: "expired", keepResultMs: 3_600_000 });
  await invoices.addJson({ cents: -1 }, { key: "refused", keepResultMs: longDelayMs, attempts: 1 });
  await Promise.allSettled(["kept", "expired", "refused"].map((key) => invoices.waitFor(key)));
  stop();
  await invoices.addJson({ cents: 75 }, { key: "waiting", keepResultMs: longDelayMs });
  await invoices.setSchedule("rent", { everyMs: 3_600_000, data: { cents: 900 }, keepResultMs: longDelayMs });

  copyRunningDirectory(dataDir, target);
  await peer.close();
  rmSync(dataDir, { recursive: true });
}
