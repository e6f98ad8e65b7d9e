/**
 * Measures what many jobs, keys and queues cost while running, at a restart and in a snapshot, compared with the last
 * release.
 *
 * Each build writes its own files, and restarts on a fresh copy of them, which is in the page cache.
 *
 * - The time runs from spawning the process until it has read the stored data, and a write is confirmed.
 * - The backlog and the keys get a heap of 128 MiB. The last release keeps its data on the heap, so it gets 2 GiB.
 * - Peak memory is the highest resident size, less the pages of program files, which the kernel can drop.
 * - A stall is the gap between two ticks of a 2 ms timer, less the time in which the thread waited for a core. It
 *   includes garbage collection and blocking calls. On a busy host, read the thread's CPU time in the next row instead.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { buildRelease, hasRelease, lastRelease } from "../tools/build/release.ts";
import { columns } from "./figures.ts";
import { Application, machinesIn } from "./harness/application.ts";
import { orderOf } from "./harness/rounds.ts";
import { usageOf } from "./harness/usage.ts";
import { BenchError, inWorkspace } from "./harness/workspace.ts";
import { type Goal, type QueueRow, row } from "./queue/rows.ts";
import { median } from "./statistics.ts";

/** Parts of the benchmark, in order of measuring. */
export const restartParts = ["backlog", "keys", "completed", "large", "queues", "stalls"] as const;

/** Options of the benchmark. */
export interface RestartOptions {
  readonly parts: readonly (typeof restartParts)[number][];
  readonly jobs: number;
  readonly largeJobs: number;
  readonly queues: number;
  readonly stallJobs: number;
  readonly rounds: number;
  /** Whether the last release takes turns with this checkout. */
  readonly release: boolean;
  readonly progress: (line: string) => void;
}

/** A version of the library, and the URLs of its modules. */
interface Build {
  readonly system: "hearsay" | "baseline";
  readonly index: string;
  readonly queue: string;
  readonly keys: string;
}

/** What a process does before its restart. */
interface Past {
  readonly title: string;
  /** Whether it has a store with keys, instead of a queue with jobs. */
  readonly hasKeys?: boolean;
  readonly count: number;
  readonly bytes: number;
  /** The completed jobs that the queue keeps. Without it, no job runs. */
  readonly retained?: number;
  readonly flags: Readonly<Record<Build["system"], readonly string[]>>;
}

const program = new URL("restart/application.mjs", import.meta.url);
const smallJobBytes = 200;
const largeJobBytes = 40_000;
const heaps = { hearsay: ["--max-old-space-size=128"], baseline: ["--max-old-space-size=2048"] };
/** The heap that Node.js takes in a container of 256 MiB. */
const containerHeap = ["--max-old-space-size=256", "--max-semi-space-size=1"];
/** The jobs of one turn of the part `queues`, and how many of them are added at a time. */
const turn = { jobs: 20_000, batch: 100 };
/** 400 MB. */
const memoryGoal: Goal = ["hearsay", "≤", 381];

/** Runs the parts. @throws BenchError if a process fails, or a restart changes the number of jobs or keys */
export function benchRestart(options: RestartOptions): Promise<QueueRow[]> {
  return inWorkspace(async (folder, signal) => {
    const builds = [buildAt("hearsay", new URL("../lib/index.js", import.meta.url), "/index.js")];
    if (options.release) {
      if (!hasRelease(lastRelease))
        throw new BenchError(`this clone lacks release ${lastRelease.version}: run git fetch --unshallow`);
      const index = await buildRelease(lastRelease, join(folder, "release"));
      builds.push(buildAt("baseline", pathToFileURL(index), ".js"));
    }
    const run = new Run(options, folder, signal);
    try {
      for (const part of options.parts) {
        if (part === "stalls") for (const build of builds) await run.stalls(build);
        else if (part === "queues") await run.queues(builds);
        else await run.restarts(pastsOf(options)[part], builds);
      }
      return run.rows();
    } finally {
      await run.killAll();
    }
  });
}

