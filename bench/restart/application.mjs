// A process of the restart benchmark. It uses only calls that the last release has too.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { watchStalls } from "./stalls.mjs";

/** Calls may wait for a replica that reads a large file. */
const patient = { waitMs: 600_000 };
/** The calls in flight count toward the peak of the running process, so large ones would flatter the restart. */
const batchMaxBytes = 200_000;

let peer;
let queues;
let keys;
let completed = 0;
let stopWatching;

async function until(isDone, intervalMs) {
  while (!(await isDone())) await sleep(intervalMs);
}

async function storedJobs(queue) {
  return (await queue.count("waiting", patient)) + (await queue.count("completed", patient));
}

/** Makes `count` calls, as many at a time as have `batchMaxBytes`. */
async function inBatches({ count, bytes }, call, afterBatch) {
  const batch = Math.ceil(batchMaxBytes / bytes);
  for (let done = 0; done < count;) {
    const next = () => call(String(done).padEnd(bytes, "x"), done++);
    await Promise.all(Array.from({ length: Math.min(batch, count - done) }, next));
    await afterBatch?.(done);
  }
}

/** Consecutive keys would all go to the last page of an index. This order is scattered, as with IDs of sessions. */
const keyOf = (index) => `key/${(Math.imul(index, 0x9e3779b1) >>> 0).toString(16)}`;

const commands = {
  async open({ build, options, queueCount = 1, hasKeys, watches }) {
    const [{ createPeer }, { openQueue }] = await Promise.all([import(build.index), import(build.queue)]);
    peer = await createPeer(options);
    if (watches) commands.watch();
    if (hasKeys) keys = await (await import(build.keys)).openKeys(peer, "keys");
    else queues = await Promise.all(Array.from({ length: queueCount }, (_, index) => openQueue(peer, `jobs-${index}`)));
  },
  /** Returns the number of stored jobs. A store has no count, so it returns the one that was written with its last key. */
  async start(settings) {
    await commands.open(settings);
    if (keys !== undefined) return (await keys.get("count", patient)).value;
    return (await Promise.all(queues.map(storedJobs))).reduce((sum, count) => sum + count);
  },
  /** Adds keys or jobs. With `retained`, the jobs run, and that many stay. */
  async fill(plan) {
    const { count, bytes, retained } = plan;
    if (keys !== undefined) {
      await inBatches(plan, (text, index) => keys.set(keyOf(index), text, patient));
      return await keys.set("count", count, patient);
    }
    const [queue] = queues;
    if (retained === undefined) return await inBatches(plan, (text) => queue.add(text, patient));
    await queue.configure({ keepCompleted: { count: retained } });
    queue.work(() => {}, { concurrency: Math.ceil(batchMaxBytes / bytes) });
    const whenRun = (added) => until(async () => (await queue.status()).totals.completed === added, 1);
    await inBatches(plan, (text) => queue.add(text, patient), whenRun);
  },
  work({ batch }) {
    for (const queue of queues) queue.work(() => void completed++, { concurrency: batch });
  },
  /** Gives each queue a job in turn, and returns when all have run. */
  async spread({ jobs, batch, bytes }) {
    const payload = "x".repeat(bytes);
    let added = 0;
    completed = 0;
    const addAll = async () => {
      while (added < jobs) await queues[added++ % queues.length].add(payload, patient);
    };
    await Promise.all(Array.from({ length: batch }, addAll));
    await until(() => completed === jobs, 1);
  },
  /** Returns once the files have taken a write, and so all work of the start is done. */
  async write() {
    if (keys !== undefined) await keys.set("written", true, patient);
    else await queues[0].remove(await queues[0].add("job", patient), patient);
  },
  async synced({ replicas }) {
    const synced = async () => (await queues[0].status(patient)).replicas.filter(({ isSynced }) => isSynced).length;
    await until(async () => (await synced()) === replicas, 100);
  },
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
