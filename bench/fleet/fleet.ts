/** The processes of one system: starts, restarts and ends them, and notes what they use. */

import type { ChildProcess } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { ended, profileFlags, startBroker } from "../children.ts";
import { machineMs } from "../clock.ts";
import { usageOf } from "../harness/usage.ts";
import type { Address, Deployment } from "../systems/adapter.ts";
import type { Setup } from "../systems/setup.ts";
import type { History } from "./history.ts";
import { indexesOf, payloadBytes, type Rates, requestTimeoutMs, respondersOf, topicsOf } from "./load.ts";
import { Member, readingMarginMs } from "./member.ts";
import { connectionsOf, unlessGone } from "./proc.ts";

/** What a fleet is made of. */
export interface FleetPlan {
  readonly setup: Setup;
  readonly peers: number;
  /** The number of processes, counted from the first, that every process lists in `peers`. */
  readonly contacts: number;
  readonly rates: Rates;
  /** The CPU time that an answer takes. Default: 0. */
  readonly handlerMs?: number;
  /** How long a request or a message may take before it counts as lost. Default: {@link requestTimeoutMs}. */
  readonly timeoutMs?: number;
  /** Chooses the moments and readers of the calls, which are the same for all systems. */
  readonly randomSeed: number;
  /** The workers' Node.js binary. Default: this one. */
  readonly node?: string;
  readonly profileDir?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The CPU time of all processes so far, with the broker and those that have ended. */
export interface Sample {
  readonly at: number;
  readonly cpuMs: number;
}

/** Thrown if a fleet hangs or loses a process. That counts as a result, not as an error of the benchmark. */
export class FleetFailure extends Error {}

/** Limit for each wait. It only ends a hang, so it leaves a large fleet on a busy machine time to join. */
const waitMaxMs = 90_000;

/** A fleet on loopback. Always call {@link end}, even after a failure. */
export class Fleet {
  readonly plan: FleetPlan;
  /** All processes, in the order of their starts. */
  readonly members: Member[] = [];
  readonly #job: object;
  readonly #server: ChildProcess | undefined;
  readonly #cpuMs = new Map<ChildProcess, number>();
  readonly #failure = new AbortController();
  readonly #signal: AbortSignal;
  readonly #aborted: Promise<never>;

