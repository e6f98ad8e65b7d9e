// One process or thread of an application with a data directory. It writes what it does to a shared log.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { isMainThread, workerData } from "node:worker_threads";

const setup = isMainThread ? JSON.parse(process.argv[2]) : workerData;
const { name, log, options, adds, works, blockMs, parks, usesBullmq, pauseMs = 5, release, queue = "mail" } = setup;
const { createPeer } = await import(release ? pathToFileURL(release) : "hearsay");
const { openQueue } = await import(release ? new URL("queue.js", pathToFileURL(release)) : "hearsay/queue");
const bullmq = usesBullmq && { ...(await import("bullmq")), ...(await import("hearsay/bullmq")) };
const write = (what, value = "") => appendFileSync(log, `${what} ${name} ${value}\n`);
const peer = await createPeer(options).catch((error) => {
  write("failed", `${error.code}: ${error.message}`);
  process.exit(1);
});
for (const type of ["storage", "queue-trouble"]) peer.on(type, ({ message }) => write(type, message));
const mail = await openQueue(peer, queue, { defaults: { maxCrashes: 1_000 } });
if (blockMs) await Promise.all(Array.from({ length: 100 }, (_, number) => mail.add(`backlog-${number}`)));
function run(job) {
  write("ran", job.text());
  if (blockMs) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs);
}
if (works) mail.work(run, { concurrency: blockMs ? 1 : 4 });
const bull = usesBullmq ? openBullmq() : undefined;
process.once("SIGTERM", () => peer.drain({ timeoutMs: 60_000 }));
write("started", peer.id);
if (parks) {
  await mail.add("parked", { delayMs: 86_400_000, waitMs: 120_000 });
  await addToBullmq(`parked-${name}`, { delay: 86_400_000 });
  write("parked", queue);
}
for (let number = 0; adds && !peer.isDraining; number++) {
  await mail.add(`${name}-${number}`, { waitMs: 120_000 });
  write("added", `${name}-${number}`);
  if (await addToBullmq(`bull-${name}-${number}`)) write("added", `bull-${name}-${number}`);
  await sleep(pauseMs);
}

function openBullmq() {
  bullmq.setDefaultBackendFactory(bullmq.createBackendFactory(peer));
  const settings = { connection: {}, concurrency: 4, maxStalledCount: 1_000 };
  if (works) new bullmq.Worker(queue, async ({ id }) => write("ran", id), settings);
  return new bullmq.Queue(queue, { connection: {} });
}

/** BullMQ's calls have no `waitMs`, so one that an outage outlasts is repeated under the same ID. */
async function addToBullmq(jobId, more) {
  while (bull !== undefined && !peer.isDraining) {
    try {
      return await bull.add("job", {}, { jobId, ...more });
    } catch (error) {
      if (error.code !== "timeout") throw error;
    }
  }
}
