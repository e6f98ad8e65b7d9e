// One process of the everyday benchmark: plays its role with the client of a system, on the orders of `turn.ts`.
// A payload begins with the time of its publishing (8 bytes) and the place of its publisher (4 bytes).
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { seededRandom } from "../../dist/core/random.js";

/** The same clock in all processes of a machine. */
const now = () => Number(process.hrtime.bigint()) / 1e6;
/** At full speed, one latency in so many is kept. A prime, so that it hits all places in a burst. */
const sampleEvery = 61;
/** Messages of one turn of the event loop, at full speed. */
const burstMax = 256;
/** What has not arrived so long after the end is missing. */
const drainMaxMs = 10_000;

const counts = { published: 0, rejected: 0, delivered: 0, arrived: 0 };
const latenciesMs = [];
const heardOf = [];
let job;
let client;
let span = { from: Infinity, to: Infinity };
let rejection;
/** How many of this process's messages all its readers have. */
let readByAll = 0;
let wake;

const isMeasured = (at) => at >= span.from && at < span.to;

function heard(payload) {
  const publisher = payload.readUInt32LE(8);
  if (publisher === job.place) return;
  const [sentAt, at] = [payload.readDoubleLE(0), now()];
  const isFull = job.roles[publisher].pace === "full";
  const count = (heardOf[publisher] ?? 0) + 1;
  heardOf[publisher] = count;
  if (isFull && count % Math.ceil(job.window / 4) === 0) process.send({ publisher, count });
  if (isMeasured(at)) counts.arrived++;
  if (!isMeasured(sentAt)) return;
  if (!isFull || counts.delivered % sampleEvery === 0) latenciesMs.push(at - sentAt);
  counts.delivered++;
}

function publish() {
  const payload = Buffer.allocUnsafe(job.role.bytes).fill(0);
  const at = now();
  payload.writeDoubleLE(at, 0);
  payload.writeUInt32LE(job.place, 8);
  if (isMeasured(at)) counts.published++;
  return client.publish(payload)?.catch(rejected);
}

function rejected(error) {
  counts.rejected++;
  rejection ??= error.message;
}

/** A Poisson process that waits for no answer, so that a slow system gets the same load as a quick one. */
async function publishAtRandom(perS, random) {
  const gapMs = () => (-Math.log(1 - random.below(2 ** 30) / 2 ** 30) * 1_000) / perS;
  for (let due = now() + gapMs(); due < span.to; due += gapMs()) {
    const waitMs = due - now();
    if (waitMs > 0) await pause(waitMs);
    publish();
  }
}

/** Stays at most a window ahead of the slowest reader. Without that, queues would be measured and not deliveries. */
async function publishAtFullSpeed() {
  let isOver = false;
  setTimeout(() => {
    isOver = true;
    wake?.();
  }, span.to - now());
  for (let sent = 0; !isOver; ) {
    const room = Math.min(burstMax, readByAll + counts.rejected + job.window - sent);
    for (let i = 0; i < room; i++, sent++) publish();
    await (room > 0 ? turn() : new Promise((resolve) => (wake = resolve)));
  }
}

/** Uses no processor, like a long synchronous job on another machine. */
async function blockAtRandom(forMs, random) {
  while (now() < span.to) {
    await pause(400 + random.below(800));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs);
  }
}

const orders = {
  async connect(given) {
    job = { ...given, role: given.roles[given.place] };
    client = await (await import(job.client)).connect(job, heard);
  },
  async ready() {
    await client.ready();
  },
  span(given) {
    span = given;
  },
  async run() {
    const { pace, blocksMs } = job.role;
    const random = seededRandom(job.round * job.roles.length + job.place);
    if (pace === "awaited") while (now() < span.to) await publish();
    else if (pace === "full") await publishAtFullSpeed();
    else if (pace !== undefined) await publishAtRandom(pace, random);
    else if (blocksMs !== undefined) await blockAtRandom(blocksMs, random);
    // The answer is a write too, and must not be measured.
    await pause(Math.max(0, span.to - now()) + 100);
    return counts.published;
  },
  async drain(expected) {
    for (const limit = now() + drainMaxMs; counts.delivered < expected && now() < limit; ) await pause(20);
    return Math.max(0, expected - counts.delivered);
  },
  report: () => ({ ...counts, latenciesMs, rejection }),
};

process.on("disconnect", () => process.exit());
process.on("message", async ({ order, value }) => {
  if (order !== "read") return process.send({ result: await orders[order](value) });
  readByAll = value;
  wake?.();
});
