/** Runs the plans of the workload `bullmq`. */
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.js";
import { runCluster, type SimulatedReport } from "../common/virtual-cluster.js";
import { QueueCluster } from "../queues/cluster.js";
import { BullApp } from "./app.js";
import { bullChecks } from "./phases.js";
import type { BullPlan } from "./plan.js";

/** Runs a plan in the simulator. */
export function simulateBullmq(plan: BullPlan): Promise<SimulatedReport> {
  const cluster = new QueueCluster(plan, (peer, host, slot, nowMs) => {
    const { schedule }: ExtensionHooks = Reflect.get(peer, extensionKey);
    return new BullApp(peer, host, { plan, slot, originMs: schedule.clockMs() - nowMs });
  });
  return runCluster(cluster, bullChecks);
}
