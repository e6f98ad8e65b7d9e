// A network with all its peers in this process. A peer's own messages do not count as deliveries.
import { setTimeout as pause } from "node:timers/promises";
import { cpuMs, drainLimitMs, memory, numberOf, payloadOf, sum } from "./counting.mjs";

/** Longest time until messages reach all peers. */
const formLimitMs = 60_000;

export class OneProcess {
  memory = memory;
  #peers;
  #publishers;
  #server;
  #network = [];
  /** Message numbers are never reused, so that late messages do not count in the next run. */
  #nextNumber = 0;
  #run;

  constructor(peers, publishers, server) {
    this.#peers = peers;
    this.#publishers = publishers;
    this.#server = server;
  }

  /** Starts the peers, and waits until five messages in a row have reached all of them. */
  async form(system) {
    const addresses = () => this.#network.map(({ address }) => address);
    for (let index = 0; index < this.#peers; index++) {
      const heard = this.#publishers > 1 || index > 0 ? (payload) => this.#run?.heard(index, payload) : undefined;
      this.#network.push(await system.peer({ index, earlier: addresses(), shared: this.#server.shared, heard }));
    }
    await Promise.all(this.#network.map((peer) => peer.linked?.(addresses())));
    const limit = performance.now() + formLimitMs;
    for (let inRow = 0; inRow < 5; ) {
      if (performance.now() > limit) throw new Error(`no network after ${formLimitMs / 1000} s`);
      const run = this.#begin(64);
      this.#publish(run);
      await run.drained(1_000);
      inRow = run.open === 0 && run.failed === 0 ? inRow + 1 : 0;
      if (inRow === 0) await pause(100);
    }
  }

  /** Publishes as fast as possible, with at most `window` messages under way. */
  async throughput({ bytes, window, onePerTurn, warmUpMs, lastsMs }) {
    const run = this.#begin(bytes);
    let isOpen = true;
    let isDue = false;
    const fill = () => {
      isDue = false;
      while (isOpen && run.open < window) {
        this.#publish(run);
        if (onePerTurn) return run.settled();
      }
    };
    run.settled = () => {
      if (isDue) return;
      isDue = true;
      setImmediate(fill);
    };
    fill();
    await pause(warmUpMs);
    const from = this.#reading(run);
    await pause(lastsMs);
    const to = this.#reading(run);
    isOpen = false;
    await run.drained(drainLimitMs);
    const passed = (name) => (to[name] === null ? null : to[name] - from[name]);
    return {
      deliveries: passed("delivered"),
      elapsedMs: passed("atMs"),
      cpuMs: passed("cpuMs"),
      duplicates: passed("duplicates"),
      ...run.faults,
    };
  }

  /** Publishes at a steady low rate. */
  async latency({ bytes, count, intervalMs }) {
    const run = this.#begin(bytes);
    const startedAt = performance.now();
    for (let i = 0; i < count; i++) {
      this.#publish(run);
      await pause(Math.max(1, startedAt + (i + 1) * intervalMs - performance.now()));
    }
    await run.drained(drainLimitMs);
    return { lastMs: run.lastMs, ...run.faults };
  }

  #begin(bytes) {
    this.#run = new Run(this.#peers, this.#publishers, this.#nextNumber, bytes);
    return this.#run;
  }

  #publish(run) {
    const number = this.#nextNumber++;
    const payload = run.made(number);
    const fail = (error) => run.fail(number, error);
    try {
      Promise.resolve(this.#network[number % this.#publishers].publish(payload)).catch(fail);
    } catch (error) {
      fail(error);
    }
  }

  #reading(run) {
    return {
      delivered: run.delivered,
      atMs: performance.now(),
      cpuMs: cpuMs() + (this.#server.cpuMs?.() ?? 0),
      duplicates: sum(this.#network.map((peer) => peer.duplicates?.() ?? null)),
    };
  }
}

/** Records the deliveries of one run. */
class Run {
  /** Messages that have not reached all peers yet. */
  open = 0;
  delivered = 0;
  failed = 0;
  /** Time from the call of `publish` to the delivery at the last peer, for each complete message. */
  lastMs = [];
  /** Called when a message is no longer open. */
  settled = () => {};
  #peers;
  #publishers;
  #first;
  #bytes;
  #doubled = 0;
  #made = 0;
  /** The first error of `publish`, as text. */
  #problem = null;
  /** By message: number of peers without it. */
  #missing = new Uint16Array(256);
  #publishedAt = new Float64Array(256);
  /** By message and peer. */
  #seen;

  constructor(peers, publishers, first, bytes) {
    this.#publishers = publishers;
    this.#peers = peers;
    this.#first = first;
    this.#bytes = bytes;
    this.#seen = new Uint8Array(256 * peers);
  }

  /** A payload that begins with its number. */
  made(number) {
    const index = number - this.#first;
    if (index === this.#missing.length) this.#grow();
    this.#missing[index] = this.#peers - 1;
    this.#publishedAt[index] = performance.now();
    this.#made++;
    this.open++;
    return payloadOf(number, this.#bytes);
  }

  heard(peer, payload) {
    const number = numberOf(payload);
    const index = number - this.#first;
    if (index < 0 || number % this.#publishers === peer) return;
    if (payload.length !== this.#bytes || index >= this.#made) throw new Error("a message that nobody published");
    if (this.#seen[index * this.#peers + peer]++ > 0) {
      this.#doubled++;
      return;
    }
    this.delivered++;
    if (--this.#missing[index] > 0) return;
    this.lastMs.push(performance.now() - this.#publishedAt[index]);
    this.open--;
    this.settled();
  }

  fail(number, error) {
    this.failed++;
    this.#problem ??= String(error);
    // All peers may have the message in spite of the error.
    const index = number - this.#first;
    if (this.#missing[index] === 0) return;
    this.open--;
    this.settled();
  }

  /** Waits until all messages have reached all peers, or until the limit. */
  async drained(limitMs) {
    const limit = performance.now() + limitMs;
    // Each check costs a little time, which would be measured on a slow network.
    while (this.open > 0 && performance.now() < limit) await pause(this.#bytes === 64 ? 1 : 5);
  }

  /** Lost and repeated deliveries, and failed publishes. */
  get faults() {
    const lost = this.#made * (this.#peers - 1) - this.delivered;
    return { lost, doubled: this.#doubled, failed: this.failed, problem: this.#problem };
  }

  #grow() {
    this.#missing = grown(this.#missing, Uint16Array);
    this.#publishedAt = grown(this.#publishedAt, Float64Array);
    this.#seen = grown(this.#seen, Uint8Array);
  }
}

function grown(full, Kind) {
  const larger = new Kind(2 * full.length);
  larger.set(full);
  return larger;
}
