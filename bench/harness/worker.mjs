// A process of the harness. It hosts one member of a system, or all of them, under the control of `group.ts`.
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { seededRandom } from "../../dist/core/random.js";
import { now } from "./clock.mjs";
import { Receiver } from "./receiver.mjs";
import { Sender } from "./sender.mjs";

/** A delivery is missing if it has not arrived this long after its turn. */
const drainTimeoutMs = 10_000;

const members = [];
/** If all members are in this process: how many subscribers have reported each step of progress. */
const progress = new Map();
let running;
let emptyHeapBytes;

function onProgress(report) {
  if (members.length === 1) return void process.send(report);
  const step = report.count * members.length + report.publisher;
  progress.set(step, (progress.get(step) ?? 0) + 1);
  if (progress.get(step) < report.readers) return;
  progress.delete(step);
  members[report.publisher].sender.onReadByAll(report.count);
}

async function heapBytes() {
  // Closed objects hold memory until their callbacks have run, so it takes two collections.
  for (let i = 0; i < 2; i++) {
    globalThis.gc();
    await nextTurn();
  }
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

const duplicatesOf = (client) => client.counters?.().duplicates ?? Number.NaN;

const orders = {
  async connect({ adapter, deployment, places }) {
    const connect = await (await import(adapter)).prepare(deployment);
    emptyHeapBytes = await heapBytes();
    for (const place of places) {
      const member = { place };
      member.client = await connect({
        place,
        random: seededRandom(place),
        onMessage: (payload) => member.receiver.onMessage(payload),
        onRequest: (payload) => payload,
      });
      members.push(member);
    }
  },
  async ready(atLeast) {
    await Promise.all(members.map(({ client }) => client.ready(atLeast)));
    await Promise.all(members.map(({ client }) => client.subscribed?.()));
  },
  plan({ roles, firstSequences, turnMs, randomSeed }) {
    progress.clear();
    for (const member of members) {
      const { place, client } = member;
      const random = seededRandom(randomSeed * roles.length + place);
      const own = { role: roles[place], firstSequence: firstSequences[place] };
      member.sender = new Sender(client, { ...own, place, members: roles.length, turnMs, random });
      member.receiver = new Receiver({ roles, place, firstSequences }, onProgress);
      member.earlierDuplicates = duplicatesOf(client);
    }
  },
  async sent() {
    await running;
    return members.map(({ sender }) => sender.report.sent);
  },
  async drain(expected) {
    const isDone = ({ place, sender, receiver }) => sender.open === 0 && receiver.report.delivered >= expected[place];
    for (const deadline = now() + drainTimeoutMs; !members.every(isDone) && now() < deadline; ) await pause(5);
  },
  report: () =>
    members.map(({ client, sender, receiver, earlierDuplicates }) => ({
      ...sender.report,
      ...receiver.report,
      unsettled: sender.open,
      duplicates: duplicatesOf(client) - earlierDuplicates,
    })),
  heapGrowth: async () => (await heapBytes()) - emptyHeapBytes,
  version: () => process.version,
};

const events = {
  run(until) {
    running = Promise.all(members.map(({ sender }) => sender.run(until)));
  },
  readByAll: (count) => members[0].sender.onReadByAll(count),
};

process.on("disconnect", () => process.exit());
process.on("message", async ({ event, order, value }) => {
  if (event !== undefined) events[event](value);
  else process.send({ result: await orders[order](value) });
});
