// A process of the aging benchmark. It runs one version of a BullMQ application after another, each with a new peer.
import { setTimeout as sleep } from "node:timers/promises";
import { cpuMs, usage } from "./usage.mjs";

process.once("disconnect", () => process.exit());

// BullMQ's default retention fills the queues' share of the heap, which must take days here, and not months. A heap that
// really is this small could not hold BullMQ, so only Hearsay gets to see the flag.
process.execArgv.push("--max-old-space-size=20");

const realNow = Date.now;
const connection = {};
/** Replicas follow a step of the clock only at their next call, which would expire the locks that it has taken. */
const workerOptions = { connection, concurrency: 20, lockDuration: 20 * 86_400_000 };
/** A queue retains its latest events, which contain the results. With small ones, they would grow for two months. */
const resultMaxBytes = 16_000;
const bulkJobs = 20;
/** Longer than the work of a day, so that the job is still stored at the next deployment. */
const overnightMs = 12 * 3_600_000;

let bullmq;
let peer;
let mail;
let worker;

/** Writes to a pipe are synchronous on Linux, so a kill can't lose the report of a job that has finished. */
async function handle({ data }) {
  process.stdout.write(`${data.number}\n`);
  if (data.fails) throw new Error("no such recipient");
  return data.text.slice(0, resultMaxBytes);
}

function toBullmq({ number, bytes, fails, isDelayed }) {
  return {
    name: "job",
    data: { number, fails, text: "x".repeat(bytes) },
    opts: isDelayed ? { delay: overnightMs } : {},
  };
}

async function addAll(queue, jobs) {
  for (let first = 0; first < jobs.length; first += bulkJobs)
    await queue.addBulk(jobs.slice(first, first + bulkJobs).map(toBullmq));
}

async function untilIdle(queue, states = ["waiting", "active"]) {
  while ((await queue.getJobCountByTypes(...states)) > 0) await sleep(20);
}

const commands = {
  setClock({ aheadMs }) {
    Date.now = () => realNow() + aheadMs;
  },
  /** Returns the time from `createPeer` to the queue's first answer. */
  async start({ library, options, works }) {
    // Hearsay reads the clock when it is loaded, and its own never goes back.
    const { createPeer } = await import(new URL("index.js", library));
    const { createBackendFactory } = await import(new URL("bullmq/index.js", library));
    bullmq = await import("bullmq");
    const begunAt = performance.now();
    peer = await createPeer(options);
    // On a slow host, a script would live long enough to take the files, which is a restart for their queues.
    bullmq.setDefaultBackendFactory(createBackendFactory(peer, works ? {} : { store: false }));
    mail = new bullmq.Queue("mail", { connection });
    if (works) worker = new bullmq.Worker("mail", handle, workerOptions);
    await mail.getJobCounts();
    return performance.now() - begunAt;
  },
  async stop() {
    await Promise.all([worker?.close(), mail.close()]);
    await peer.drain();
  },
  add: ({ jobs }) => addAll(mail, jobs),
  /** Adds jobs, and listens to the events until those that are due have run. */
  async serve({ jobs }) {
    const events = new bullmq.QueueEvents("mail", { connection });
    await events.waitUntilReady();
    await addAll(mail, jobs);
    await untilIdle(mail);
    await events.close();
  },
  idle: () => untilIdle(mail),
  /** Opens a tenant's queue only for these jobs. */
  async serveTenant({ name, jobs, leaves }) {
    const queue = new bullmq.Queue(name, { connection });
    const tenantWorker = new bullmq.Worker(name, handle, workerOptions);
    await addAll(queue, jobs);
    await untilIdle(queue);
    await tenantWorker.close();
    if (leaves) await queue.obliterate();
    await queue.close();
  },
  storedJobs: () => mail.getJobCountByTypes("completed", "failed", "delayed"),
  async clean() {
    await untilIdle(mail, ["delayed", "waiting", "active"]);
    for (const state of ["completed", "failed"]) await mail.clean(0, 0, state);
  },
  cpuMs,
  usage,
};
process.on("message", async ({ command, ...plan }) => process.send((await commands[command](plan)) ?? null));
