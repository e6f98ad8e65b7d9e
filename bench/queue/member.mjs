// One application process of the queue benchmark. It runs the commands of `cluster.ts`, the same for all systems.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

/** Both the open `add` calls and the worker's concurrency. With few of either, round trips would set the rate. */
const parallel = 100;
// Comparable between the processes of one machine.
const machineMs = () => Number(process.hrtime.bigint()) / 1e6;

process.once("disconnect", () => process.exit());
const [setup] = await once(process, "message");
const clients = { bullmq: "../rivals/queue-bullmq.mjs", "bullmq-on-hearsay": "./bullmq-on-hearsay.mjs" };
const { connect } = await import(clients[setup.system] ?? "./hearsay.mjs");
const client = await connect(setup);
const data = { text: "x".repeat(setup.payloadBytes - '{"text":""}'.length) };
const starts = [];

const commands = {
  ...client,
  async open({ works, ...options }) {
    await client.open(options);
    if (works) await client.work(() => void starts.push(machineMs()), parallel);
  },
  /** When each job has started here, since the last call. */
  starts: () => starts.splice(0),
  /** Adds as fast as it can. Returns the number of jobs. */
  async flood({ endAt, isBulk }) {
    let added = 0;
    const bulk = Array(parallel).fill(data);
    const lane = async () => {
      for (; machineMs() < endAt; added += isBulk ? parallel : 1)
        await (isBulk ? client.addBulk(bulk) : client.add(data));
    };
    await Promise.all(Array.from({ length: isBulk ? 1 : parallel }, lane));
    return added;
  },
  /** Adds on a schedule, whether or not earlier calls have resolved. Returns the duration of each call. */
  async steady({ startAt, endAt, intervalMs }) {
    const calls = [];
    for (let at = startAt; at < endAt; at += intervalMs) {
      await sleep(Math.max(0, at - machineMs()));
      const calledAt = machineMs();
      calls.push(client.add(data).then(() => machineMs() - calledAt));
    }
    return Promise.all(calls);
  },
  async fill({ jobs }) {
    for (let left = jobs; left > 0; left -= 1_000) await client.addBulk(Array(Math.min(left, 1_000)).fill(data));
  },
};
process.on("message", async ({ command, ...plan }) => process.send((await commands[command](plan)) ?? null));
process.send("ready");
