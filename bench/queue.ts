/**
 * Measures `hearsay/queue` with a secret, compared with BullMQ on Redis with TLS. Hearsay waits for two copies of each
 * job and makes a third. Redis keeps one, so it has no failover or handover to compare. The parts in `queue/defaults/`
 * run an unchanged BullMQ application instead.
 *
 * Each of the three processes keeps 100 calls of `add` in flight, and runs up to 100 jobs at a time. The systems take
 * turns. The part `bullmq` runs BullMQ's own API on both, once without retention and once keeping 1,000 completed jobs.
 * It leaves out a baseline, because that build may have no BullMQ back end. `killed`, `frozen`, `handover` and `groups`
 * measure only the current build.
 */

import { join } from "node:path";
import { Cluster, type ClusterOptions } from "./queue/cluster.ts";
import { measureRestart, measureScale } from "./queue/defaults/large-queue.ts";
import { apiAndWorker, measureLayout, oneProcess, threeReplicas } from "./queue/defaults/layouts.ts";
import { measureColdStart, measureIdle } from "./queue/defaults/many-queues.ts";
import type { DefaultsPlan } from "./queue/defaults/plan.ts";
import {
  failoverPause,
  groupCosts,
  handover,
  lightLoad,
  memoryPerJob,
  startService,
  steadyRate,
  throughput,
} from "./queue/measurements.ts";
import { type QueueRow, row, type Values } from "./queue/rows.ts";
import { median } from "./statistics.ts";
import { missingProgram } from "./systems/install.ts";

/** What can be measured separately. */
export const queueParts = [
  "throughput",
  "bulk",
  "latency",
  "files",
  "killed",
  "frozen",
  "handover",
  "memory",
  "groups",
  "bullmq",
  "one-process",
  "api-worker",
  "three-replicas",
  "cold-start",
  "idle",
  "restart",
  "scale",
] as const;
type Part = (typeof queueParts)[number];

/** The parts that run unless others are chosen. `scale` takes too long for that. */
export const usualQueueParts: readonly Part[] = queueParts.filter((part) => part !== "scale");

/** Options of the benchmark. */
export interface QueueBenchOptions extends DefaultsPlan {
  readonly rows: readonly Part[];
  /** Rates, latencies and pauses are medians of this many rounds. */
  readonly rounds: number;
  /** The duration of each round. */
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** The backlog for handover, memory and groups, and the completed jobs at a restart. */
  readonly jobs: number;
}

interface Plan extends QueueBenchOptions {
  readonly systems: readonly ClusterOptions["system"][];
}

/** Runs the chosen parts. @throws Error if a job is lost, or runs twice without a fault */
export async function benchQueue(options: QueueBenchOptions): Promise<QueueRow[]> {
  const missing = options.rivals ? missingProgram("redis") : "--no-rivals";
  if (missing !== undefined) options.progress(`bullmq is left out: ${missing}`);
  const systems: ClusterOptions["system"][] = ["hearsay"];
  if (options.baseline !== undefined) systems.push("baseline");
  if (missing === undefined) systems.push("bullmq");
  const plan: Plan = { ...options, systems };
  const rows: QueueRow[] = [];
  for (const part of options.rows) {
    options.progress(part);
    rows.push(...(await parts[part](plan)));
  }
  return rows;
}

