// One process of an application that uses BullMQ. It writes each job that it runs to a shared file.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, setDefaultBackendFactory, Worker } from "bullmq";
import { createPeer } from "hearsay";
import { createBackendFactory } from "hearsay/bullmq";

const { peerOptions, runsFile } = JSON.parse(process.argv[2]);
const peer = await createPeer(peerOptions);
setDefaultBackendFactory(createBackendFactory(peer, { store: true }));

async function run(job) {
  appendFileSync(runsFile, `${job.id} ${process.pid}\n`);
  await sleep(100);
  return job.data;
}
new Worker("mail", run, { connection: {}, concurrency: 4, maxStalledCount: 5 });
// The process must end by itself after that.
process.once("SIGTERM", () => peer.drain({ timeoutMs: 60_000 }));
await new Queue("mail", { connection: {} }).upsertJobScheduler("tick", { every: 500 });
console.log(peer.id);
