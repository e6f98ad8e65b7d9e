/** Runs the plans that need no cluster of their own. */
import type { Plan } from "./common/plan.js";
import { type SimulatedReport, simulatePeers } from "./common/virtual-cluster.js";
import { simulateQueue } from "./queues/simulate.js";
import type { Tally } from "./report.js";

/** Runs a plan of the workload `peers`, `queues` or `stalls` in the simulator. */
export function simulate(plan: Plan): Promise<SimulatedReport & Tally> {
  return plan.queue === undefined ? simulatePeers(plan) : simulateQueue(plan);
}
