/** The running processes of one system: its workers, and its broker if it has one. */

import { type ChildProcess, type StdioOptions, spawn } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { allEnded, allKilled, profileFlags } from "../children.ts";
import type { Deployment, Topology } from "../systems/adapter.ts";
import type { Setup } from "../systems/setup.ts";
import type { Host, Network } from "./network.ts";
import { freePorts } from "./ports.ts";
import { type Usage, usageOf } from "./usage.ts";
import { killWithParent } from "./watchdog.ts";
import { BenchError, workerEnvironment } from "./workspace.ts";

/** What a group is made of. */
export interface GroupPlan {
  readonly name: string;
  readonly setup: Setup;
  readonly topology: Topology;
  readonly network: Network;
  /** The workers' program, which supports at least the commands `connect` and `ready`. */
  readonly worker: URL;
  /** The workers' Node.js binary. */
  readonly node: string;
  readonly profileDir?: string | undefined;
  readonly signal: AbortSignal;
}

/** A subscriber has received `count` messages of a publisher that has `readers` subscribers. */
interface Progress {
  readonly publisher: number;
  readonly count: number;
  readonly readers: number;
}

const orderTimeoutMs = 180_000;
const requestTimeoutMs = 10_000;

/** Always call {@link end}, even after a failure. Every wait throws a `BenchError` if a process ends or hangs. */
export class Group {
  readonly plan: GroupPlan;
  readonly #workers: ChildProcess[] = [];
  readonly #brokers: ChildProcess[] = [];
  readonly #pending = new Map<number, { resolve(result: never): void; reject(error: unknown): void }>();
  /** How many subscribers have reported each step of progress. */
  readonly #progress = new Map<string, number>();
  readonly #failure = new AbortController();
  readonly #signal: AbortSignal;

  constructor(plan: GroupPlan) {
    this.plan = plan;
    this.#signal = AbortSignal.any([plan.signal, this.#failure.signal]);
    this.#signal.addEventListener("abort", () => {
      for (const { reject } of this.#pending.values()) reject(this.#signal.reason);
    });
  }

  /** Starts the processes, and waits until all members can reach each other. */
  async start(): Promise<void> {
    const { setup, topology, network } = this.plan;
    const [port, ...ports] = (await freePorts(topology.reads.length + 1)) as [number, ...number[]];
    const deployment: Deployment = {
      ...topology,
      options: setup.options,
      addresses: ports.map((port, place) => ({ host: network.hostOf(place).ip, port })),
      broker: { host: network.broker.ip, port },
      contacts: 1,
      requestTimeoutMs,
    };
    if (setup.server) this.#brokers.push(this.#spawn(network.broker, setup.server(port), "ignore"));
    for (const broker of this.#brokers) killWithParent(broker);
    for (const place of ports.keys()) this.#startWorker(place);
    const connect = (place: number): Promise<void> =>
      this.order(place, "connect", { adapter: setup.adapter, deployment, place });
    // The others join through the first one.
    await connect(0);
    await Promise.all([...ports.keys()].slice(1).map(connect));
    await this.orderAll("ready", ports.length);
  }

  /** Resolves with a worker's result. A worker takes one command at a time. `lastsMs` extends the timeout. */
  async order<Result = void>(index: number, order: string, value?: unknown, lastsMs = 0): Promise<Result> {
    this.#signal.throwIfAborted();
    const timeout = setTimeout(() => this.#fail(`worker ${index} hangs in "${order}"`), lastsMs + orderTimeoutMs);
    this.#workers[index]!.send({ order, value });
    try {
      return await new Promise<Result>((resolve, reject) => this.#pending.set(index, { resolve, reject }));
    } finally {
      clearTimeout(timeout);
    }
  }

  /** Sends the same command to all workers. */
  orderAll<Result = void>(order: string, value?: unknown): Promise<Result[]> {
    return Promise.all(this.#workers.map((_worker, index) => this.order<Result>(index, order, value)));
  }

  /** Starts a turn. The workers don't reply, because that would be measured. */
  run(untilMs: number): void {
    this.#progress.clear();
    for (const worker of this.#workers) worker.send({ event: "run", value: untilMs });
  }

  /** Waits, unless the group fails first. */
  async pause(ms: number): Promise<void> {
    await pause(ms, undefined, { signal: this.#signal }).catch(() => this.#signal.throwIfAborted());
  }

  /** What each worker has used so far, and then the broker. */
  usage(): Usage[] {
    this.#signal.throwIfAborted();
    return [...this.#workers, ...this.#brokers].map(({ pid }) => usageOf(pid!));
  }

  /** Ends all processes. */
  async end(): Promise<void> {
    await allEnded(this.#workers);
    await allKilled(this.#brokers);
  }

  #startWorker(index: number): void {
    const { node, profileDir, network, worker } = this.plan;
    const command = [node, "--expose-gc", ...profileFlags(profileDir, `${index}`), fileURLToPath(worker)];
    const child = this.#spawn(network.hostOf(index), command, ["ignore", "ignore", "inherit", "ipc"]);
    child.on("message", (message: { result: never } | Progress) => {
      if ("publisher" in message) this.#onProgress(message);
      else this.#pending.get(index)?.resolve(message.result);
    });
    this.#workers.push(child);
  }

  /** Wakes the publisher only when its slowest subscriber has advanced. */
  #onProgress({ publisher, count, readers }: Progress): void {
    const step = `${publisher} ${count}`;
    const reports = (this.#progress.get(step) ?? 0) + 1;
    this.#progress.set(step, reports);
    if (reports < readers) return;
    this.#progress.delete(step);
    this.#workers[publisher]!.send({ event: "readByAll", value: count });
  }

  #spawn({ prefix }: Host, command: readonly string[], stdio: StdioOptions): ChildProcess {
    const [program, ...words] = [...prefix, ...command];
    return spawn(program!, words, { stdio, env: workerEnvironment() })
      .on("error", ({ message }) => this.#fail(message))
      .once("exit", (code, signal) => this.#fail(`${command[0]} has ended with ${code ?? signal}`));
  }

  #fail(why: string): void {
    this.#failure.abort(new BenchError(`${this.plan.name}: ${why}`));
  }
}
