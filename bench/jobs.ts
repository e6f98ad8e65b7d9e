/**
 * Measures `dispatch` and `work` among processes with a secret, compared with BullMQ on Redis with TLS. Each dispatcher
 * and each worker is a process. BullMQ stores its jobs in Redis, and Hearsay keeps them in their dispatcher's memory.
 */

import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { allEnded, allKilled, order, startBroker } from "./children.js";
import { machineMs } from "./clock.js";
import { type Figure, figure } from "./figures.js";
import { freePorts } from "./harness/ports.js";
import { median, sum, threeDigits } from "./statistics.js";
import { missingProgram } from "./systems/install.js";
import { prepare } from "./systems/setup.js";

/** Options of the benchmark. */
export interface JobsBenchOptions {
  /** The numbers of dispatchers to try. */
  readonly dispatchers: readonly number[];
  /** The duration of each load. */
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly rivals: boolean;
  readonly progress: (line: string) => void;
}

/** A job as its worker saw it, in milliseconds of the machine's monotonic clock. */
interface Run {
  readonly sentAt: number;
  readonly begunAt: number;
  readonly endedAt: number;
}

/** Either the number of jobs in flight from all dispatchers together, or their rate. */
type Load = { readonly topic: "empty" | "slow" } & ({ readonly underWay: number } | { readonly perSecond: number });

interface Result {
  readonly emptyPerSecond: number;
  readonly waitP50Ms: number;
  readonly idlePercent: number;
}

const workers = 4;
/**
 * A slow job waits this long on a timer, in the worker's only slot. Empty jobs have more slots, as they would in
 * production.
 */
const slowMs = 50;
const concurrency = { empty: 16, slow: 1 };
/** All dispatchers begin this long after their command. */
const leadMs = 200;
const program = fileURLToPath(new URL("./jobs/member.mjs", import.meta.url));

/** Returns the rate of empty jobs, the wait at 80 % load, and how much workers idle under a backlog. */
export async function benchJobs(options: JobsBenchOptions): Promise<Figure[]> {
  const missing = options.rivals ? missingProgram("redis") : "--no-rivals";
  if (missing !== undefined) options.progress(`bullmq is left out: ${missing}`);
  const figures: Figure[] = [];
  for (const dispatchers of options.dispatchers) {
    const ours = await measure("hearsay", dispatchers, options);
    const theirs = missing === undefined ? await measure("bullmq", dispatchers, options) : undefined;
    const row = (name: string, field: keyof Result, goal?: number): Figure =>
      figure(
        `${dispatchers} dispatching: ${name}; beside bullmq`,
        workers + dispatchers,
        ours[field],
        theirs?.[field] ?? null,
        goal,
      );
    figures.push(row("empty jobs a second", "emptyPerSecond"));
    if (theirs !== undefined) {
      const ratio = theirs.emptyPerSecond / ours.emptyPerSecond;
      figures.push(figure("the rate of bullmq, as a multiple of ours", workers + dispatchers, ratio, null, 0.5));
    }
    figures.push(row("median wait at 80 % load, ms", "waitP50Ms", theirs && threeDigits(theirs.waitP50Ms)));
    figures.push(row("idle time of workers while jobs wait, %", "idlePercent", 5));
  }
  return figures;
}

async function measure(name: "hearsay" | "bullmq", dispatchers: number, bench: JobsBenchOptions): Promise<Result> {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  const brokers: ChildProcess[] = [];
  const members: ChildProcess[] = [];
  try {
    const { options, server } = await prepare({ adapter: name === "bullmq" ? "redis" : name }, folder, bench.progress);
    bench.progress(`${name}, ${dispatchers} dispatching`);
    const [port] = await freePorts(1);
    if (server !== undefined) brokers.push(startBroker(server(port!)));
    for (let place = 0; place < workers + dispatchers; place++) {
      members.push(fork(program, { execArgv: [] }));
      await order(members.at(-1)!, { name, options, port, place, isWorker: place < workers, concurrency, slowMs });
    }
    const turn = async (load: Load, seconds: number) => {
      const startAt = machineMs() + leadMs;
      const endAt = startAt + 1_000 * seconds;
      const plan = { ...load, dispatchers, startAt, endAt };
      const counts = await Promise.all(members.slice(workers).map((member) => order<number>(member, plan)));
      const runs = await Promise.all(members.slice(0, workers).map((member) => order<Run[]>(member, {})));
      return { endAt, finished: sum(counts), runs: runs.flat() };
    };
    const { seconds, warmUpSeconds } = bench;
    await turn({ topic: "empty", underWay: 320 }, warmUpSeconds);
    const empty = await turn({ topic: "empty", underWay: 320 }, seconds);
    const backlog = await turn({ topic: "slow", underWay: 40 }, seconds);
    const steady = await turn({ topic: "slow", perSecond: (0.8 * workers * 1_000) / slowMs }, seconds);
    const busyMs = sum(
      backlog.runs.map(({ begunAt, endedAt }) => Math.max(0, Math.min(endedAt, backlog.endAt) - begunAt)),
    );
    return {
      emptyPerSecond: empty.finished / seconds,
      waitP50Ms: median(steady.runs.map(({ sentAt, begunAt }) => begunAt - sentAt)),
      idlePercent: 100 * (1 - busyMs / (workers * 1_000 * seconds)),
    };
  } finally {
    // End the clients first, or they would log errors about the lost server.
    await allEnded(members);
    await allKilled(brokers);
    rmSync(folder, { recursive: true });
  }
}
