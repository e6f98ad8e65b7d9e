// A worker of the call-count benchmark. `calls.ts` controls it, and V8's precise coverage counts its calls.
import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { setTimeout as pause } from "node:timers/promises";

const inspector = new Session();
inspector.connect();
await inspector.post("Profiler.enable");
// Before the client loads: V8 does not count functions that it has compiled earlier.
await inspector.post("Profiler.startPreciseCoverage", { callCount: true });

let client;
let before;

function systemCounts() {
  const field = (file, name) =>
    Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/self/${file}`, "utf8"))[1]);
  return { writes: field("io", "syscw"), wakeUps: field("status", "voluntary_ctxt_switches") };
}

const actions = {
  publish: (payload) => client.publish("all", payload),
  publishToOne: (payload) => client.publish("one", payload),
  request: (payload) => client.request(payload),
};

const orders = {
  async connect({ adapter, deployment, places: [place] }) {
    // Hearsay uses this module too, so it must load after the coverage has started.
    const { seededRandom } = await import("../../dist/core/random.js");
    const connect = await (await import(adapter)).prepare(deployment);
    client = await connect({ place, random: seededRandom(place), onMessage() {}, onRequest: (payload) => payload });
  },
  async ready(atLeast) {
    await client.ready(atLeast);
  },
  async begin() {
    await inspector.post("Profiler.takePreciseCoverage");
    before = systemCounts();
  },
  async run({ action, count, gapMs }) {
    if (action === undefined) return pause(count * gapMs);
    for (let i = 0; i < count; i++) {
      actions[action](Buffer.alloc(256));
      await pause(gapMs);
    }
  },
  async end() {
    const after = systemCounts();
    const { result } = await inspector.post("Profiler.takePreciseCoverage");
    const calls = result.flatMap(({ url, functions }) =>
      functions.map(({ functionName, ranges: [{ startOffset, count }] }) => [
        `${url.replace(/^.*\/(dist|lib|node_modules|bench)\//, "")} ${functionName || `@${startOffset}`}`,
        count,
      ]),
    );
    return { writes: after.writes - before.writes, wakeUps: after.wakeUps - before.wakeUps, calls };
  },
};

process.on("disconnect", () => process.exit());
process.on("message", async ({ order, value }) => process.send({ result: await orders[order](value) }));
