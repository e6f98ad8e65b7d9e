/** The processes, directories and clock of one aging application. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { PeerOptions } from "../../src/runtime/peer-options.ts";
import { Application } from "../harness/application.ts";
import { sum } from "../statistics.ts";

/** What all processes and directories of a site hold together. */
export interface Usage {
  readonly storedJobs: number;
  /** Without `codeMiB`. */
  readonly heapMiB: number;
  readonly codeMiB: number;
  readonly buffersMiB: number;
  readonly descriptors: number;
  readonly diskMiB: number;
  readonly files: number;
}

/** Where and how a site runs. */
export interface SiteOptions {
  /** Contains the data directories, and nothing else. */
  readonly folder: string;
  /** The URL of a build's `lib/`. */
  readonly library: string;
  /** One for each server. */
  readonly peers: readonly PeerOptions[];
  readonly signal: AbortSignal;
}

const program = new URL("application.mjs", import.meta.url);
/** Each night and each eviction causes a warning. */
const flags = ["--expose-gc", "--no-warnings"];
const mebibyte = 1_048_576;
const deletionMaxMs = 10_000;
const dayMs = 86_400_000;
/**
 * The simulated clock starts this many days ago. The kernel's clock can't be moved, and if ours overtook it, each new
 * lock and socket would look abandoned.
 */
const firstDayAgo = 5_000;

/**
 * Servers with a worker each, and one process for scripts. Only a crash replaces a process, so whatever a closed peer
 * leaves behind adds up.
 */
export class Site {
  readonly servers: Application[];
  /** The numbers of the jobs that have run. */
  readonly jobsThatRan = new Set<number>();
  readonly #options: SiteOptions;
  readonly #scripts: Application;
  #aheadMs = -firstDayAgo * dayMs;

  constructor(options: SiteOptions) {
    this.#options = options;
    this.servers = options.peers.map(() => this.#spawn());
    this.#scripts = this.#spawn();
  }

  /** Moves the clocks of all processes on, as if their machines had slept. */
  async nextDay(): Promise<void> {
    this.#aheadMs += dayMs;
    await Promise.all(this.#all.map((one) => one.run("setClock", { aheadMs: this.#aheadMs })));
  }

  /** Starts the application in a server. @returns the milliseconds until its queue has answered */
  start(server: number): Promise<number> {
    const { library, peers } = this.#options;
    return this.servers[server]!.run("start", { library, options: peers[server], works: true });
  }

  /** Kills a server's process, and starts another. */
  async crash(server: number): Promise<void> {
    await this.servers[server]!.kill();
    this.servers[server] = this.#spawn();
    await this.servers[server].run("setClock", { aheadMs: this.#aheadMs });
    await this.start(server);
  }

  /** Adds jobs through a short-lived peer in a server's directory. */
  async script(server: number, jobs: readonly object[]): Promise<void> {
    const { library, peers } = this.#options;
    await this.#scripts.run("start", { library, options: { ...peers[server], listen: "127.0.0.1:0" } });
    await this.#scripts.run("add", { jobs });
    await this.#scripts.run("stop");
  }

  /** The CPU time of the servers' present processes. */
  async cpuMs(): Promise<number> {
    return sum(await Promise.all(this.servers.map((server) => server.run<number>("cpuMs"))));
  }

  /** Waits until no directory has a file for a tenant. One that stays is left for {@link usage} to count. */
  async untilTenantsAreDeleted(): Promise<void> {
    const endAt = performance.now() + deletionMaxMs;
    while (performance.now() < endAt && this.#files().some((name) => name.includes("tenant-"))) await sleep(50);
  }

  /**
   * Totals over all processes, which do not depend on which process leads or holds the files.
   *
   * @param isExact - takes heap snapshots, which need seconds. Otherwise a part of the compiled code counts as heap
   */
  async usage(isExact = false): Promise<Usage> {
    type Own = Record<"heapBytes" | "codeBytes" | "bufferBytes" | "descriptors", number>;
    const storedJobs = await this.servers[0]!.run<number>("storedJobs");
    const used = await Promise.all(this.#all.map((one) => one.run<Own>("usage", { isExact })));
    const total = (name: keyof Own): number => sum(used.map((own) => own[name]));
    const { folder } = this.#options;
    const sizes = this.#files().map((name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0);
    return {
      storedJobs,
      heapMiB: total("heapBytes") / mebibyte,
      codeMiB: total("codeBytes") / mebibyte,
      buffersMiB: total("bufferBytes") / mebibyte,
      descriptors: total("descriptors"),
      diskMiB: sum(sizes) / mebibyte,
      files: sizes.length,
    };
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map((one) => one.kill()));
  }

  get #all(): Application[] {
    return [...this.servers, this.#scripts];
  }

  #files(): string[] {
    return readdirSync(this.#options.folder, { recursive: true, encoding: "utf8" });
  }

  #spawn(): Application {
    const application = new Application(program, flags, this.#options.signal);
    createInterface(application.child.stdout!).on("line", (line) => this.jobsThatRan.add(Number(line)));
    return application;
  }
}
