/** One turn: starts the processes of a system, measures them under one load, and ends them. */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { quantile } from "../../tools/lab/experiments/rows.js";
import { ended } from "../ending.js";
import type { rolesOf } from "./loads.js";
import type { Setup } from "./systems.js";
import { usageOf } from "./usage.js";

export interface Turn {
  readonly setup: Setup;
  readonly roles: ReturnType<typeof rolesOf>;
  /** Chooses the random moments, which are the same for all systems. */
  readonly round: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
  /** At full speed: messages of each publisher that may be under way. */
  readonly window: number;
  readonly profileDir: string | undefined;
  readonly progress: (line: string) => void;
  readonly signal: AbortSignal;
}

/** The figures of a turn. Those of deliveries are not finite if there were none. */
export type Measured = Awaited<ReturnType<typeof measure>>;

interface Report {
  /** In the warm-up too. */
  readonly rejected: number;
  readonly rejection?: string;
  /** Deliveries in the measured time, whenever they were published. */
  readonly arrived: number;
  readonly latenciesMs: number[];
}

/** Limit for all that a turn does beside its load. */
const restMaxMs = 180_000;

const now = () => Number(process.hrtime.bigint()) / 1e6;
const sum = (values: readonly number[]) => values.reduce((all, value) => all + value, 0);

/** @throws Error if a process ends early, or the turn hangs */
export async function runTurn(turn: Turn): Promise<Measured> {
  const { setup, roles, profileDir } = turn;
  const [serverPort, ...ports] = (await freePorts(roles.length + 1)) as [number, ...number[]];
  const [program, ...words] = setup.server?.(serverPort) ?? [];
  const servers = program === undefined ? [] : [spawn(program, words, { stdio: "ignore" })];
  const workers = roles.map((_role, place) => {
    const profile = ["--cpu-prof", `--cpu-prof-dir=${profileDir}`, `--cpu-prof-name=${place}.cpuprofile`];
    // Extra certificates slow each start by 0.1 s.
    const env = { ...process.env, HEARSAY_SECRET: undefined, NODE_EXTRA_CA_CERTS: undefined };
    return fork(new URL("./worker.mjs", import.meta.url), { env, execArgv: profileDir === undefined ? [] : profile });
  });
  const failure = new AbortController();
  const fail = (why: string) => failure.abort(new Error(why));
  const limit = setTimeout(() => fail("the turn hangs"), turn.warmUpMs + turn.measureMs + restMaxMs);
  for (const child of [...workers, ...servers]) {
    child.on("error", ({ message }) => fail(message));
    child.once("exit", (code, signal) => fail(`${child.spawnargs.join(" ")} has ended with ${code ?? signal}`));
  }
  const signal = AbortSignal.any([turn.signal, failure.signal]);
  try {
    const crew = new Crew(workers, roles, signal);
    const job = {
      client: setup.client,
      options: setup.options,
      serverPort,
      ports,
      roles,
      round: turn.round,
      window: turn.window,
    };
    // The others join through the first one.
    await crew.one(0, "connect", { ...job, place: 0 });
    await Promise.all([...roles.keys()].slice(1).map((place) => crew.one(place, "connect", { ...job, place })));
    await crew.all("ready");
    return await measure({ ...turn, signal }, crew, [...workers, ...servers]);
  } finally {
    clearTimeout(limit);
    await Promise.all(workers.map(ended));
    for (const server of servers) server.kill();
    await Promise.all(servers.map(ended));
  }
}

async function measure(turn: Turn, crew: Crew, processes: readonly ChildProcess[]) {
  const { roles, measureMs, signal } = turn;
  const from = now() + turn.warmUpMs;
  const to = from + measureMs;
  // Every reader must know which messages count, before the first one is published.
  await crew.all("span", () => ({ from, to }));
  const usageAt = async (time: number) => {
    await pause(Math.max(0, time - now()), undefined, { signal });
    return { at: now(), each: processes.map(({ pid }) => usageOf(pid!)) };
  };
  const [published, before, after] = await Promise.all([crew.all<number>("run"), usageAt(from), usageAt(to)]);
  const expectedAt = (place: number) =>
    sum(published.filter((_count, publisher) => roles[publisher]!.readers.includes(place)));
  const missing = await crew.all<number>("drain", expectedAt);
  const reports = await crew.all<Report>("report");
  for (const why of new Set(reports.flatMap(({ rejection }) => rejection ?? []))) turn.progress(`rejected: ${why}`);

  const perS = (name: "cpuMs" | "writes") =>
    (1_000 * sum(after.each.map((usage, place) => usage[name] - before.each[place]![name]))) / (after.at - before.at);
  const deliveriesPerS = (1_000 * sum(reports.map(({ arrived }) => arrived))) / measureMs;
  const latenciesMs = reports.flatMap((report) => report.latenciesMs);
  const residentMiB = after.each.map(({ residentBytes }) => residentBytes / 2 ** 20);
  return {
    publishesPerS: (1_000 * sum(published)) / measureMs,
    deliveriesPerS,
    p50Ms: quantile(latenciesMs, 0.5),
    p99Ms: quantile(latenciesMs, 0.99),
    cpuPercent: perS("cpuMs") / 10,
    cpuPerDeliveryUs: (1_000 * perS("cpuMs")) / deliveriesPerS,
    writesPerS: perS("writes"),
    writesPerDelivery: perS("writes") / deliveriesPerS,
    peerMiB: quantile(residentMiB.slice(0, roles.length), 0.5),
    allMiB: sum(residentMiB),
    missing: sum(missing),
    rejected: sum(reports.map(({ rejected }) => rejected)),
  };
}

/** Gives orders to the workers, and tells each publisher at full speed how far its slowest reader is. */
class Crew {
  readonly #answers: ((result: never) => void)[] = [];
  readonly #failed: Promise<never>;

  constructor(
    readonly workers: readonly ChildProcess[],
    roles: Turn["roles"],
    signal: AbortSignal,
  ) {
    signal.throwIfAborted();
    this.#failed = once(signal, "abort").then(() => Promise.reject(signal.reason));
    const read = roles.map(({ readers }) => new Map(readers.map((reader) => [reader, 0])));
    for (const [place, worker] of workers.entries()) {
      worker.on("message", (said: { result: never } | { publisher: number; count: number }) => {
        if (!("publisher" in said)) return this.#answers[place]!(said.result);
        const slowest = Math.min(...read[said.publisher]!.set(place, said.count).values());
        if (slowest === said.count) workers[said.publisher]!.send({ order: "read", value: slowest });
      });
    }
  }

  one<Result>(place: number, order: string, value: unknown): Promise<Result> {
    this.workers[place]!.send({ order, value });
    return Promise.race([this.#failed, new Promise<Result>((resolve) => (this.#answers[place] = resolve))]);
  }

  all<Result>(order: string, valueAt?: (place: number) => unknown): Promise<Result[]> {
    return Promise.all(this.workers.map((_worker, place) => this.one<Result>(place, order, valueAt?.(place))));
  }
}

/** Below the ports of outgoing connections, or an early peer might take the port of a later one. */
/** Ports on loopback that are free now. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = randomInt(10_000, 30_000); ports.length < count; port++) {
    const server = createServer().listen(port, "127.0.0.1");
    try {
      await once(server, "listening");
      await once(server.close(), "close");
      ports.push(port);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  return ports;
}
