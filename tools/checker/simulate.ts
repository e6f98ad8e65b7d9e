/** Runs the plans that every release since 0.5 can run, so that two commits can be compared. */
import type { Plan } from "./common/plan.js";
import { type SimulatedReport, simulatePeers } from "./common/virtual-cluster.js";
import { type LibraryWithQueues, simulateQueue } from "./queues/simulate.js";
import type { Tally } from "./report.js";

/** Runs a plan of the workload `peers`, `queues` or `stalls` in the simulator. Default: on the working tree. */
export function simulate(plan: Plan, library?: LibraryWithQueues): Promise<SimulatedReport & Tally> {
  return plan.queue === undefined ? simulatePeers(plan, library) : simulateQueue(plan, library);
}
