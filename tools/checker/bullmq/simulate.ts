/** Runs the plans of the workload `bullmq`. */
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import { runCluster, type SimulatedReport } from "../common/virtual-cluster.ts";
import { QueueCluster } from "../queues/cluster.ts";
import { BullApp } from "./app.ts";
import { bullChecks, flowChecks } from "./phases.ts";
import type { BullPlan } from "./plan.ts";

/** Runs a plan in the simulator. */
export function simulateBullmq(plan: BullPlan): Promise<SimulatedReport> {
  const cluster = new QueueCluster(plan, (peer, host, slot, nowMs) => {
    const { schedule }: ExtensionHooks = Reflect.get(peer, extensionKey);
    return new BullApp(peer, host, { plan, slot, originMs: schedule.clockMs() - nowMs });
  });
  return runCluster(cluster, plan.bullmq.hasFlows ? flowChecks : bullChecks);
}
