/** Lets a release write a retiring data directory. `write-files.ts` calls this. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { copyRunningDirectory } from "./write-data-directory.ts";

/** The directory has the queue "mail" with one job. The queue "trial" was deleted. */
export async function writeRetired(checkout: string, target: string): Promise<void> {
  const { createPeer }: typeof import("../../src/index.ts") = await import(resolve(checkout, "lib/index.js"));
  const { deleteQueue, openQueue, retireDirectory }: typeof import("../../src/durable/queue/index.ts") = await import(
    resolve(checkout, "lib/queue/index.js")
  );
  const dataDir = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const peer = await createPeer({ dataDir, network: "shop", listen: { host: "127.0.0.1" } });

  const trial = await openQueue(peer, "trial");
  await trial.add("deleted");
  await trial.close();
  await deleteQueue(peer, "trial");

  await (await openQueue(peer, "mail")).add("kept");
  // No machine can take the vote, and a timeout leaves the directory retiring.
  await retireDirectory(peer, { waitMs: 2_000 }).catch((error) => error.code === "timeout" || Promise.reject(error));

  copyRunningDirectory(dataDir, target);
  await peer.close();
  rmSync(dataDir, { recursive: true });
}
