/** Runs a seed in a process of its own, so that the measurement does not include the load generator. */

import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { ended, nextMessage, profileFlags } from "../children.js";

const answerTimeoutMs = 20_000;

/** Resources that a seed process uses. */
export interface Usage {
  /** User and system time since its start. */
  readonly cpuMs: number;
  readonly rss: number;
  readonly heapUsed: number;
  /** Number of open TCP connections. */
  readonly sockets: number;
  /** Number of registered peers. */
  readonly size: number;
}

/** The kind of seed: Hearsay's or the naive one. */
export type Maker = "ours" | "naive";

/** Options of a seed process. */
export interface SeedProcessOptions {
  /** Options of `Seed.start`, for `ours`. */
  readonly seed?: Record<string, unknown>;
  /** Folder for a CPU profile, which is written at the end. */
  readonly profileDir?: string | undefined;
}

/** A running seed process. It ends with this process, because its channel closes. */
export class SeedProcess {
  static readonly #running = new Set<SeedProcess>();
  readonly #child: ChildProcess;
  readonly port: number;

  private constructor(child: ChildProcess, port: number) {
    this.#child = child;
    this.port = port;
  }

  /** Starts a seed on a free port of 127.0.0.1. */
  static async start(maker: Maker, options: SeedProcessOptions = {}): Promise<SeedProcess> {
    const program = fileURLToPath(new URL(`./${maker}.mjs`, import.meta.url));
    const seed = JSON.stringify({ port: 0, host: "127.0.0.1", ...options.seed });
    const child = spawn(process.execPath, ["--expose-gc", ...profileFlags(options.profileDir), program, seed], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    const { port } = await answer<{ port: number }>(child, maker);
    const started = new SeedProcess(child, port);
    SeedProcess.#running.add(started);
    return started;
  }

  /** Ends all seed processes. */
  static async endAll(): Promise<void> {
    await Promise.all([...SeedProcess.#running].map((running) => running.end()));
  }

  /** The usage so far. Asking costs the seed almost nothing. */
  usage(): Promise<Usage> {
    return this.#ask("usage");
  }

  /** The usage after garbage collection. */
  memory(): Promise<Usage> {
    return this.#ask("memory");
  }

  async end(): Promise<void> {
    SeedProcess.#running.delete(this);
    await ended(this.#child);
  }

  #ask(question: "usage" | "memory"): Promise<Usage> {
    const usage = answer<Usage>(this.#child, "seed");
    this.#child.send(question);
    return usage;
  }
}

/** The next message of the child process. One that stays silent is killed, which rejects. */
function answer<T>(child: ChildProcess, name: string): Promise<T> {
  const timeout = setTimeout(() => child.kill("SIGKILL"), answerTimeoutMs);
  return nextMessage<T>(child, `${name}, which has ${answerTimeoutMs} ms to answer,`).finally(() =>
    clearTimeout(timeout),
  );
}
