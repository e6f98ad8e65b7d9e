/**
 * Latency and throughput of a small application, whose worker runs one job at a time.
 *
 * A turn times calls of `add` on a queue without a worker, and jobs from `add` to `waitUntilFinished`, with pauses of 8
 * ms. It then times many jobs from one `addBulk` to the last result. The only option that is set is `removeOnComplete:
 * 1000`. The warm-up has three turns, two of them after the files have moved to the API. With three replicas, the API,
 * the worker and a second, idle API each have a directory, and any of them may lead.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { medianOfRounds } from "../../harness/rounds.ts";
import { findPostgres } from "../../systems/servers.ts";
import { type Goal, type QueueRow, row } from "../rows.ts";
import type { ApplicationProcess } from "./application-process.ts";
import { withDeployments } from "./deployment.ts";
import { availableRivals, buildsOf, type DefaultsPlan, inTurns, type Rival, valuesOf } from "./plan.ts";
import type { Role } from "./program/application.ts";

const figureNames = { addMs: "add p50, ms", resultMs: "add to result p50, ms", rate: "jobs per second" } as const;
type Figure = keyof typeof figureNames;

const rivalNames: Readonly<Record<Rival, string>> = {
  "redis-everysec": "Redis synced every second",
  "redis-always": "Redis synced at each write",
  postgres: "PostgreSQL",
};

/** How the application is split into processes. */
export interface Layout {
  readonly name: string;
  /** The first process adds the jobs. */
  readonly roles: readonly Role[];
  /** Whether each process has its own data directory, instead of sharing one. */
  readonly isReplicated?: boolean;
  readonly goals: Partial<Record<Rival, Partial<Record<Figure, Goal>>>>;
}

const retainedJobs = 1_000;
const warmUpRounds = 2;
/** The files move to a process without workers once it has run for 5 s. */
const moveTimeoutMs = 20_000;

/** One process adds the jobs and runs them. */
export const oneProcess: Layout = {
  name: "one process",
  roles: [{ name: "application", queues: 1, opens: ["Queue", "QueueEvents", "Worker"], retainedJobs }],
  goals: { "redis-everysec": { rate: ["ratio", "≥", 1.2] } },
};

/** One process adds the jobs, and another runs them. */
export const apiAndWorker: Layout = {
  name: "API and worker",
  roles: [
    { name: "api", queues: 1, opens: ["Queue", "QueueEvents"], retainedJobs },
    { name: "worker", queues: 1, opens: ["Worker"] },
  ],
  goals: {
    "redis-everysec": { rate: ["ratio", "≥", 1.2], resultMs: ["ratio", "≤", 1.1] },
    "redis-always": { rate: ["ratio", "≥", 1.2], resultMs: ["ratio", "≤", 0.9] },
  },
};

/** The API and the worker each hold a replica, and an idle API holds the third. */
export const threeReplicas: Layout = {
  name: "three replicas",
  roles: [...apiAndWorker.roles, { name: "idle-api", queues: 1, opens: ["Queue"] }],
  isReplicated: true,
  goals: {},
};

/** Measures a layout. @returns a row for each figure and rival */
export async function measureLayout(plan: DefaultsPlan, layout: Layout): Promise<QueueRow[]> {
  const { name, roles, isReplicated, goals } = layout;
  const builds = buildsOf(plan);
  const rivals = availableRivals(plan, ["redis-everysec", "redis-always", "postgres"]);
  const backends = [...builds, ...rivals];
  const turn = async (api: ApplicationProcess): Promise<Record<Figure, number>> => ({
    addMs: medianOfRounds(await api.call("addsMs", plan.calls)),
    resultMs: medianOfRounds(await api.call("resultsMs", plan.calls)),
    rate: await api.call("jobsPerSecond", plan.turnJobs),
  });
  const medians = await withDeployments({ ...plan, postgres: findPostgres(plan.postgres) }, async (deploy, signal) => {
    const apis: ApplicationProcess[] = [];
    for (const backend of backends) {
      const deployment = await deploy(backend);
      const [api] = await (isReplicated
        ? deployment.startApart(roles)
        : Promise.all(roles.map((role) => deployment.start(role))));
      apis.push(api!);
    }
    await inTurns(apis, 1, turn);
    for (const api of apis.slice(0, builds.length)) {
      if (!(await becomesHolder(api, signal))) plan.progress("the queue's files have not moved to the API");
    }
    await inTurns(apis, warmUpRounds, turn);
    return inTurns(apis, plan.rounds, turn);
  });
  return (rivals.length > 0 ? rivals : [undefined]).flatMap((rival) =>
    (Object.keys(figureNames) as Figure[]).map((figure) => {
      const title = `${name}${rival ? `, against ${rivalNames[rival]}` : ""}: ${figureNames[figure]}`;
      const measured = medians.map((figures) => figures[figure]);
      return row(title, valuesOf(backends, measured, rival), rival && goals[rival]?.[figure]);
    }),
  );
}

async function becomesHolder(api: ApplicationProcess, signal: AbortSignal): Promise<boolean> {
  const deadline = performance.now() + moveTimeoutMs;
  while (!api.hasQueueFiles && performance.now() < deadline) await sleep(250, undefined, { signal });
  return api.hasQueueFiles;
}
