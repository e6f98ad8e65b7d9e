/**
 * Measures what stored jobs cost at a restart, in a compaction and when a replica rejoins, compared with the last release.
 *
 * Each build writes its own files, and restarts on a fresh copy of them, which is in the page cache.
 *
 * - The time runs from spawning the process until each queue has the right count, and has confirmed an `add` and a
 *   `remove`.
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
export const restartParts = ["backlog", "completed", "large", "tenants", "stalls"] as const;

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
}

/** What a process does before its restart. */
interface Past {
  readonly title: string;
  readonly queueCount: number;
  /** The number of jobs in each queue. */
  readonly jobs: number;
  readonly jobBytes: number;
  /** The completed jobs that each queue keeps. Without it, no job runs. */
  readonly retained?: number;
  readonly flags: readonly string[];
  readonly timeGoal?: Goal;
}

const program = new URL("restart/application.mjs", import.meta.url);
const smallJobBytes = 200;
const largeJobBytes = 40_000;
const largeHeap = ["--max-old-space-size=2048"];
/** The heap that Node.js 24 takes in a container of 256 MiB. */
const containerHeap = ["--max-old-space-size=256", "--max-semi-space-size=1"];

/** Runs the parts. @throws BenchError if a process fails, or a restart changes the number of jobs */
export function benchRestart(options: RestartOptions): Promise<QueueRow[]> {
  return inWorkspace(async (folder, signal) => {
    const builds = [buildAt("hearsay", new URL("../lib/index.js", import.meta.url), "queue/index.js")];
    if (options.release) {
      if (!hasRelease(lastRelease))
        throw new BenchError(`this clone lacks release ${lastRelease.version}: run git fetch --unshallow`);
      const index = await buildRelease(lastRelease, join(folder, "release"));
      builds.push(buildAt("baseline", pathToFileURL(index), "queue.js"));
    }
    const run = new Run(options, folder, signal);
    try {
      for (const part of options.parts) {
        if (part === "stalls") for (const build of builds) await run.stalls(build);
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

function buildAt(system: Build["system"], index: URL, queue: string): Build {
  return { system, index: index.href, queue: new URL(queue, index).href };
}

function pastsOf({
  jobs,
  largeJobs,
  queues,
}: RestartOptions): Record<"backlog" | "completed" | "large" | "tenants", Past> {
  const timeGoal: Goal = ["timesBaseline", "≤", 1];
  const small = { queueCount: 1, jobs, jobBytes: smallJobBytes, flags: largeHeap, timeGoal };
  const large = { queueCount: 1, jobBytes: largeJobBytes, flags: containerHeap };
  return {
    backlog: { ...small, title: `${jobs.toLocaleString("en")} waiting jobs` },
    completed: { ...small, title: `${jobs.toLocaleString("en")} completed jobs`, retained: jobs },
    // These two parts leave nearly as many dead records in each file as it can hold without being compacted.
    large: {
      ...large,
      title: `${largeJobs.toLocaleString("en")} large jobs`,
      jobs: 2 * largeJobs,
      retained: largeJobs,
    },
    tenants: { ...large, title: `${queues} emptied queues`, queueCount: queues, jobs: 90, retained: 0 },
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
    const { title, queueCount, flags } = past;
    const folder = mkdtempSync(join(this.#folder, "restarts-"));
    const runningMiB = new Map<Build, number>();
    for (const build of builds) {
      this.#options.progress(`${title}: filling ${build.system}`);
      const application = this.#spawn(flags);
      await application.run("start", { build, queueCount, options: { dataDir: join(folder, build.system) } });
      await application.run("fill", past);
      runningMiB.set(build, await application.run("peakMiB"));
      await application.run("stop");
      await this.killAll();
    }
    for (let round = 0; round < this.#options.rounds; round++) {
      this.#options.progress(`${title}: round ${round + 1}`);
      for (const build of orderOf(builds, round)) {
        // A start may compact the files, which would make the next round easier.
        const dataDir = join(folder, "copy");
        cpSync(join(folder, build.system), dataDir, { recursive: true });
        await this.#restart(past, build, dataDir, runningMiB.get(build)!);
        rmSync(dataDir, { recursive: true });
      }
    }
    rmSync(folder, { recursive: true });
  }

  /** A leader and a follower compact their files. Then the follower is killed, and returns. */
  async stalls(build: Build): Promise<void> {
    const { stallJobs: jobs, progress } = this.#options;
    const title = `${jobs.toLocaleString("en")} jobs`;
    const record = async (scene: string, application: Application): Promise<void> => {
      const { stallMs, cpuMs } = await application.run<{ stallMs: number; cpuMs: number }>("stalls");
      this.#record(build, `${title}, ${scene}: longest stall, ms`, stallMs, ["hearsay", "≤", 50]);
      this.#record(build, `${title}, ${scene}: longest turn, ms of CPU`, cpuMs);
    };
    progress(`${title}: filling ${build.system}`);
    const machines = await machinesIn(mkdtempSync(join(this.#folder, "stalls-")), 2);
    const [leader, follower] = [this.#spawn(largeHeap), this.#spawn(largeHeap)];
    // Reads on a new directory with peers wait for another replica, which starts second so that it does not lead.
    await leader.run("open", { build, options: machines[0] });
    await follower.run("start", { build, options: machines[1] });
    await leader.run("fill", { jobs, jobBytes: smallJobBytes });

    progress(`${title}: compaction`);
    await leader.run("watch");
    await leader.run("compact");
    await record("compaction", leader);

    progress(`${title}: rejoin`);
    await follower.kill();
    await leader.run("watch");
    const returned = this.#spawn(largeHeap);
    checkCount(await returned.run("start", { build, options: machines[1], watches: true }), jobs);
    await returned.run("write");
    await returned.run("synced");
    await record("rejoin, leader", leader);
    await record("rejoin, replica", returned);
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

  async #restart(past: Past, build: Build, dataDir: string, runningMiB: number): Promise<void> {
    const { title, queueCount, jobs, retained = jobs, flags, timeGoal } = past;
    const begunAt = performance.now();
    const application = this.#spawn(flags);
    checkCount(await application.run("start", { build, queueCount, options: { dataDir } }), queueCount * retained);
    await application.run("write");
    this.#record(build, `${title}: restart, ms`, performance.now() - begunAt, timeGoal);
    this.#record(build, `${title}: restart, ms of CPU`, usageOf(application.child.pid!).cpuMs);
    const peakMiB = await application.run<number>("peakMiB");
    this.#record(build, `${title}: peak while running, MiB`, runningMiB);
    this.#record(build, `${title}: peak of the restart, MiB`, peakMiB);
    this.#record(build, `${title}: ratio of the peaks`, peakMiB / runningMiB, ["hearsay", "≤", 1.1]);
    await this.killAll();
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
  if (found !== stored) throw new BenchError(`a restart has found ${found} of ${stored} jobs`);
}