/** Formats the rows as a table. */
export function restartTable(rows: readonly QueueRow[]): string {
  const cells = rows.map(({ figure, hearsay, baseline, timesBaseline, goal, met }) => [
    figure,
    ...[hearsay, baseline, timesBaseline].map(
      (value) => value?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "–",
    ),
    goal ?? "",
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(["figure", "value", `baseline (${lastRelease.version})`, "× baseline", "goal", ""], cells);
}

function buildAt(system: Build["system"], index: URL, suffix: string): Build {
  const entry = (name: string): string => new URL(name + suffix, index).href;
  return { system, index: index.href, queue: entry("queue"), keys: entry("keys") };
}

function pastsOf({ jobs, largeJobs }: RestartOptions): Record<"backlog" | "keys" | "completed" | "large", Past> {
  const small = { count: jobs, bytes: smallJobBytes, flags: heaps };
  const many = jobs.toLocaleString("en");
  return {
    backlog: { ...small, title: `${many} waiting jobs` },
    keys: { ...small, title: `${many} keys`, hasKeys: true },
    completed: { ...small, title: `${many} completed jobs`, retained: jobs },
    large: {
      title: `${largeJobs.toLocaleString("en")} large jobs`,
      count: 2 * largeJobs,
      bytes: largeJobBytes,
      retained: largeJobs,
      flags: { hearsay: containerHeap, baseline: containerHeap },
    },
  };
}

/** The processes and the measured values of one run. */
class Run {
  readonly #options: RestartOptions;
  readonly #folder: string;
  readonly #signal: AbortSignal;
  readonly #running: Application[] = [];
  readonly #figures = new Map<string, Record<Build["system"], number[]> & { goal: Goal | undefined }>();

  constructor(options: RestartOptions, folder: string, signal: AbortSignal) {
    this.#options = options;
    this.#folder = folder;
    this.#signal = signal;
  }

  /** Each build writes its own directory, and then the builds restart in turn. */
  async restarts(past: Past, builds: readonly Build[]): Promise<void> {
    const { title, hasKeys, count, flags } = past;
    const folder = mkdtempSync(join(this.#folder, "restarts-"));
    for (const build of builds) {
      this.#options.progress(`${title}: filling ${build.system}`);
      const application = this.#spawn(flags[build.system]);
      await application.run("open", { build, hasKeys, options: { dataDir: join(folder, build.system) } });
      await application.run("watch");
      const begunAt = performance.now();
      await application.run("fill", past);
      this.#record(build, `${title}: writes per second`, (1_000 * count) / (performance.now() - begunAt));
      await this.#recordStalls(build, `${title}, writing`, application);
      this.#record(build, `${title}: peak while running, MiB`, await application.run("peakMiB"), memoryGoal);
      await application.run("stop");
      await this.killAll();
    }
    for (let round = 0; round < this.#options.rounds; round++) {
      this.#options.progress(`${title}: round ${round + 1}`);
      for (const build of orderOf(builds, round)) {
        // A start may compact the files, which would make the next round easier.
        const dataDir = join(folder, "copy");
        cpSync(join(folder, build.system), dataDir, { recursive: true });
        await this.#restart(past, build, dataDir);
        rmSync(dataDir, { recursive: true });
      }
    }
    rmSync(folder, { recursive: true });
  }

  /** One process adds and runs the same jobs in one queue, and spread over many. */
  async queues(builds: readonly Build[]): Promise<void> {
    const { queues, rounds, progress } = this.#options;
    for (let round = 0; round < rounds; round++) {
      progress(`${queues} queues: round ${round + 1}`);
      for (const build of orderOf(builds, round)) {
        const [one, many] = [await this.#cpuPerJob(build, 1), await this.#cpuPerJob(build, queues)];
        this.#record(build, "one queue: µs of CPU per job", one);
        this.#record(build, `${queues} queues: µs of CPU per job`, many);
        this.#record(build, `${queues} queues: relative to one`, many / one, ["hearsay", "≤", 1.5]);
      }
    }
  }

  /** A third machine joins two that have many jobs, and so gets a snapshot. */
  async stalls(build: Build): Promise<void> {
    const { stallJobs: count, progress } = this.#options;
    const title = `${count.toLocaleString("en")} jobs`;
    progress(`${title}: filling ${build.system}`);
    const machines = await machinesIn(mkdtempSync(join(this.#folder, "stalls-")), 3);
    const [first, second] = [this.#spawn(heaps[build.system]), this.#spawn(heaps[build.system])];
    // A first start waits for every machine that is listed.
    const peers = machines.slice(0, 2).map(({ listen }) => listen);
    await first.run("open", { build, options: { ...machines[0], peers } });
    await second.run("start", { build, options: { ...machines[1], peers } });
    await first.run("watch");
    await first.run("fill", { count, bytes: smallJobBytes });
    await this.#recordStalls(build, `${title}, writing with a follower`, first);

    progress(`${title}: snapshot`);
    for (const application of [first, second]) await application.run("watch");
    const newcomer = this.#spawn(heaps[build.system]);
    const begunAt = performance.now();
    checkCount(await newcomer.run("start", { build, options: machines[2], watches: true }), count);
    await newcomer.run("synced", { replicas: machines.length });
    this.#record(build, `${title}, snapshot: until the new machine has all, ms`, performance.now() - begunAt);
    for (const [name, application] of Object.entries({ first, second, new: newcomer }))
      await this.#recordStalls(build, `${title}, snapshot, ${name} machine`, application);
    await this.killAll();
  }

  rows(): QueueRow[] {
    return Array.from(this.#figures, ([figure, { hearsay, baseline, goal }]) =>
      row(figure, { hearsay: median(hearsay), ...(baseline.length > 0 && { baseline: median(baseline) }) }, goal),
    );
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#running.splice(0).map((application) => application.kill()));
  }

  async #restart(past: Past, build: Build, dataDir: string): Promise<void> {
    const { title, hasKeys, count, retained = count, flags } = past;
    const begunAt = performance.now();
    const application = this.#spawn(flags[build.system]);
    checkCount(await application.run("start", { build, hasKeys, options: { dataDir } }), retained);
    await application.run("write");
    this.#record(build, `${title}: restart, ms`, performance.now() - begunAt, ["hearsay", "≤", 1_000]);
    this.#record(build, `${title}: restart, ms of CPU`, usageOf(application.child.pid!).cpuMs);
    this.#record(build, `${title}: peak of the restart, MiB`, await application.run("peakMiB"), memoryGoal);
    await this.killAll();
  }

  async #cpuPerJob(build: Build, queueCount: number): Promise<number> {
    const dataDir = mkdtempSync(join(this.#folder, "queues-"));
    const application = this.#spawn([]);
    const plan = { ...turn, bytes: smallJobBytes };
    await application.run("start", { build, queueCount, options: { dataDir } });
    await application.run("work", plan);
    // The first turn warms the code up.
    await application.run("spread", plan);
    const { cpuMs } = usageOf(application.child.pid!);
    await application.run("spread", plan);
    const usedMs = usageOf(application.child.pid!).cpuMs - cpuMs;
    await this.killAll();
    return (1_000 * usedMs) / turn.jobs;
  }

  async #recordStalls(build: Build, scene: string, application: Application): Promise<void> {
    const { stallMs, cpuMs } = await application.run<{ stallMs: number; cpuMs: number }>("stalls");
    this.#record(build, `${scene}: longest stall, ms`, stallMs, ["hearsay", "≤", 20]);
    this.#record(build, `${scene}: longest turn, ms of CPU`, cpuMs);
  }

  #spawn(flags: readonly string[]): Application {
    this.#running.push(new Application(program, flags, this.#signal));
    return this.#running.at(-1)!;
  }

  #record({ system }: Build, figure: string, value: number, goal?: Goal): void {
    if (!this.#figures.has(figure)) this.#figures.set(figure, { hearsay: [], baseline: [], goal });
    this.#figures.get(figure)![system].push(value);
  }
}

function checkCount(found: number, stored: number): void {
  if (found !== stored) throw new BenchError(`a restart has found ${found} of ${stored} jobs or keys`);
}
