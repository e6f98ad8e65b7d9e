/**
 * Measures BullMQ's flows in one process, on one data directory and on Redis. The children are in one queue and their
 * parents in another, each worker runs 32 jobs at a time, and each parent reads the results of its children. The CPU time
 * includes that of Redis, which syncs its log once a second, whereas Hearsay syncs each flow before it confirms it.
 */
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ended, nextMessage, order, profileFlags } from "./children.ts";
import { columns } from "./figures.ts";
import { cpuUsOf } from "./fleet/proc.ts";
import { BenchError } from "./harness/workspace.ts";
import { median, sum, threeDigits } from "./statistics.ts";
import { startRedis } from "./systems/servers.ts";

/** Options of the benchmark. */
export interface FlowsOptions {
  /** The numbers of children that a parent has. */
  readonly children: readonly number[];
  /** The jobs of a turn. */
  readonly jobs: number;
  readonly rounds: number;
  readonly profile?: string | undefined;
  progress(line: string): void;
}

/** The medians of one system, for flows of one size. */
export interface FlowsFigure {
  readonly system: string;
  readonly children: number;
  readonly jobsPerSecond: number;
  readonly cpuUsPerJob: number;
  /** Flows have no goal. */
  readonly met: null;
}

/** The application on one system. */
interface Run {
  readonly system: string;
  readonly child: ChildProcess;
  readonly pids: readonly number[];
}

/** The compiler needs some thousand jobs, so these turns are not counted. */
const warmUpRounds = 1;

async function turn({ system, child, pids }: Run, children: number, jobsMin: number): Promise<FlowsFigure> {
  const flows = Math.ceil(jobsMin / (children + 1));
  const jobs = flows * (children + 1);
  const [beganAt, beforeUs] = [performance.now(), sum(pids.map(cpuUsOf))];
  const { complete } = await order<{ complete: number }>(child, { flows, children }, system);
  if (complete !== flows) throw new BenchError(`${flows - complete} parents on ${system} have missed a child`);
  const jobsPerSecond = (1_000 * jobs) / (performance.now() - beganAt);
  return { system, children, jobsPerSecond, cpuUsPerJob: (sum(pids.map(cpuUsOf)) - beforeUs) / jobs, met: null };
}

/** The systems take turns, so both meet the same noise. */
export async function benchFlows(options: FlowsOptions): Promise<FlowsFigure[]> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  stack.defer(() => rmSync(folder, { recursive: true }));
  const server = stack.adopt(await startRedis(folder, "everysec"), (one) => one.stop());
  const start = async (system: string, flags: readonly string[], otherPids: readonly number[]): Promise<Run> => {
    const child = fork(new URL("./flows/application.mjs", import.meta.url), [String(server.port)], {
      execArgv: [...flags, ...profileFlags(options.profile && join(options.profile, system))],
      env: { ...process.env, HEARSAY_DATA_DIR: join(folder, "data") },
    });
    stack.defer(() => ended(child));
    await nextMessage(child, system);
    return { system, child, pids: [child.pid!, ...otherPids] };
  };
  const register = import.meta.resolve("hearsay/bullmq/register");
  const runs = [await start("Hearsay", ["--import", register], []), await start("Redis", [], [server.pid])];
  const figures: FlowsFigure[] = [];
  for (const children of options.children) {
    options.progress(`flows with ${children} children`);
    const turns = runs.map((): FlowsFigure[] => []);
    for (let round = 0; round < warmUpRounds + options.rounds; round++)
      for (const [at, run] of runs.entries()) turns[at]!.push(await turn(run, children, options.jobs));
    for (const all of turns) {
      const medianOf = (key: "jobsPerSecond" | "cpuUsPerJob"): number =>
        threeDigits(median(all.slice(warmUpRounds).map((one) => one[key])));
      figures.push({ ...all[0]!, jobsPerSecond: medianOf("jobsPerSecond"), cpuUsPerJob: medianOf("cpuUsPerJob") });
    }
  }
  return figures;
}

/** Formats the figures. */
export function flowsTable(figures: readonly FlowsFigure[]): string {
  const rows = figures.map(({ system, children, jobsPerSecond, cpuUsPerJob }) => [
    system,
    ...[children, jobsPerSecond, cpuUsPerJob].map((value) => value.toLocaleString("en")),
  ]);
  return columns(["System", "children", "jobs per second", "CPU per job, µs"], rows);
}
