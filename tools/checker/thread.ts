/** The worker thread that simulates plans for `simulator.ts`. */
import { parentPort, workerData } from "node:worker_threads";
import { isBullPlan } from "./bullmq/plan.ts";
import { simulateBullmq } from "./bullmq/simulate.ts";
import type { Plan } from "./common/plan.ts";
import { type SimulatedReport, simulateMixedPeers } from "./common/virtual-cluster.ts";
import { isDirectoryPlan } from "./directories/plan.ts";
import { simulateDirectories } from "./directories/simulate.ts";
import { isStorePlan } from "./keys/plan.ts";
import { simulateStore } from "./keys/simulate.ts";
import { isMachinePlan } from "./machines/plan.ts";
import { simulateMachines } from "./machines/simulate.ts";
import { exhausted } from "./rate-limits.ts";
import { type Outcome, type Tally, writeHistory } from "./report.ts";
import { isShardPlan } from "./shards/plan.ts";
import { isServedPlan } from "./shards/served-plan.ts";
import { simulateServed } from "./shards/served-run.ts";
import { simulateShards } from "./shards/simulate.ts";
import { simulate } from "./simulate.ts";
import type { OtherLibrary } from "./simulator.ts";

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
  if (isMachinePlan(plan)) return simulateMachines(plan);
  if (library === undefined) return simulate(plan);
  return simulateMixedPeers(plan, { ...(await import(library.url)), release: library.release });
}

parentPort!.on("message", async ({ plan, trace, library }: Task) => {
  exhausted.clear();
  if (isShardPlan(plan) || isServedPlan(plan)) {
    const release = library && (await import(library.url));
    const { lines, ...outcome } = isServedPlan(plan) ? await simulateServed(plan) : await simulateShards(plan, release);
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
