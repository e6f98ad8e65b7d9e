// One peer of `bench maps`. It takes commands from its parent, and measures its own times.
import { existsSync, readFileSync } from "node:fs";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { createPeer } from "../../lib/index.js";

const roomUsers = 10;
/** Calls of the application in one turn of the event loop. */
const turnCalls = 500;
const payload = "x".repeat(100);
let peer;
let settings;
let changes;
/** Entries that came before `changes()` was called. */
let early;
let present = 0;

function processorMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function stopwatch() {
  const [start, used] = [performance.now(), processorMs()];
  return () => ({ ms: performance.now() - start, processorMs: processorMs() - used });
}

/** The CPU time of the event loop, without the compiler and GC threads. Only Linux reports it. */
const schedstat = "/proc/thread-self/schedstat";
const loopMs = existsSync(schedstat) ? () => Number.parseInt(readFileSync(schedstat, "utf8"), 10) / 1e6 : processorMs;

// A stall counts only the CPU time of the event loop, because a busy machine or a SIGSTOP is not Hearsay's fault.
let blockMs = 0;
let tickedMs = loopMs();
setInterval(() => {
  const before = tickedMs;
  tickedMs = loopMs();
  blockMs = Math.max(blockMs, tickedMs - before);
}, 4);

async function inTurns(count, call) {
  for (let index = 0; index < count; index++) {
    call(index);
    if (index % turnCalls === 0) await nextTurn();
  }
}

function check(found, wanted) {
  if (found !== wanted) throw new Error(`found ${found} entries instead of ${wanted}`);
}

const roomOf = (user) => peer.presence(`room:${Math.floor(user / roomUsers)}`);

const orders = {
  async start({ file, readsChanges, ...options }) {
    peer = await createPeer({ listen: { host: "127.0.0.1" }, ...options });
    settings = peer.latest("settings", { file });
    if (readsChanges) [changes, early] = [settings.changes(), settings.entries().length];
    await settings.ready();
    return peer.address;
  },
  async fill(count) {
    await inTurns(count, (index) => settings.set(`key ${index}`, payload));
    await settings.flush();
  },
  async burst(count) {
    for (let index = 0; index < count; index++) settings.set(`key ${index}`, payload);
    await settings.flush();
  },
  async save(count) {
    for (let index = 0; index < count; index++) {
      settings.set(`key ${index}`, payload);
      await settings.flush();
    }
  },
  list: (count) => check(settings.entries().length, count),
  async drain(count) {
    for (let index = early; index < count; index++) await changes.next();
  },
  track: (count) => inTurns(count, (user) => roomOf(user).track(`user ${user}`)),
  untrack: (count) => inTurns(count, (user) => roomOf(user).untrack(`user ${user}`)),
  open: (count) => inTurns(count, (room) => check(roomOf(room * roomUsers).list().length, roomUsers)),
  watch() {
    void (async () => {
      for await (const { value, before } of peer.presence("room:*").changes()) {
        present += Number(value !== undefined) - Number(before !== undefined);
      }
    })();
  },
  async sees(count) {
    while (present !== count) await sleep(5);
  },
  /** Waits until signing in the background has ended. */
  async rest() {
    for (let busy = 1; busy > 0.5;) {
      const before = performance.eventLoopUtilization();
      await sleep(200);
      busy = performance.eventLoopUtilization(before).utilization;
    }
  },
  async memory() {
    // The second collection frees what finalizers have released.
    for (let round = 0; round < 2; round++) {
      globalThis.gc();
      tickedMs = loopMs();
      await sleep(50);
    }
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  },
  /** The longest stall since the last call. */
  async block() {
    await sleep(10);
    const longestMs = blockMs;
    blockMs = 0;
    return longestMs;
  },
  close: () => peer.close(),
};

process.on("message", async ([order, argument]) => {
  const elapsed = stopwatch();
  const result = await orders[order](argument);
  process.send({ result, ...elapsed() });
});
process.on("disconnect", () => process.exit());
