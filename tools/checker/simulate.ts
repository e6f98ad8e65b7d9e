/** Runs the plans that need no cluster of their own. */
import type { Plan } from "./common/plan.ts";
import { type SimulatedReport, simulatePeers } from "./common/virtual-cluster.ts";
import { simulateQueue } from "./queues/simulate.ts";
import type { Tally } from "./report.ts";

/** Runs a plan of the workload `peers`, `queues` or `stalls` in the simulator. */
export function simulate(plan: Plan): Promise<SimulatedReport & Tally> {
  return plan.queue === undefined ? simulatePeers(plan) : simulateQueue(plan);
}
