/** The measurements of the queue benchmark. */

import type { ChildProcess } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { order } from "../children.ts";
import { machineMs } from "../clock.ts";
import { median, sum } from "../statistics.ts";
import { type Cluster, orderAll, payloadBytes } from "./cluster.ts";

/** Jobs per second under light load, from all processes together. */
export const steadyRate = 90;
const backlogTimeoutMs = 120_000;

/** Starts three processes that each add, run and (with Hearsay) store jobs. */
export async function startService(cluster: Cluster): Promise<void> {
  await cluster.start(3);
  await cluster.open(cluster.members, { store: true, works: true });
}

/**
 * Jobs per second, from the first `add` until the last job has run, so building up a backlog does not raise the rate.
 */
export async function throughput({ members }: Cluster, seconds: number, isBulk = false): Promise<number> {
  const startAt = machineMs();
  const added = sum(await orderAll(members, { command: "flood", endAt: startAt + 1_000 * seconds, isBulk }));
  const starts = await finishBacklog(members);
  checkCount("ran", starts.length, added);
  return (1_000 * added) / (starts.at(-1)! - startAt);
}

/** The latency of `add`, and the CPU usage of all processes, at {@link steadyRate}. */
export async function lightLoad(cluster: Cluster, seconds: number): Promise<[p50Ms: number, cpuPercent: number]> {
  const [startAt, cpuBeforeMs] = [machineMs(), cluster.cpuMs()];
  const addsMs = await addSteadily(cluster.members, seconds);
  const cpuPercent = (100 * (cluster.cpuMs() - cpuBeforeMs)) / (machineMs() - startAt);
  checkCount("ran", (await finishBacklog(cluster.members)).length, addsMs.length);
  return [median(addsMs), cpuPercent];
}

/** The longest time, in seconds, that an `add` took or that no job started, after the leader got this signal. */
export async function failoverPause(cluster: Cluster, signal: "SIGKILL" | "SIGSTOP"): Promise<number> {
  await startService(cluster);
  await addSteadily(cluster.members, 1);
  const leader = await cluster.leader();
  const survivors = cluster.members.filter((member) => member !== leader);
  const fault = sleep(500).then(() => {
    leader.kill(signal);
    return machineMs();
  });
  const [addsMs, faultAt] = await Promise.all([addSteadily(survivors, 2), fault]);
  const starts = (await finishBacklog(survivors)).filter((at) => at > faultAt);
  leader.kill("SIGKILL");
  if (starts.length === 0) throw new Error("no job ran after the fault");
  return Math.max(...addsMs, ...starts.map((at, i) => at - (starts[i - 1] ?? faultAt))) / 1_000;
}

/** Seconds from the opening of an empty replica until the leader, one of two full replicas, has drained. */
export async function handover(cluster: Cluster, jobs: number): Promise<number> {
  const { producer, replicas } = await startWithoutWorkers(cluster, 4);
  await order(producer, { command: "fill", jobs });
  const leader = await cluster.leader(replicas);
  const startAt = machineMs();
  await cluster.open(cluster.members.slice(3), { store: true, works: false });
  await order(leader, { command: "drain" });
  const seconds = (machineMs() - startAt) / 1_000;
  // The time counts only if the new replica has every job by now.
  for (const replica of replicas) replica.kill("SIGKILL");
  checkCount("were handed over", await order(producer, { command: "stored" }), jobs);
  return seconds;
}

/** Bytes per waiting job beyond its payload, in the larger replica after garbage collection, or in Redis. */
export async function memoryPerJob(cluster: Cluster, jobs: number): Promise<number> {
  const { producer, replicas } = await startWithoutWorkers(cluster, 3);
  const bytesAfter = async (added: number): Promise<number[]> => {
    await order(producer, { command: "fill", jobs: added });
    return orderAll(replicas, { command: "memoryBytes" });
  };
  // The first jobs also pay for compiled code and for buffers.
  const before = await bytesAfter(1_000);
  const after = await bytesAfter(jobs);
  return Math.max(...after.map((bytes, i) => bytes - before[i]!)) / jobs - payloadBytes;
}

async function startWithoutWorkers(
  cluster: Cluster,
  size: number,
): Promise<{ producer: ChildProcess; replicas: ChildProcess[] }> {
  await cluster.start(size);
  const [producer, replicas] = [cluster.members[0]!, cluster.members.slice(1, 3)];
  await cluster.open(replicas, { store: true, works: false });
  await cluster.open([producer], { store: false, works: false });
  return { producer, replicas };
}

/** The processes take turns, so no two jobs share a batch. @returns the duration of each `add` */
async function addSteadily(members: readonly ChildProcess[], seconds: number): Promise<number[]> {
  const [now, stepMs] = [machineMs(), 1_000 / steadyRate];
  const plan = { command: "steady", endAt: now + 1_000 * seconds, intervalMs: stepMs * members.length };
  const calls = members.map((member, i) => order<number[]>(member, { ...plan, startAt: now + i * stepMs }));
  return (await Promise.all(calls)).flat();
}

/** Waits until the queue is empty. @returns when each job has started, in order */
async function finishBacklog(members: readonly ChildProcess[]): Promise<number[]> {
  const deadline = machineMs() + backlogTimeoutMs;
  while ((await order<number>(members[0]!, { command: "stored" })) > 0) {
    if (machineMs() > deadline) throw new Error(`the queue still has jobs after ${backlogTimeoutMs} ms`);
    await sleep(100);
  }
  return (await orderAll<number[]>(members, { command: "starts" })).flat().sort((a, b) => a - b);
}

function checkCount(what: string, count: number, added: number): void {
  if (count !== added) throw new Error(`${added} jobs were added, but ${count} ${what}`);
}

/**
 * What a backlog costs in one process with a data directory: the CPU time to add and run a job, and the rate at which the
 * jobs run.
 *
 * @param groups - 0 for jobs without a group
 */
export async function groupCosts(
  cluster: Cluster,
  jobs: number,
  groups: number,
): Promise<[cpuUs: number, perS: number]> {
  const cpuBeforeMs = cluster.cpuMs();
  const plan = { command: "runGroups", jobs, groups, payloadBytes };
  const { misplaced, runMs } = await order<{ misplaced: number; runMs: number }>(cluster.members[0]!, plan);
  if (misplaced > 0) throw new Error(`${misplaced} jobs ran out of the order of their groups`);
  return [(1_000 * (cluster.cpuMs() - cpuBeforeMs)) / jobs, (1_000 * jobs) / runMs];
}
