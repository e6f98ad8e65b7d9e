/** A job in a data directory outlives the peer that has added it. Ends by itself. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

// A deployment names its volume in HEARSAY_DATA_DIR. If that is unset, this example uses a temporary folder.
const isTemporary = process.env.HEARSAY_DATA_DIR === undefined;
process.env.HEARSAY_DATA_DIR ??= await mkdtemp(join(tmpdir(), "shop-"));

const api = await createPeer();
await (await openQueue(api, "example-mail")).add("welcome, Ann");
await api.drain();
console.log("the job is on disk, and no peer is running");

const worker = await createPeer();
const mail = await openQueue(worker, "example-mail");
const text = await new Promise<string>((sent) => mail.work((job) => sent(job.text())));
console.log(`a later worker has sent: ${text}`);
await worker.drain();
if (isTemporary) await rm(process.env.HEARSAY_DATA_DIR, { recursive: true });
