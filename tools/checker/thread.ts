/** The worker thread that simulates plans for `simulator.ts`. */
import { parentPort, workerData } from "node:worker_threads";
import { isBullPlan } from "./bullmq/plan.js";
import { simulateBullmq } from "./bullmq/simulate.js";
import type { Plan } from "./common/plan.js";
import { type SimulatedReport, simulateMixedPeers } from "./common/virtual-cluster.js";
import { isDirectoryPlan } from "./directories/plan.js";
import { simulateDirectories } from "./directories/simulate.js";
import { isStorePlan } from "./keys/plan.js";
import { simulateStore } from "./keys/simulate.js";
import { isMachinePlan } from "./machines/plan.js";
import { simulateMachines } from "./machines/simulate.js";
import { exhausted } from "./rate-limits.js";
import { type Outcome, type Tally, writeHistory } from "./report.js";
import { isShardPlan } from "./shards/plan.js";
import { isServedPlan } from "./shards/served-plan.js";
import { simulateServed } from "./shards/served-run.js";
import { simulateShards } from "./shards/simulate.js";
import { simulate } from "./simulate.js";
import type { OtherLibrary } from "./simulator.js";

interface Task {
  readonly plan: Plan;
  readonly trace: string | undefined;
  readonly library: OtherLibrary | undefined;
}

const heartbeats: Int32Array = workerData;
setInterval(() => Atomics.add(heartbeats, 0, 1), 100);

async function run(
  plan: Plan,
  library: OtherLibrary | undefined,
): Promise<Pick<SimulatedReport, "violations" | "history"> & Tally & Pick<Outcome, "shortLists">> {
  if (isBullPlan(plan)) return simulateBullmq(plan);
  if (isStorePlan(plan)) return simulateStore(plan);
  if (isDirectoryPlan(plan)) return simulateDirectories(plan);
  const other = library && { ...(await import(library.url)), release: library.release };
  if (!isMachinePlan(plan)) return other === undefined ? simulate(plan) : simulateMixedPeers(plan, other);
  return simulateMachines(plan, other, library?.isUpgraded);
}

parentPort!.on("message", async ({ plan, trace, library }: Task) => {
  exhausted.clear();
  if (isShardPlan(plan) || isServedPlan(plan)) {
    const { lines, ...outcome } = isServedPlan(plan)
      ? await simulateServed(plan)
      : await simulateShards(plan, library && (await import(library.url)));
    if (trace !== undefined) writeHistory(trace, { lines });
    parentPort!.postMessage({ ...outcome, exhausted: [...exhausted] } satisfies Outcome);
    return;
  }
  const { violations, history, jobs, coverage, shortLists, excusedCalls } = await run(plan, library);
  if (trace !== undefined) writeHistory(trace, history);
  parentPort!.postMessage({
    violations,
    jobs,
    coverage,
    shortLists,
    excusedCalls,
    calls: history.calls.size,
    exhausted: [...exhausted],
  } satisfies Outcome);
});