const parts: Readonly<Record<Part, (plan: Plan) => Promise<QueueRow[]>>> = {
  async throughput(plan) {
    const [rate] = await compare(plan, async (cluster) => [await throughput(cluster, plan.seconds)]);
    return [row("jobs per second", rate!, ["ratio", "≥", 1.5])];
  },
  async bulk(plan) {
    const [rate] = await compare(plan, async (cluster) => [await throughput(cluster, plan.seconds, true)]);
    return [row("jobs per second, added 100 at a time (addBulk)", rate!)];
  },
  async latency(plan) {
    const [p50Ms, cpu] = await compare(plan, (cluster) => lightLoad(cluster, plan.seconds));
    return [
      row(`add p50 at ${steadyRate} jobs per second, ms`, p50Ms!, ["ratio", "≤", 1.75]),
      row(`CPU at ${steadyRate} jobs per second, % of a core`, cpu!, ["ratio", "≤", 1.5]),
    ];
  },
  async files(plan) {
    const [rate, p50Ms, cpu] = await compare({ ...plan, hasFiles: true }, async (cluster) => [
      await throughput(cluster, plan.seconds),
      ...(await lightLoad(cluster, plan.seconds)),
    ]);
    return [
      row("with files (appendfsync always): jobs per second", rate!, ["ratio", "≥", 2]),
      row("with files: add p50, ms", p50Ms!),
      row("with files: CPU, % of a core", cpu!),
    ];
  },
  async killed(plan) {
    return [
      row("pause after the leader is killed, s", { hearsay: await medianPause(plan, "SIGKILL") }, [
        "hearsay",
        "≤",
        1.5,
      ]),
    ];
  },
  async frozen(plan) {
    return [
      row("pause after the leader is frozen, s", { hearsay: await medianPause(plan, "SIGSTOP") }, ["hearsay", "≤", 5]),
    ];
  },
  async handover(plan) {
    const secondsFor = (jobs: number): Promise<number> =>
      withCluster({ ...plan, system: "hearsay" }, (cluster) => handover(cluster, jobs));
    const quarter = await secondsFor(Math.ceil(plan.jobs / 4));
    const whole = await secondsFor(plan.jobs);
    return [
      row(`handover of ${plan.jobs.toLocaleString("en")} jobs, s`, { hearsay: whole }, ["hearsay", "≤", 10]),
      // Linear growth gives at most 4, apart from noise, and quadratic growth up to 16.
      row("handover, relative to a quarter of the jobs", { hearsay: whole / quarter }, ["hearsay", "≤", 5]),
    ];
  },
  async memory(plan) {
    const bytes: Values = {};
    for (const system of plan.systems) {
      bytes[system] = await withCluster({ ...plan, system }, (cluster) => memoryPerJob(cluster, plan.jobs));
    }
    return [row("memory per waiting job and copy, beyond its payload, bytes", bytes, ["hearsay", "≤", 500])];
  },
  async groups(plan) {
    const { jobs } = plan;
    // Each job of a single group waits for a sync, so that backlog is shorter.
    const shapes = [
      ["no groups", jobs, 0],
      [`${jobs.toLocaleString("en")} groups of one job`, jobs, jobs],
      ["100 groups", jobs, 100],
      ["one group", Math.ceil(jobs / 50), 1],
    ] as const;
    const rows: QueueRow[] = [];
    for (const [shape, count, groups] of shapes) {
      const [cpuUs, perS] = await withCluster({ ...plan, system: "hearsay", hasFiles: true }, async (cluster) => {
        await cluster.start(1);
        return await groupCosts(cluster, count, groups);
      });
      rows.push(
        row(`${shape}: CPU per job, µs`, { hearsay: cpuUs }),
        row(`${shape}: jobs per second`, { hearsay: perS }),
      );
    }
    return rows;
  },
  async bullmq(plan) {
    return [
      row("BullMQ's API: jobs per second", await backendRates(plan), ["ratio", "≥", 1.5]),
      row(
        "BullMQ's API, keeping 1,000 completed jobs: jobs per second",
        await backendRates({ ...plan, retainedJobs: 1_000 }),
        ["ratio", "≥", 1.2],
      ),
    ];
  },
  "one-process": (plan) => measureLayout(withProfileFolder(plan, "one-process"), oneProcess),
  "api-worker": (plan) => measureLayout(withProfileFolder(plan, "api-worker"), apiAndWorker),
  "three-replicas": (plan) => measureLayout(withProfileFolder(plan, "three-replicas"), threeReplicas),
  "cold-start": (plan) => measureColdStart(withProfileFolder(plan, "cold-start")),
  idle: (plan) => measureIdle(withProfileFolder(plan, "idle")),
  restart: (plan) => measureRestart(withProfileFolder(plan, "restart")),
  scale: (plan) => measureScale(withProfileFolder(plan, "scale")),
};

function withProfileFolder(plan: Plan, part: Part): Plan {
  return plan.profile === undefined ? plan : { ...plan, profile: join(plan.profile, part) };
}

/** BullMQ's throughput on Hearsay and on Redis. The baseline is left out, because it may have no such backend. */
async function backendRates(plan: Plan & Pick<ClusterOptions, "retainedJobs">): Promise<Values> {
  const systems = ["bullmq-on-hearsay", ...plan.systems.filter((system) => system === "bullmq")] as const;
  const [rates] = await compare({ ...plan, systems }, async (cluster) => [await throughput(cluster, plan.seconds)]);
  return { ...rates, hearsay: rates!["bullmq-on-hearsay"]! };
}

/** The systems take turns, because a machine's speed drifts. @returns for each figure, the median of each system */
async function compare(
  plan: Plan & Pick<ClusterOptions, "hasFiles">,
  measure: (cluster: Cluster) => Promise<number[]>,
): Promise<Values[]> {
  const runs = plan.systems.map((system) => ({
    system,
    cluster: new Cluster({ ...plan, system }),
    rounds: [] as number[][],
  }));
  try {
    for (const { cluster } of runs) {
      await startService(cluster);
      await throughput(cluster, plan.warmUpSeconds);
    }
    for (let round = 0; round < plan.rounds; round++) {
      for (const { cluster, rounds } of runs) rounds.push(await measure(cluster));
    }
    return runs[0]!.rounds[0]!.map((_, i) =>
      Object.fromEntries(runs.map(({ system, rounds }) => [system, median(rounds.map((figures) => figures[i]!))])),
    );
  } finally {
    await Promise.all(runs.map(({ cluster }) => cluster.end()));
  }
}

async function medianPause(plan: Plan, signal: "SIGKILL" | "SIGSTOP"): Promise<number> {
  const pauses: number[] = [];
  while (pauses.length < plan.rounds) {
    pauses.push(await withCluster({ ...plan, system: "hearsay" }, (cluster) => failoverPause(cluster, signal)));
  }
  return median(pauses);
}

function withCluster<Result>(options: ClusterOptions, measure: (cluster: Cluster) => Promise<Result>): Promise<Result> {
  const cluster = new Cluster(options);
  return measure(cluster).finally(() => cluster.end());
}
