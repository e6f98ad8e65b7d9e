// One process of services.system.test.ts. It gets commands over IPC, and prints a line for each run of a handler.
import { writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const { createPeer } = await import(process.argv[2]);
const peer = await createPeer({ listen: { host: "127.0.0.1" } });

/** Calls are numbered from 0. */
const calls = { made: 0, end: 0, running: undefined };

const orders = {
  address: () => peer.address,
  ready: (atLeast) => peer.ready({ atLeast }).then(() => peer.id),
  answer() {
    peer.answer("t", (question) => run(question).then(() => question.payload));
  },
  work() {
    peer.work("t", run, { concurrency: 4 });
  },
  /** Makes `count` calls. Returns the errors. */
  call(method, count, underWay) {
    calls.end = calls.made + count;
    return callUntilEnd(method, underWay);
  },
  /** Keeps making requests until `endRequests`. */
  beginRequests(underWay) {
    calls.end = Number.POSITIVE_INFINITY;
    calls.running = callUntilEnd("request", underWay);
  },
  /** Ends the requests once this process has made at least `total`. Returns the errors. */
  endRequests(total) {
    calls.end = total;
    return calls.running;
  },
  callsMade: () => calls.made,
  drain: () => peer.drain(),
  /** Counts the turns of the event loop while the process runs jobs that it has dispatched itself. */
  async workAlone(count) {
    let turns = 0;
    let isOver = false;
    const turn = () => isOver || (++turns && setImmediate(turn));
    peer.work("own", () => {});
    await peer.dispatch("own");
    setImmediate(turn);
    await Promise.all(Array.from({ length: count }, () => peer.dispatch("own")));
    isOver = true;
    return turns;
  },
};

async function callUntilEnd(method, underWay) {
  const errors = [];
  const lane = async () => {
    while (calls.made < calls.end)
      await peer[method]("t", `${calls.made++}`).catch((error) => errors.push(error.message));
  };
  await Promise.all(Array.from({ length: underWay }, lane));
  return errors;
}

async function run(question) {
  // Not buffered, so that a kill loses no line.
  writeSync(1, `${question.text()}\n`);
  await sleep(1);
}

process.on("message", async ([name, ...args]) => process.send({ result: await orders[name](...args) }));
process.once("disconnect", () => process.exit());
process.send({});
