/** Runs a network of one system in processes of its own, so that the measurement contains only that system. */

import { type ChildProcess, spawn } from "node:child_process";
import { ended } from "../ending.js";
import type { System } from "./systems.js";

/** How a network runs. */
export interface Setting {
  /** Whether all peers publish, in turns. Otherwise only the first one does. */
  readonly allPublish: boolean;
  /** Whether each peer has a process of its own. Otherwise all share one. */
  readonly processes: boolean;
  /** Whether a process publishes only one message in each turn of its event loop. */
  readonly onePerTurn: boolean;
}

/** Memory in use after garbage collection. */
export interface Memory {
  /** The JavaScript heap, and buffers outside of it. */
  readonly usedBytes: number;
  readonly rssBytes: number;
}

/** The start of a network. */
export interface Start {
  readonly runtime: string;
  /** Memory of the process with the code loaded, but without peers. */
  readonly before: Memory;
  /** Memory with all peers linked, after a few messages. */
  readonly after: Memory;
}

/** Faults during a measurement. */
export interface Faults {
  /** Deliveries that were still missing long after the last publication. */
  readonly lost: number;
  /** Repeated deliveries of a message to the same peer. */
  readonly doubled: number;
  /** Publishes that the system refused, and the first reason. */
  readonly failed: number;
  readonly problem: string | null;
}

/** A measurement at full speed. */
export interface Throughput extends Faults {
  readonly deliveries: number;
  readonly elapsedMs: number;
  /** User and system time of the whole process. */
  readonly cpuMs: number;
  /** Copies that were received and dropped. Null if the system does not count them. */
  readonly duplicates: number | null;
}

/** A measurement at a low rate. */
export interface Latency extends Faults {
  /** Time from the call of `publish` to the delivery at the last peer, for each message. */
  readonly lastMs: readonly number[];
}

/** Longest wait for an answer. Five minutes cover a measurement, and 40 seconds for the last messages. */
const answerLimitMs = 300_000;

/** A running network. It ends with this process, because its channel closes then. */
export class SystemProcess {
  static readonly #running = new Set<SystemProcess>();
  readonly system: System;
  readonly peers: number;
  readonly #child: ChildProcess;
  #start: Start | undefined;

  private constructor(system: System, peers: number, child: ChildProcess) {
    this.system = system;
    this.peers = peers;
    this.#child = child;
  }

  /** Starts a network, and waits until its messages reach all peers. */
  static async start(system: System, peers: number, setting: Setting, profileDir?: string): Promise<SystemProcess> {
    const profile = profileDir === undefined ? [] : ["--cpu-prof", `--cpu-prof-dir=${profileDir}`];
    const child = spawn(system.runtime, ["--expose-gc", ...profile, system.program, ...system.args], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    const started = new SystemProcess(system, peers, child);
    SystemProcess.#running.add(started);
    await started.#answer();
    started.#start = await started.#ask<Start>("start", { peers, ...setting });
    return started;
  }

  /** Ends all running networks. */
  static async endAll(): Promise<void> {
    await Promise.all([...SystemProcess.#running].map((running) => running.end()));
  }

  /** The version of Node.js. */
  get runtime(): string {
    return this.#start?.runtime ?? "";
  }

  /** Memory before and after the start. */
  get growth(): { readonly before: Memory; readonly after: Memory } {
    return this.#start!;
  }

  /** Measures at full speed, with at most `window` messages under way. */
  throughput(plan: {
    bytes: number;
    window: number;
    onePerTurn: boolean;
    warmUpMs: number;
    lastsMs: number;
  }): Promise<Throughput> {
    const window = Math.max(1, Math.min(plan.window, Math.floor(this.system.underWayMax / this.peers)));
    return this.#ask("throughput", { ...plan, window });
  }

  /** Measures with one message every `intervalMs`. */
  latency(plan: { bytes: number; count: number; intervalMs: number }): Promise<Latency> {
    return this.#ask("latency", plan);
  }

  memory(): Promise<Memory> {
    return this.#ask("memory");
  }

  async end(): Promise<void> {
    SystemProcess.#running.delete(this);
    await ended(this.#child);
  }

  #ask<T>(question: string, plan?: object): Promise<T> {
    const answer = this.#answer<T>();
    if (this.#child.connected) this.#child.send({ question, plan });
    return answer;
  }

  #answer<T>(): Promise<T> {
    const { name } = this.system;
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const settle = (then: () => void) => {
        clearTimeout(limit);
        child.off("message", came).off("exit", exited).off("error", failed);
        then();
      };
      const failed = (error: Error) => settle(() => reject(error));
      const came = (message: unknown) => {
        const { answer, error } = message as { answer?: T; error?: string };
        if (error === undefined) settle(() => resolve(answer as T));
        else failed(new Error(`${name}: ${error}`));
      };
      const exited = (code: number | null) => failed(new Error(`${name} exited with code ${code}`));
      const limit = setTimeout(() => {
        child.kill("SIGKILL");
        failed(new Error(`${name} does not answer`));
      }, answerLimitMs);
      if (child.exitCode !== null) exited(child.exitCode);
      else child.on("message", came).on("exit", exited).on("error", failed);
    });
  }
}
