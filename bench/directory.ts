/** Measures what sharing a data directory costs: the takeover after a kill, and the run of a short script. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { ended, nextMessage, order } from "./children.ts";
import { killWithParent } from "./harness/watchdog.ts";
import { BenchError, inWorkspace, workerEnvironment } from "./harness/workspace.ts";
import { type QueueRow, row } from "./queue/rows.ts";
import { median } from "./statistics.ts";
import { missingProgram } from "./systems/install.ts";
import { startRedis } from "./systems/servers.ts";

/** Options of the benchmark. */
export interface DirectoryBenchOptions {
  readonly rounds: number;
  /** The jobs in the file. */
  readonly jobs: number;
  readonly progress: (line: string) => void;
}

/** Where a program keeps its jobs. */
type Backend = { readonly dataDir: string } | { readonly redisPort: number };

/** An application has run for a while when it is killed, and its peers have long since found each other. */
const settleMs = 1_000;

/** Runs both parts. @throws BenchError without redis-server, or if a program fails */
export function benchDirectory(options: DirectoryBenchOptions): Promise<QueueRow[]> {
  if (missingProgram("redis") !== undefined) throw new BenchError("this benchmark needs redis-server in PATH");
  return inWorkspace(async (folder) => [await takeover(folder, options), ...(await scripts(folder, options))]);
}

function run(program: "application" | "script", backend: Backend): ChildProcess {
  const path = fileURLToPath(new URL(`directory/${program}.mjs`, import.meta.url));
  const [flags, variables] =
    "dataDir" in backend
      ? [["--import", "hearsay/bullmq/register"], { HEARSAY_DATA_DIR: backend.dataDir }]
      : [[], { REDIS_PORT: String(backend.redisPort) }];
  const child = spawn(process.execPath, [...flags, path], {
    env: { ...workerEnvironment(), ...variables },
    stdio: ["ignore", "inherit", "inherit", ...(program === "application" ? (["ipc"] as const) : [])],
  });
  killWithParent(child);
  return child;
}

async function start(backend: Backend): Promise<ChildProcess> {
  const child = run("application", backend);
  await nextMessage(child);
  return child;
}

/** The first process holds the file. In each round it is killed, and the other one adds a job. */
async function takeover(folder: string, { rounds, jobs, progress }: DirectoryBenchOptions): Promise<QueueRow> {
  progress("takeover");
  const backend = { dataDir: join(folder, "takeover") };
  const pauses: number[] = [];
  let holder = await start(backend);
  await order(holder, { jobs });
  while (pauses.length < rounds) {
    const next = await start(backend);
    await sleep(settleMs);
    const killedAt = performance.now();
    holder.kill("SIGKILL");
    await once(holder, "exit");
    await order(next, { jobs: 1 });
    pauses.push((performance.now() - killedAt) / 1_000);
    holder = next;
  }
  await ended(holder);
  const figure = `add resumes after the holder of ${jobs.toLocaleString("en")} jobs is killed, s`;
  return row(figure, { hearsay: median(pauses) }, ["hearsay", "≤", 1]);
}

async function scripts(folder: string, { rounds, progress }: DirectoryBenchOptions): Promise<QueueRow[]> {
  progress("scripts");
  const redis = await startRedis(folder);
  const shared = { dataDir: join(folder, "shared") };
  const application = await start(shared);
  try {
    const backends = [{ redisPort: redis.port }, { dataDir: join(folder, "unused") }, shared];
    const times = backends.map((): number[] => []);
    for (let round = 0; round < rounds; round++)
      for (const [index, backend] of backends.entries()) times[index]!.push(await secondsOfScript(backend));
    const [bullmq, alone, joined] = times.map(median) as [number, number, number];
    const goal = ["hearsay", "≤", Number((bullmq + 0.5).toFixed(2))] as const;
    return [
      row("a script adds one job while the application is stopped, s", { hearsay: alone, bullmq }, goal),
      row("a script adds one job while the application runs, s", { hearsay: joined, bullmq }, goal),
    ];
  } finally {
    await Promise.all([ended(application), redis.stop()]);
  }
}

async function secondsOfScript(backend: Backend): Promise<number> {
  const begunAt = performance.now();
  const [code] = await once(run("script", backend), "exit");
  if (code !== 0) throw new BenchError(`the script has ended with ${code}`);
  return (performance.now() - begunAt) / 1_000;
}
