/** Runs the plans of the workloads `queues` and `stalls`. */

import { openQueue } from "../../../src/durable/queue/entry/open-queue.ts";
import { localQueues } from "../../../src/durable/queue/local-queues.ts";
import type { Library } from "../common/library.ts";
import type { Plan } from "../common/plan.ts";
import { runCluster, type SimulatedReport } from "../common/virtual-cluster.ts";
import { QueueApp } from "./app.ts";
import { QueueCluster } from "./cluster.ts";
import { type QueueTally, queueChecks } from "./phases.ts";

/** The code under test, including its queues. `--upgrade-from` finds the same names in the last release. */
export interface LibraryWithQueues extends Library {
  readonly openQueue: typeof openQueue;
  readonly localQueues: typeof localQueues;
}

/** Runs a plan that has `queue` in the simulator. */
export function simulateQueue(plan: Plan): Promise<SimulatedReport & QueueTally> {
  const settings = { ...plan.queue!, features: plan.features, waits: plan.waits };
  const cluster = new QueueCluster(
    plan,
    (peer, host, slot, nowMs) => new QueueApp(peer, host, slot, { ...settings, nowMs }, { openQueue, localQueues }),
  );
  return runCluster(cluster, queueChecks);
}
