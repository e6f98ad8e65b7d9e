/** Controls a process with peers. */

import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { machineMs } from "../clock.js";

/** An event that a peer has sent to its application. */
export interface Told {
  /** Time of {@link machineMs}. */
  readonly at: number;
  /** Id of the peer that reports the event. */
  readonly observer: string;
  readonly type: "join" | "suspect" | "alive" | "dead" | "leave";
  /** Id of the peer that the event is about. */
  readonly subject: string;
  /** Number of peers that the reporting one now considers alive, including itself. */
  readonly alive: number;
}

/** Resources that a process has used since its start. */
export interface Usage {
  readonly at: number;
  readonly cpuMs: number;
  /** Received bytes of all sockets, without the headers of TCP and IP. */
  readonly inBytes: number;
  readonly outBytes: number;
  /** Resident memory at the moment. */
  readonly memoryBytes: number;
}

interface Answer {
  readonly told?: Told;
  readonly call: number;
  readonly answer?: unknown;
  readonly error?: string;
}

const answerLimitMs = 60_000;
const program = fileURLToPath(new URL("./peers.mjs", import.meta.url));

/** A process with peers. It ends with this process, because its channel closes. A stopped process is killed. */
export class Place {
  static readonly #running = new Set<Place>();
  readonly #child: ChildProcess;
  readonly #open = new Map<number, { resolve(answer: unknown): void; reject(error: Error): void }>();
  #calls = 0;

  constructor(told: (told: Told) => void) {
    killAllAtTheEnd();
    this.#child = fork(program, { stdio: ["ignore", "inherit", "inherit", "ipc"], execArgv: [] });
    Place.#running.add(this);
    this.#child.on("message", (message: Answer) => {
      if (message.told !== undefined) return told(message.told);
      const waiting = this.#open.get(message.call);
      if (message.error === undefined) waiting?.resolve(message.answer);
      else waiting?.reject(new Error(message.error));
    });
    this.#child.once("exit", () => {
      Place.#running.delete(this);
      for (const { reject } of this.#open.values()) reject(new Error("a process with peers has ended"));
    });
  }

  static killAll(): void {
    for (const place of Place.#running) place.signal("SIGKILL");
  }

  /** Starts a peer that joins through the given addresses. */
  start(peers: readonly string[]): Promise<{ readonly id: string; readonly address: string }> {
    return this.#ask("start", { peers });
  }

  /** Ends one peer like a killed process. Returns the time. */
  async crash(id: string): Promise<number> {
    return (await this.#ask<{ at: number }>("crash", { id })).at;
  }

  /** Blocks the event loop for this time. */
  async block(ms: number): Promise<void> {
    await this.#ask("block", { ms });
  }

  /** Has a peer publish 256 bytes. Resolves when another peer has them. */
  async publish(id: string): Promise<void> {
    await this.#ask("publish", { id });
  }

  usage(): Promise<Usage> {
    return this.#ask("usage");
  }

  /** Sends a signal to the process. Returns the time. */
  signal(signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): number {
    const at = machineMs();
    this.#child.kill(signal);
    return at;
  }

  #ask<T>(question: string, plan: object = {}): Promise<T> {
    const call = ++this.#calls;
    return new Promise<unknown>((resolve, reject) => {
      const limit = setTimeout(() => reject(new Error(`no answer to "${question}"`)), answerLimitMs);
      const settle = (then: () => void) => {
        clearTimeout(limit);
        this.#open.delete(call);
        then();
      };
      this.#open.set(call, {
        resolve: (answer) => settle(() => resolve(answer)),
        reject: (error) => settle(() => reject(error)),
      });
      if (this.#child.connected) this.#child.send({ call, question, plan });
      else this.#open.get(call)!.reject(new Error("a process with peers has ended"));
    }) as Promise<T>;
  }
}

let isSeenTo = false;

/** A stopped process does not notice the end of its parent, so the parent kills it. */
function killAllAtTheEnd(): void {
  if (isSeenTo) return;
  isSeenTo = true;
  process.on("exit", () => Place.killAll());
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, () => process.exit(1));
}
