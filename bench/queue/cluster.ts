/** The processes of one system in the queue benchmark. */

import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { allEnded, allKilled, order, profileFlags, startBroker } from "../children.ts";
import { freePorts } from "../harness/ports.ts";
import { usageOf } from "../harness/usage.ts";
import { sum } from "../statistics.ts";
import { buildSetup, prepare } from "../systems/setup.ts";

/** The size of each job's JSON. */
export const payloadBytes = 200;
const program = fileURLToPath(new URL("./member.mjs", import.meta.url));

/** How a cluster runs. */
export interface ClusterOptions {
  readonly system: "hearsay" | "baseline" | "bullmq" | "bullmq-on-hearsay";
  /** The folder of another build of Hearsay, which runs as `baseline`. */
  readonly baseline?: string;
  /** Whether each job is synced to disk before `add` resolves. */
  readonly hasFiles?: boolean;
  /** How many completed jobs BullMQ keeps. Default: none. */
  readonly retainedJobs?: number;
  /** Where the temporary files go. */
  readonly dir: string;
  /** A folder for CPU profiles, which gets a subfolder for each system. */
  readonly profile?: string;
  readonly progress: (line: string) => void;
}

/** Application processes, and for BullMQ a Redis server. */
export class Cluster {
  readonly members: ChildProcess[] = [];
  readonly #options: ClusterOptions;
  readonly #folder: string;
  readonly #brokers: ChildProcess[] = [];

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.#folder = mkdtempSync(join(options.dir, "hearsay-bench-"));
  }

  /** Starts and connects the processes. */
  async start(size: number): Promise<void> {
    const { system, baseline, hasFiles, retainedJobs, profile, progress } = this.#options;
    const { options, server } =
      system === "baseline"
        ? buildSetup(baseline!)
        : await prepare({ adapter: system === "bullmq" ? "redis" : "hearsay" }, this.#folder, progress);
    const ports = await freePorts(size);
    const persistence = hasFiles ? ["--appendonly", "yes", "--appendfsync", "always"] : [];
    if (server !== undefined) this.#brokers.push(startBroker([...server(ports[0]!), ...persistence]));
    const execArgv = ["--expose-gc", ...profileFlags(profile && join(profile, system))];
    for (let place = 0; place < size; place++) {
      this.members.push(fork(program, { execArgv }));
      const dataDir = hasFiles ? join(this.#folder, `data-${place}`) : undefined;
      await order(this.members[place]!, { system, options, ports, place, dataDir, payloadBytes, retainedJobs });
    }
  }

  /** Opens the queue in these processes. BullMQ ignores `store`. */
  async open(members: readonly ChildProcess[], role: { store: boolean; works: boolean }): Promise<void> {
    for (const member of members) await order(member, { command: "open", ...role });
  }

  /** Only for Hearsay. */
  async leader(among: readonly ChildProcess[] = this.members): Promise<ChildProcess> {
    const leader = among[(await orderAll(among, { command: "isLeader" })).indexOf(true)];
    if (leader === undefined) throw new Error("the queue has no leader");
    return leader;
  }

  /** The CPU time of all processes so far, including Redis. */
  cpuMs(): number {
    return sum([...this.members, ...this.#brokers].map(({ pid }) => usageOf(pid!).cpuMs));
  }

  async end(): Promise<void> {
    // End the clients first, or they would log errors about the lost server.
    await allEnded(this.members);
    await allKilled(this.#brokers);
    rmSync(this.#folder, { recursive: true });
  }
}

/** Runs a command of `member.mjs` in all these processes at once. */
export function orderAll<Result>(members: readonly ChildProcess[], message: object): Promise<Result[]> {
  return Promise.all(members.map((member) => order<Result>(member, message)));
}
