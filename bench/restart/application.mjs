// A process of the restart benchmark. It uses only calls that the last release has too.
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { watchStalls } from "./stalls.mjs";

/** Calls may wait for a replica that reads a large file. */
const patient = { waitMs: 600_000 };
/** The calls in flight count toward the peak of the running process, so large ones would flatter the restart. */
const batchMaxBytes = 200_000;

let peer;
let queues;
let firstFile;
let stopWatching;

async function until(isDone, intervalMs) {
  while (!(await isDone())) await sleep(intervalMs);
}

async function storedJobs(queue) {
  return (await queue.count("waiting", patient)) + (await queue.count("completed", patient));
}

const commands = {
  async open({ build, options, queueCount = 1, watches }) {
    const [{ createPeer }, { openQueue }] = await Promise.all([import(build.index), import(build.queue)]);
    peer = await createPeer(options);
    if (watches) commands.watch();
    firstFile = join(options.dataDir, "jobs-0.queue");
    queues = await Promise.all(Array.from({ length: queueCount }, (_, index) => openQueue(peer, `jobs-${index}`)));
  },
  /** Returns the number of stored jobs. */
  async start(settings) {
    await commands.open(settings);
    return (await Promise.all(queues.map(storedJobs))).reduce((sum, count) => sum + count);
  },
  /** Adds jobs to each queue. With `retained`, they run, and that many stay. */
  async fill({ jobs, jobBytes, retained }) {
    const batch = Math.ceil(batchMaxBytes / jobBytes);
    const runs = retained !== undefined;
    for (const queue of queues) {
      if (retained > 0) await queue.configure({ keepCompleted: { count: retained } });
      if (runs) queue.work(() => {}, { concurrency: batch });
      for (let added = 0; added < jobs;) {
        const add = () => queue.add(String(added++).padEnd(jobBytes, "x"), patient);
        await Promise.all(Array.from({ length: Math.min(batch, jobs - added) }, add));
        if (runs) await until(async () => (await queue.status()).totals.completed === added, 1);
      }
    }
  },
  /** Adds and removes jobs until the file has been replaced. */
  async compact() {
    const [queue] = queues;
    const payload = "x".repeat(batchMaxBytes);
    const { ino } = statSync(firstFile);
    while (statSync(firstFile).ino === ino) await queue.remove(await queue.add(payload, patient), patient);
  },
  /** Returns once the files have taken a write, and so all work of the start is done. */
  async write() {
    await Promise.all(queues.map(async (queue) => queue.remove(await queue.add("job", patient), patient)));
  },
  synced: () =>
    until(async () => (await queues[0].status(patient)).replicas.filter(({ isSynced }) => isSynced).length === 2, 100),
  watch() {
    stopWatching = watchStalls();
  },
  stalls: () => stopWatching(),
  /** The kernel can drop the pages of the program's own file, so they don't count toward a container's limit. */
  peakMiB() {
    const status = readFileSync("/proc/self/status", "utf8");
    const mebibytes = (name) => Number.parseInt(status.split(`${name}:`)[1], 10) / 1_024;
    return mebibytes("VmHWM") - mebibytes("RssFile");
  },
  stop: () => peer.drain({ timeoutMs: patient.waitMs }),
};
process.once("disconnect", () => process.exit());
process.on("message", async ({ command, ...plan }) => process.send((await commands[command](plan)) ?? null));
