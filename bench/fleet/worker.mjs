// One process of a fleet. `member.ts` controls it, and it generates its share of the load with a system's client.
import { Socket } from "node:net";
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { seededRandom } from "../../dist/protocol/core/random.js";
import { now } from "../harness/clock.mjs";
import { burstId, decode, encode } from "./payload.mjs";

/** The number of call IDs per process. At 10,000 calls a second, they last for a day. */
const idsMax = 2 ** 30;
/** How much longer than a request's timeout the end waits for open calls, so that the timeout is the reported cause. */
const settleMarginMs = 2_000;

let job;
let connect;
let client;
let nextId;
/** The functions that end each kind of load. */
const loadEnds = [];
/** Counts since the start. */
const counts = { dials: 0, suspicions: 0, burstCalls: 0 };
/** The data for the next report. */
const calls = [];
const deliveries = [];
/** Calls that have not settled, with their promises. */
const open = new Map();

// Counts dials for clients that don't. This also catches `tls.connect`, which no diagnostics channel of Node.js 20
// does.
const connectSocket = Socket.prototype.connect;
Socket.prototype.connect = function (...words) {
  counts.dials++;
  return connectSocket.apply(this, words);
};

/** A generator for each purpose, so that the order of events changes no draw. */
function randomFor(purpose) {
  return seededRandom(seededRandom(job.randomSeed).below(2 ** 31) + 8 * job.serial + purpose);
}

function heard(payload) {
  const { id, sender } = decode(payload);
  if (id !== burstId && sender !== job.index) deliveries.push([id, now()]);
}

/** Counts CPU time, so that a process that waits for a core does the same work. */
function respond(payload) {
  if (job.handlerMs === 0) return payload;
  const start = process.cpuUsage();
  for (let used = { user: 0, system: 0 }; used.user + used.system < 1_000 * job.handlerMs;)
    used = process.cpuUsage(start);
  return payload;
}

function send(kind, id, to) {
  const payload = encode(id, job.index, job.payloadBytes);
  if (kind === "request") return client.request(payload);
  if (kind === "publish") return client.publish(job.topics.all, payload);
  return (client.publishUnretained ?? client.publish)(job.topics.own[to], payload);
}

function settle(call, error) {
  if (open.delete(call)) calls.push({ ...call, settledAt: now(), error });
}

function begin(kind, to) {
  const call = { id: nextId++, kind, to, at: now() };
  const made = (async () => send(kind, call.id, to))();
  const settled = made.then(
    () => settle(call),
    (error) => settle(call, String(error.code ?? error.name)),
  );
  open.set(call, settled);
}

/**
 * A Poisson process that waits for no answer and skips no late call, so that a slow system gets the same load as a
 * quick one. Returns a function that ends it, after the calls that are due before a time.
 */
function callAtRandom(kind, fleetPerS, from, random) {
  const size = job.addresses.length;
  const gapMs = () => (-Math.log(1 - random.below(2 ** 30) / 2 ** 30) * 1_000 * size) / fleetPerS;
  let due = from + gapMs();
  let timer;
  const call = () => {
    begin(kind, (job.index + 1 + random.below(size - 1)) % size);
    due += gapMs();
  };
  const schedule = () => {
    timer = setTimeout(
      () => {
        call();
        schedule();
      },
      Math.max(0, due - now()),
    );
  };
  schedule();
  return (until) => {
    clearTimeout(timer);
    while (due < until) call();
  };
}

/** The calls of a burst are only counted, unless they fail. */
async function callInBurst(kind) {
  const at = now();
  try {
    await send(kind, burstId);
    counts.burstCalls++;
  } catch (error) {
    calls.push({
      id: nextId++,
      kind,
      to: -1,
      at,
      settledAt: now(),
      error: `${error.code ?? error.name}, in the burst`,
    });
  }
}

/** Only Hearsay acknowledges a message. So a request paces each one, or the others would only fill their queues. */
async function callAtFullSpeed(until) {
  while (now() < until) {
    await Promise.all([callInBurst("publish"), callInBurst("request")]);
    // A call that a peer answers itself may never leave the microtasks.
    await turn();
  }
}

async function endLoad(until) {
  for (const end of loadEnds.splice(0)) end(until);
  await Promise.race([Promise.all(open.values()), pause(job.requestTimeoutMs + settleMarginMs)]);
  for (const call of open.keys()) settle(call, "unsettled");
}

const orders = {
  async prepare(given) {
    job = given;
    nextId = job.serial * idsMax;
    connect = await (await import(job.adapter)).prepare(job);
    counts.dials = 0;
  },
  async join(atLeast) {
    client = await connect({
      place: job.index,
      onMessage: heard,
      onRequest: respond,
      onSuspect: () => counts.suspicions++,
      onDead: (id) => process.send({ death: { id, at: now() } }),
      random: randomFor(0),
    });
    const joined = await client.ready(atLeast);
    // Others already publish when a process restarts, and `retain: false` reaches only confirmed subscriptions.
    if (job.serial >= job.addresses.length) await client.subscribed?.();
    return joined ?? {};
  },
  load(from) {
    for (const [place, [kind, perS]] of Object.entries(job.rates).entries()) {
      if (perS > 0) loadEnds.push(callAtRandom(kind, perS, from, randomFor(1 + place)));
    }
  },
  burst({ until, window }) {
    for (let lane = 0; lane < window; lane++) void callAtFullSpeed(until);
  },
  endLoad,
  async drain() {
    // A closed peer has no counters.
    const atClose = orders.report();
    const settled = endLoad(now());
    const error = await client.drain(settled).then(
      () => undefined,
      (cause) => String(cause.code ?? cause.name),
    );
    await settled;
    return { reports: [atClose, { ...orders.report(), counts: atClose.counts }], error };
  },
  report() {
    const { dials = counts.dials, checks, repairs } = client?.counters?.() ?? {};
    return { counts: { ...counts, dials, checks, repairs }, calls: calls.splice(0), deliveries: deliveries.splice(0) };
  },
};

process.on("disconnect", () => process.exit());
process.on("message", async ({ number, order, value }) => {
  process.send({ number, result: await orders[order](value) });
});
