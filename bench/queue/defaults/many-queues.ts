/**
 * The cost of many queues, each with a `Queue`, a `Worker` and `QueueEvents` in every process.
 *
 * A cold start runs from spawning three processes until a job on each queue has its result. It begins with an empty
 * directory, or an empty Redis that is already running. The idle CPU includes the Redis server, and the systems idle at
 * the same time. Keep `--idle-seconds` a multiple of 30, so that each round includes BullMQ's stalled check equally
 * often.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { medianOfRounds } from "../../harness/rounds.ts";
import { type QueueRow, row } from "../rows.ts";
import { type Backend, type Deployment, withDeployments } from "./deployment.ts";
import { availableRivals, buildsOf, type DefaultsPlan, inTurns, valuesOf } from "./plan.ts";
import type { Role } from "./program/application.ts";

const processes = 3;
const rival = "redis-everysec";

/** The time from spawning the processes until a job on each queue has its result. Each turn starts without data. */
export async function measureColdStart(plan: DefaultsPlan): Promise<QueueRow[]> {
  const backends = backendsOf(plan);
  const medians = await withDeployments(plan, (deploy) =>
    inTurns(backends, plan.rounds, async (backend) => {
      const deployment = await deploy(backend);
      const startAt = performance.now();
      await startAndUse(deployment, plan.queues);
      const seconds = (performance.now() - startAt) / 1_000;
      await deployment.end();
      return { seconds };
    }),
  );
  const seconds = medians.map((figures) => figures.seconds);
  const figure = `${plan.queues} queues: cold start to ${plan.queues} results, s`;
  return [row(figure, valuesOf(backends, seconds, rival), ["ratio", "≤", 1])];
}

/** The CPU usage of all processes, including Redis. The systems idle at the same time. */
export async function measureIdle(plan: DefaultsPlan): Promise<QueueRow[]> {
  const backends = backendsOf(plan);
  const windowMs = 1_000 * plan.idleSeconds;
  const percents = await withDeployments(plan, async (deploy, signal) => {
    const runs: { deployment: Deployment; rounds: number[] }[] = [];
    for (const backend of backends) {
      const deployment = await deploy(backend);
      await startAndUse(deployment, plan.queues);
      runs.push({ deployment, rounds: [] });
    }
    // V8 compacts its heap once after startup.
    await sleep(windowMs, undefined, { signal });
    for (let round = 0; round < plan.rounds; round++) {
      const [startAt, beforeMs] = [performance.now(), runs.map(({ deployment }) => deployment.cpuMs())];
      await sleep(windowMs, undefined, { signal });
      for (const [index, { deployment, rounds }] of runs.entries())
        rounds.push((100 * (deployment.cpuMs() - beforeMs[index]!)) / (performance.now() - startAt));
    }
    return runs.map(({ rounds }) => medianOfRounds(rounds));
  });
  return [
    row(`${plan.queues} idle queues: CPU, % of a core`, valuesOf(backends, percents, rival), ["ratio", "≤", 1.2]),
  ];
}

function backendsOf(plan: DefaultsPlan): Backend[] {
  return [...buildsOf(plan), ...availableRivals(plan, [rival])];
}

async function startAndUse(deployment: Deployment, queues: number): Promise<void> {
  const role: Role = { name: "application", queues, opens: ["Queue", "Worker", "QueueEvents"] };
  const [first] = await Promise.all(Array.from({ length: processes }, () => deployment.start(role)));
  await first!.call("runOneJobPerQueue");
}
