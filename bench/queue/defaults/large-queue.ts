/**
 * The cost of many jobs in one process: a restart with a long history, and a large backlog.
 *
 * A restart runs from spawning the process to a confirmed `add` and a correct count. Each build writes its own file,
 * which stays in the page cache. For the backlog, `addBulk` and `getJobs` take 1,000 jobs at a time, and the memory per
 * job is the peak beyond the resident memory at the start.
 */
import { type QueueRow, row } from "../rows.ts";
import { type Deployment, withDeployments } from "./deployment.ts";
import { buildsOf, type DefaultsPlan, inTurns, valuesOf } from "./plan.ts";
import type { Role } from "./program/application.ts";

/** Writing the history is not measured, so it need not run one job at a time. */
const historyConcurrency = 100;
const megabyte = 1e6;

const producer = (name: string): Role => ({ name, queues: 1, opens: ["Queue"] });

/** Restarts with an empty queue and with `jobs` completed ones. Each build reads a file that it has written itself. */
export async function measureRestart(plan: DefaultsPlan): Promise<QueueRow[]> {
  const builds = buildsOf(plan);
  const rows: QueueRow[] = [];
  for (const jobs of [0, plan.jobs]) {
    const medians = await withDeployments(plan, async (deploy) => {
      const deployments: Deployment[] = [];
      for (const build of builds) deployments.push(await writeHistory(await deploy(build), jobs));
      return inTurns(deployments, plan.rounds, (deployment) => restart(deployment, jobs));
    });
    const subject = `restart with ${jobs === 0 ? "an empty queue" : `${jobs.toLocaleString("en")} retained jobs`}`;
    const rowOf = (name: string, figure: keyof (typeof medians)[number]): QueueRow => {
      const measured = medians.map((figures) => figures[figure]);
      return row(`${subject}: ${name}`, valuesOf(builds, measured));
    };
    rows.push(
      rowOf("first add and count, s", "seconds"),
      rowOf("resident memory, MB", "residentMb"),
      rowOf("peak memory, MB", "peakMb"),
    );
  }
  return rows;
}

async function writeHistory(deployment: Deployment, jobs: number): Promise<Deployment> {
  const application = await deployment.start(producer("history"));
  // An empty queue gets its file this way.
  await application.call("addAndCount", 0);
  await application.call("removeWaitingJobs");
  await application.call("fill", jobs);
  await application.call("work", jobs, historyConcurrency);
  await deployment.stop();
  return deployment;
}

async function restart(
  deployment: Deployment,
  jobs: number,
): Promise<Record<"seconds" | "residentMb" | "peakMb", number>> {
  const startAt = performance.now();
  const application = await deployment.start(producer(`restart-${jobs}`));
  await application.call("addAndCount", jobs);
  const seconds = (performance.now() - startAt) / 1_000;
  const { residentBytes, peakBytes } = await application.call("memory");
  await application.call("removeWaitingJobs");
  await deployment.stop();
  return { seconds, residentMb: residentBytes / megabyte, peakMb: peakBytes / megabyte };
}

/** Adds, lists and runs each number of jobs once, in a new process. */
export async function measureScale(plan: DefaultsPlan): Promise<QueueRow[]> {
  const builds = buildsOf(plan);
  const rows: QueueRow[] = [];
  for (const jobs of plan.sizes) {
    const results = await withDeployments(plan, (deploy) =>
      inTurns(builds, 1, async (build) => addListAndRun(await deploy(build), jobs, plan)),
    );
    for (const figure of Object.keys(results[0]!)) {
      const measured = results.map((figures) => figures[figure]!);
      rows.push(row(`${jobs.toLocaleString("en")} jobs: ${figure}`, valuesOf(builds, measured)));
    }
  }
  return rows;
}

/** @returns the figures by name */
async function addListAndRun(
  deployment: Deployment,
  jobs: number,
  { concurrency, progress }: DefaultsPlan,
): Promise<Record<string, number>> {
  const application = await deployment.start(producer(`scale-${jobs}`));
  const before = await application.call("memory");
  const phases = {
    add: () => application.call("fill", jobs),
    list: () => application.call("list", jobs),
    run: () => application.call("work", jobs, concurrency),
  };
  const figures: Record<string, number> = {};
  for (const [name, run] of Object.entries(phases)) {
    progress(`${deployment.backend}: ${name} ${jobs.toLocaleString("en")} jobs`);
    const startAt = performance.now();
    await run();
    const elapsedMs = performance.now() - startAt;
    figures[`${name}, s`] = elapsedMs / 1_000;
    figures[`${name}, µs per job`] = (1_000 * elapsedMs) / jobs;
  }
  const { peakBytes } = await application.call("memory");
  await deployment.end();
  return {
    ...figures,
    "peak memory, MB": peakBytes / megabyte,
    "peak memory beyond the start, bytes per job": (peakBytes - before.residentBytes) / jobs,
  };
}
