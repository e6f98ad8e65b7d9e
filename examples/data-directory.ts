/** A job in a data directory outlives the peer that has added it. Ends by itself. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

// A real service names a lasting folder, usually in HEARSAY_DATA_DIR.
const dataDir = await mkdtemp(join(tmpdir(), "shop-"));

const api = await createPeer({ dataDir });
await (await openQueue(api, "mail")).add("welcome, Ann");
await api.drain();
console.log("the job is on disk, and no peer is running");

const worker = await createPeer({ dataDir });
const mail = await openQueue(worker, "mail");
const text = await new Promise<string>((sent) => mail.work((job) => sent(job.text())));
console.log(`a later worker has sent: ${text}`);
await worker.drain();
await rm(dataDir, { recursive: true });
