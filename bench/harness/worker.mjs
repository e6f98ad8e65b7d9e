// A process of the harness. It hosts one member of a system, under the control of `group.ts`.
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { seededRandom } from "../../dist/protocol/core/random.js";
import { now } from "./clock.mjs";
import { Receiver } from "./receiver.mjs";
import { Sender } from "./sender.mjs";

/** A delivery is missing if it has not arrived this long after its turn. */
const drainTimeoutMs = 10_000;

let place;
let client;
let sender;
let receiver;
let running;
let emptyHeapBytes;
let earlierDuplicates;

async function heapBytes() {
  // Closed objects hold memory until their callbacks have run, so it takes two collections.
  for (let i = 0; i < 2; i++) {
    globalThis.gc();
    await nextTurn();
  }
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

const duplicates = () => client.counters?.().duplicates ?? Number.NaN;

const orders = {
  async connect(given) {
    const connect = await (await import(given.adapter)).prepare(given.deployment);
    emptyHeapBytes = await heapBytes();
    place = given.place;
    client = await connect({
      place,
      random: seededRandom(place),
      onMessage: (payload) => receiver.onMessage(payload),
      onRequest: (payload) => payload,
    });
  },
  async ready(atLeast) {
    await client.ready(atLeast);
    await client.subscribed?.();
  },
  plan({ roles, firstSequences, turnMs, randomSeed }) {
    const random = seededRandom(randomSeed * roles.length + place);
    const own = { role: roles[place], firstSequence: firstSequences[place] };
    sender = new Sender(client, { ...own, place, members: roles.length, turnMs, random });
    receiver = new Receiver({ roles, place, firstSequences }, (progress) => process.send(progress));
    earlierDuplicates = duplicates();
  },
  async sent() {
    await running;
    return sender.report.sent;
  },
  async drain(expected) {
    const isDone = () => sender.open === 0 && receiver.report.delivered >= expected[place];
    for (const deadline = now() + drainTimeoutMs; !isDone() && now() < deadline;) await pause(5);
  },
  report: () => ({
    ...sender.report,
    ...receiver.report,
    unsettled: sender.open,
    duplicates: duplicates() - earlierDuplicates,
  }),
  heapGrowth: async () => (await heapBytes()) - emptyHeapBytes,
  version: () => process.version,
};

const events = {
  run(until) {
    running = sender.run(until);
  },
  readByAll: (count) => sender.onReadByAll(count),
};

process.on("disconnect", () => process.exit());
process.on("message", async ({ event, order, value }) => {
  if (event !== undefined) events[event](value);
  else process.send({ result: await orders[order](value) });
});
