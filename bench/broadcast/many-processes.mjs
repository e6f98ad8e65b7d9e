// A network with a process for each peer. This process hands out blocks of message numbers, and each peer answers when
// it has all messages of a block. So the coordination costs little if the window is large.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as pause, setImmediate as turn } from "node:timers/promises";
import { cpuMs, drainLimitMs, memory, numberOf, payloadOf, sum } from "./counting.mjs";

/** Blocks under way at full speed. Together they fill the window. */
const blocksUnderWay = 4;

export class ManyProcesses {
  #publishers;
  #server;
  /** For each peer, a function that asks its process. */
  #peers;
  #nextNumber = 0;

  constructor(peers, publishers, server) {
    this.#publishers = publishers;
    this.#server = server;
    this.#peers = Array.from({ length: peers }, startProcess);
  }

  async form() {
    const earlier = [];
    for (const [index, ask] of this.#peers.entries()) {
      earlier.push(await ask("start", { index, earlier, shared: this.#server.shared, publishers: this.#publishers }));
    }
    await this.#askAll("linked", earlier);
    const { lost } = await this.latency({ bytes: 64, count: 5, intervalMs: 100 });
    if (lost > 0) throw new Error("the first messages did not reach all peers");
  }

  async throughput({ bytes, window, onePerTurn, warmUpMs, lastsMs }) {
    let isOpen = true;
    const count = Math.ceil(window / blocksUnderWay);
    const loops = Array.from({ length: blocksUnderWay }, async () => {
      while (isOpen) await this.#block({ bytes, count, onePerTurn });
    });
    await pause(warmUpMs);
    const from = await this.#reading();
    await pause(lastsMs);
    const to = await this.#reading();
    isOpen = false;
    await Promise.all(loops);
    const passed = Object.keys(to).map((name) => [name, to[name] === null ? null : to[name] - from[name]]);
    return { ...Object.fromEntries(passed), ...(await this.#faults()) };
  }

  async latency({ bytes, count, intervalMs }) {
    const lastMs = [];
    for (let i = 0; i < count; i++) {
      // Handing out a block wakes all processes. The publisher waits until they are idle again.
      const times = await this.#block({ bytes, count: 1, afterMs: intervalMs });
      const { publishedAt } = times.find((time) => time.publishedAt !== undefined);
      lastMs.push(Math.max(...times.map(({ heardAt }) => heardAt)) - publishedAt);
    }
    return { lastMs, ...(await this.#faults()) };
  }

  async memory() {
    return sums(await this.#askAll("memory"));
  }

  #block(plan) {
    const first = this.#nextNumber;
    this.#nextNumber += plan.count;
    return this.#askAll("block", { ...plan, first });
  }

  async #reading() {
    const all = sums(await this.#askAll("reading"));
    const elapsedMs = all.elapsedMs / this.#peers.length;
    return { ...all, elapsedMs, cpuMs: all.cpuMs + (this.#server.cpuMs?.() ?? 0) };
  }

  async #faults() {
    const all = await this.#askAll("faults");
    const problem = all.find((one) => one.problem !== null)?.problem ?? null;
    return { ...sums(all.map(({ counts }) => counts)), problem };
  }

  #askAll(question, plan) {
    return Promise.all(this.#peers.map((ask) => ask(question, plan)));
  }
}

function sums(rows) {
  return Object.fromEntries(Object.keys(rows[0]).map((name) => [name, sum(rows.map((row) => row[name]))]));
}

/** Starts this program again, for one peer. An error there ends this process, which its parent reports. */
function startProcess() {
  const child = fork(process.argv[1], process.argv.slice(2), { env: { ...process.env, BENCH_ONE_PEER: "1" } });
  const ready = once(child, "message");
  const open = new Map();
  let lastId = 0;
  child.on("exit", () => process.exit(1));
  child.on("message", ({ id, answer, error }) => {
    if (error !== undefined) throw new Error(error);
    open.get(id)?.(answer);
    open.delete(id);
  });
  return async (question, plan) => {
    await ready;
    const id = ++lastId;
    child.send({ id, question, plan });
    return new Promise((resolve) => open.set(id, resolve));
  };
}

/** Milliseconds by a clock that all processes of a machine share. */
function machineMs() {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** The answers of a process with one peer. */
export function onePeer(system) {
  let peer;
  let isOwn;
  let deliveries = 0;
  const noFaults = () => ({ counts: { lost: 0, doubled: 0, failed: 0 }, problem: null });
  let faults = noFaults();
  /** One byte for each message number. */
  let seen = Buffer.alloc(0);
  const blocks = new Set();
  let publishing = Promise.resolve();

  function heard(payload) {
    const number = numberOf(payload);
    if (isOwn(number)) return;
    if (number >= seen.length) seen = Buffer.concat([seen], 2 * number + 1);
    if (seen[number]++ > 0) {
      faults.counts.doubled++;
      return;
    }
    deliveries++;
    for (const block of blocks) if (number >= block.first && number < block.end && --block.missing === 0) block.done();
  }

  function failed(error) {
    faults.counts.failed++;
    faults.problem ??= String(error);
  }

  async function publish(numbers, { bytes, onePerTurn, afterMs }) {
    if (numbers.length === 0) return undefined;
    if (afterMs !== undefined) await pause(afterMs);
    const publishedAt = machineMs();
    for (const number of numbers) {
      peer.publish(payloadOf(number, bytes))?.catch(failed);
      if (onePerTurn) await turn();
    }
    return publishedAt;
  }

  return {
    async start({ publishers, ...place }) {
      isOwn = (number) => number % publishers === place.index;
      peer = await system.peer({ ...place, heard: publishers > 1 || place.index > 0 ? heard : undefined });
      return peer.address;
    },
    linked: (addresses) => peer.linked?.(addresses),
    async block({ first, count, ...how }) {
      const block = { first, end: first + count, missing: 0, done: undefined };
      const own = [];
      for (let number = first; number < block.end; number++) {
        if (isOwn(number)) own.push(number);
        else if (!seen[number]) block.missing++;
      }
      const whole = new Promise((resolve) => {
        block.done = () => resolve(machineMs());
      });
      if (block.missing === 0) block.done();
      const limit = setTimeout(block.done, drainLimitMs);
      blocks.add(block);
      publishing = publishing.then(() => publish(own, how));
      const [publishedAt, heardAt] = await Promise.all([publishing, whole]);
      clearTimeout(limit);
      blocks.delete(block);
      faults.counts.lost += block.missing;
      // An answer at once would take a processor from peers that still wait for the message.
      if (how.afterMs !== undefined) await pause(10);
      return { publishedAt, heardAt };
    },
    reading: () => ({ deliveries, elapsedMs: machineMs(), cpuMs: cpuMs(), duplicates: peer.duplicates?.() ?? null }),
    faults() {
      const counted = faults;
      faults = noFaults();
      return counted;
    },
    memory,
  };
}
