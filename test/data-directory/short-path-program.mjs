// An API and a worker on one data directory. It prints the path of a call in each direction, and the jobs that have run.
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

const topic = "\u0001hearsay/test";
const hooksOf = (peer) => peer[Symbol.for("hearsay.extension")];
const ask = async (from, to) => String(await hooksOf(from).ask(to.id, topic, Buffer.alloc(1), 60_000));

const options = { dataDir: process.argv[2], maxPauseMs: 120_000 };
const api = await createPeer(options);
const mail = await openQueue(api, "mail");
await mail.status();
const worker = await createPeer(options);
const workersMail = await openQueue(worker, "mail");
workersMail.work((job) => job.payload.length);
// Only a call from the peer's connection has its caller's epoch.
for (const peer of [api, worker])
  hooksOf(peer).answer(topic, (call) => Buffer.from("epoch" in call ? "peer" : "short"));
while ((await ask(worker, api)) !== "short") await sleep(50);

const sizes = [];
for (const size of [1, 60_000, 70_000, 900_000]) {
  for (const queue of [mail, workersMail]) {
    const id = await queue.add(Buffer.alloc(size, 1), { keepResultMs: 600_000, waitMs: 120_000 });
    sizes.push(await queue.waitFor(id, { waitMs: 120_000 }));
  }
}
console.log(JSON.stringify({ paths: [await ask(worker, api), await ask(api, worker)], sizes }));
await worker.drain();
await api.drain();
