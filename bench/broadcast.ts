/**
 * Measures the cost and the latency of a broadcast: Hearsay beside brokers, js-libp2p's gossipsub, and a bare tree of
 * TCP connections.
 *
 * The goals: the throughput of NATS, 50 times that of gossipsub with its defaults, and 0.6 times that of the bare tree.
 * The median latency to the last peer must not exceed that of NATS. No message may be lost or delivered twice.
 *
 * The systems take turns, and are compared turn by turn, so that other load on the machine affects all of them.
 */
import { type Measured, type Round, type Row, rows } from "./broadcast/rows.js";
import { type Setting, SystemProcess } from "./broadcast/system-process.js";
import { installRivals, isRival, type SystemName, system } from "./broadcast/systems.js";

/** Options of the benchmark. */
export interface BroadcastBenchOptions {
  readonly systems: readonly SystemName[];
  /** Sizes of the network, from 2 to 1,000 peers. */
  readonly peers: readonly number[];
  /** Payload sizes, at least 4 bytes. */
  readonly bytes: readonly number[];
  readonly setting: Setting;
  readonly rounds: number;
  /** Time of a turn at full speed. */
  readonly throughputMs: number;
  /** Time of a turn at ten messages a second. */
  readonly latencyMs: number;
  /** Most messages of each publisher under way at full speed. A message is under way until all peers have it. */
  readonly window: number;
  /** Folder for a CPU profile of each process. */
  readonly profileDir?: string | undefined;
  readonly progress: (line: string) => void;
}

/** Most payload bytes under way. More would only wait in queues. */
const windowMaxBytes = 8_388_608;
const messagesPerSecond = 10;
/** Time before each measurement at full speed. Buffers fill, code is compiled, and trees adapt. */
const warmUpMs = 1_000;
/** A history is full after this many messages or bytes. Until then, a measurement shows how fast the kernel finds memory. */
const full = { messages: 100_000, bytes: 67_108_864 };
/** Slow systems get no more time than this to fill their memory. */
const fillMaxMs = 30_000;

/** Returns all figures. Throws if a system or the installation of the rivals fails. */
export async function benchBroadcast(options: BroadcastBenchOptions): Promise<Row[]> {
  if (options.systems.some(isRival)) await installRivals(options.progress);
  const all: Row[] = [];
  for (const peers of options.peers) {
    try {
      all.push(...rows(await measure(options, peers)));
    } finally {
      await SystemProcess.endAll();
    }
  }
  return all;
}

async function measure(options: BroadcastBenchOptions, peers: number): Promise<Measured[]> {
  const { progress } = options;
  const processes: SystemProcess[] = [];
  for (const name of options.systems) {
    progress(`${peers} peers: starting ${name}`);
    processes.push(await SystemProcess.start(system(name), peers, options.setting, options.profileDir));
  }
  const taken = new Map(processes.map((one) => [one, new Map(options.bytes.map((bytes) => [bytes, [] as Round[]]))]));
  for (const bytes of options.bytes) {
    for (const one of processes) await fill(one, options, bytes);
    for (let round = 1; round <= options.rounds; round++) {
      for (const one of processes) {
        const result = await turn(one, options, bytes);
        taken.get(one)!.get(bytes)!.push(result);
        progress(`${peers} peers, ${bytes} bytes, round ${round}: ${one.system.name} ${summary(result)}`);
      }
    }
  }
  return Promise.all(processes.map((one) => books(one, taken.get(one)!)));
}

/** Runs a system for as many messages as fill a history. */
async function fill(one: SystemProcess, options: BroadcastBenchOptions, bytes: number): Promise<void> {
  options.progress(`${one.peers} peers, ${bytes} bytes: warming up ${one.system.name}`);
  const until = performance.now() + fillMaxMs;
  let left = Math.min(full.messages, full.bytes / bytes) * (one.peers - 1);
  while (left > 0 && performance.now() < until) {
    const plan = { bytes, window: windowOf(one, options, bytes), onePerTurn: false, warmUpMs: 0, lastsMs: warmUpMs };
    const { deliveries, lost } = await one.throughput(plan);
    if (lost > 0) options.progress(`${one.system.name}: ${lost} LOST`);
    left -= deliveries;
  }
}

function windowOf({ peers }: SystemProcess, { window, setting }: BroadcastBenchOptions, bytes: number): number {
  return Math.min(window * (setting.allPublish ? peers : 1), Math.floor(windowMaxBytes / bytes));
}

async function turn(one: SystemProcess, options: BroadcastBenchOptions, bytes: number): Promise<Round> {
  const { throughputMs, latencyMs } = options;
  const { onePerTurn } = options.setting;
  const window = windowOf(one, options, bytes);
  const throughput = await one.throughput({ bytes, window, onePerTurn, warmUpMs, lastsMs: throughputMs });
  const count = Math.max(1, Math.round((latencyMs * messagesPerSecond) / 1_000));
  return { throughput, latency: await one.latency({ bytes, count, intervalMs: 1_000 / messagesPerSecond }) };
}

async function books(one: SystemProcess, rounds: Measured["rounds"]): Promise<Measured> {
  const { before, after } = one.growth;
  const end = await one.memory();
  return {
    name: one.system.name,
    peers: one.peers,
    runtime: one.runtime,
    usedBytes: after.usedBytes - before.usedBytes,
    rssBytes: after.rssBytes - before.rssBytes,
    usedBytesAfter: end.usedBytes - before.usedBytes,
    rounds,
  };
}

function summary({ throughput, latency }: Round): string {
  const perSecond = Math.round((1_000 * throughput.deliveries) / throughput.elapsedMs);
  const sorted = latency.lastMs.toSorted((a, b) => a - b);
  const middle = sorted[Math.floor(sorted.length / 2)]?.toFixed(2) ?? "–";
  const lost = throughput.lost + latency.lost;
  const problem = throughput.problem ?? latency.problem;
  const faults = `${lost === 0 ? "" : `, ${lost} LOST`}${problem === null ? "" : `, refused: ${problem}`}`;
  return `${perSecond.toLocaleString("en")}/s, last after ${middle} ms${faults}`;
}
