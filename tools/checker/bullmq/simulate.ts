/** Runs the plans of the workload `bullmq`. It lives here, because `src/sim` imports no package. */
import { type ExtensionHooks, extensionKey } from "../../../src/api/extension.js";
import { type SimulatedReport, simulateApp } from "../../../src/sim/checker/virtual-cluster.js";
import { BullApp } from "./app.js";
import { bullChecks } from "./phases.js";
import type { BullPlan } from "./plan.js";

/** Runs a plan in the simulator. */
export function simulateBullmq(plan: BullPlan): Promise<SimulatedReport> {
  return simulateApp(plan, bullChecks, (peer, host, slot, disk, nowMs) => {
    const { schedule }: ExtensionHooks = Reflect.get(peer, extensionKey);
    return new BullApp(peer, host, { plan, slot, file: disk.storageFor(host), originMs: schedule.clockMs() - nowMs });
  });
}