  /** @param ports - free ports: one for the broker, and one for each process */
  constructor(plan: FleetPlan, [serverPort, ...ports]: readonly number[]) {
    const { setup, peers, contacts, rates, handlerMs = 0, randomSeed } = plan;
    this.plan = plan;
    const signal = AbortSignal.any([this.#failure.signal, ...(plan.signal ? [plan.signal] : [])]);
    signal.throwIfAborted();
    this.#signal = signal;
    this.#aborted = new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    this.#aborted.catch(() => {});
    const topics = topicsOf(peers);
    const addressOf = (port: number): Address => ({ host: "127.0.0.1", port });
    const deployment: Deployment = {
      options: setup.options,
      addresses: ports.map(addressOf),
      broker: addressOf(serverPort!),
      reads: topics.own.map((own) => [topics.all, own]),
      responders: respondersOf(peers),
      payloadBytes,
      contacts,
      requestTimeoutMs: plan.timeoutMs ?? requestTimeoutMs,
    };
    this.#job = { ...deployment, adapter: setup.adapter, topics, rates, handlerMs, randomSeed };
    const command = setup.server?.(serverPort!);
    this.#server = command && startBroker(command);
    this.#server?.on("error", ({ message }) => this.#fail(message));
    this.#server?.once("exit", (code, cause) => this.#fail(`${command?.[0]} has ended with ${code ?? cause}`));
  }

  get running(): Member[] {
    return this.members.filter(({ isRunning }) => isRunning);
  }

  get histories(): History[] {
    return this.members.map(({ history }) => history);
  }

  /** The latest process with this index. */
  at(index: number): Member {
    return this.members.findLast(({ history }) => history.index === index)!;
  }

  /** Starts all processes, and waits until they have loaded their modules. */
  async start(): Promise<void> {
    const started = indexesOf(this.plan.peers).map((index) => this.#start(index));
    await this.wait("the start", Promise.all(started));
  }

  /** Lets all processes connect at once, and waits until each knows all. */
  async join(): Promise<void> {
    await this.wait("the join", Promise.all(this.running.map((member) => member.join(this.plan.peers))));
  }

  /** Begins the load at all processes. */
  load(): void {
    const at = machineMs();
    for (const member of this.running) member.load(at);
  }

  /**
   * Drains a process, and starts the next one at its port. That one waits until it knows `atLeast` processes.
   *
   * @returns the time from the new process's first dial until then
   */
  async restart(index: number, atLeast: number, options: { readonly isLoaded: boolean }): Promise<number> {
    const old = this.at(index);
    await this.wait(`the drain of process ${index}`, old.drain());
    this.#readCpu(old.child);
    await old.end(this.plan.profileDir !== undefined);
    const member = await this.wait(`the start of process ${index}`, this.#start(index));
    const begunAt = machineMs();
    await this.wait(`the join of the restarted process ${index}`, member.join(atLeast));
    if (options.isLoaded) member.load(machineMs() + readingMarginMs);
    return machineMs() - begunAt;
  }

  /** Reads the CPU time, and asks for reports. It does not wait for them: a late one must not delay the plan. */
  sample(): Sample {
    const at = machineMs();
    for (const { child } of this.running) this.#readCpu(child);
    if (this.#server !== undefined) this.#readCpu(this.#server);
    void this.collect(at);
    return { at, cpuMs: [...this.#cpuMs.values()].reduce((sum, ms) => sum + ms, 0) };
  }

  /** Brings the histories up to date. */
  async collect(at = machineMs()): Promise<void> {
    const asked = this.running.filter(({ history }) => history.ending === undefined);
    await Promise.all(asked.map((member) => member.collect(at)));
  }

  /** Memory and connections of each running process, without the broker. */
  resources(): { residentMiB: number[]; links: number[] } {
    const pids = this.running.map(({ child }) => child.pid!);
    const residentMiB = pids.flatMap((pid) => unlessGone(() => usageOf(pid).residentBytes / 2 ** 20) ?? []);
    return { residentMiB, links: connectionsOf(pids) };
  }

  /** @throws FleetFailure if the fleet fails meanwhile, or the work takes too long */
  async wait<Result>(what: string, work: Promise<Result>): Promise<Result> {
    const limit = setTimeout(() => this.#fail(`${what} takes more than ${waitMaxMs / 1_000} s`), waitMaxMs);
    try {
      return await Promise.race([this.#aborted, work]);
    } finally {
      clearTimeout(limit);
    }
  }

  /** @throws FleetFailure if the fleet fails meanwhile */
  async pause(ms: number): Promise<void> {
    await pause(Math.max(0, ms), undefined, { signal: this.#signal }).catch(() => this.#aborted);
  }

  /** Ends all processes, and all waits. */
  async end(): Promise<void> {
    this.#fail("the fleet has ended");
    const gently = this.plan.profileDir !== undefined;
    await Promise.all(this.members.map((member) => member.end(gently)));
    if (this.#server?.kill()) await ended(this.#server);
  }

  async #start(index: number): Promise<Member> {
    this.#signal.throwIfAborted();
    const { profileDir, node = process.execPath } = this.plan;
    const serial = this.members.length;
    const member = new Member(index, node, profileFlags(profileDir, `${serial}`), (why) => this.#fail(why));
    this.members.push(member);
    await member.order("prepare", { ...this.#job, index, serial });
    return member;
  }

  #readCpu(child: ChildProcess): void {
    const usage = unlessGone(() => usageOf(child.pid!));
    if (usage !== undefined) this.#cpuMs.set(child, usage.cpuMs);
  }

  #fail(why: string): void {
    this.#failure.abort(new FleetFailure(why));
  }
}
