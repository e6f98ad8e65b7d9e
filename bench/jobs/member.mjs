// One process of the benchmark of jobs: a worker, or a dispatcher that awaits the end of each of its jobs.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createPeer } from "../../lib/index.js";

// Comparable between the processes of one machine, and finer than `Date.now()`.
const machineMs = () => Number(process.hrtime.bigint()) / 1e6;
const runs = [];

async function hearsay({ options, port, place, isWorker, concurrency }, handlers) {
  const contacts = place === 0 ? { listen: { host: "127.0.0.1", port } } : { peers: [`127.0.0.1:${port}`] };
  const listen = { host: "127.0.0.1" };
  const peer = await createPeer({ listen, seeds: [], network: "bench", ...options.peer, ...contacts });
  for (const [topic, handle] of isWorker ? Object.entries(handlers) : []) {
    peer.work(topic, (job) => handle(job.json()), { concurrency: concurrency[topic] });
  }
  return (topic, data) => peer.dispatch(topic, JSON.stringify(data));
}

/** Returns how many jobs have ended in time. */
async function load(dispatch, place, { topic, underWay, perSecond, dispatchers, startAt, endAt }) {
  let finished = 0;
  const one = async () => {
    await dispatch(topic, { sentAt: machineMs() });
    if (machineMs() < endAt) finished++;
  };
  const lane = async () => {
    while (machineMs() < endAt) await one();
  };
  await sleep(startAt - machineMs());
  const open = Array.from({ length: Math.ceil((underWay ?? 0) / dispatchers) }, lane);
  // Poisson arrivals, the same for both systems.
  let state = Math.imul(place, 2_654_435_761) >>> 1;
  const random = () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
  for (let at = startAt; perSecond !== undefined; open.push(one())) {
    at -= (1_000 * dispatchers * Math.log(random())) / perSecond;
    if (at >= endAt) break;
    await sleep(Math.max(0, at - machineMs()));
  }
  await Promise.all(open);
  return finished;
}

process.once("disconnect", () => process.exit());
const [setup] = await once(process, "message");
const handlers = {
  async empty() {},
  async slow({ sentAt }) {
    const begunAt = machineMs();
    await sleep(setup.slowMs);
    runs.push({ sentAt, begunAt, endedAt: machineMs() });
  },
};
const join = setup.name === "bullmq" ? (await import("../rivals/bullmq.mjs")).join : hearsay;
const dispatch = await join(setup, handlers);
process.on("message", async (plan) => {
  process.send(setup.isWorker ? runs.splice(0) : await load(dispatch, setup.place, plan));
});
process.send("ready");
