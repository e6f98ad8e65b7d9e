// One process or thread of an application with a data directory. It writes what it does to a shared log.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread, workerData } from "node:worker_threads";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

const { name, log, options, adds, works, blockMs } = isMainThread ? JSON.parse(process.argv[2]) : workerData;
const write = (what, value = "") => appendFileSync(log, `${what} ${name} ${value}\n`);
const peer = await createPeer(options).catch((error) => {
  write("failed", `${error.code}: ${error.message}`);
  process.exit(1);
});
for (const type of ["storage", "queue-trouble"]) peer.on(type, ({ message }) => write(type, message));
const mail = await openQueue(peer, "mail", { defaults: { maxCrashes: 1_000 } });
if (blockMs) await Promise.all(Array.from({ length: 100 }, (_, number) => mail.add(`backlog-${number}`)));
function run(job) {
  write("ran", job.text());
  if (blockMs) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs);
}
if (works) mail.work(run, { concurrency: blockMs ? 1 : 4 });
process.once("SIGTERM", () => peer.drain({ timeoutMs: 60_000 }));
write("started", peer.id);
for (let number = 0; adds && !peer.isDraining; number++) {
  await mail.add(`${name}-${number}`, { waitMs: 120_000 });
  write("added", `${name}-${number}`);
  await sleep(5);
}
