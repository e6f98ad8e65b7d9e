/** The worker thread that simulates plans for `simulator.ts`. */
import { parentPort, workerData } from "node:worker_threads";
import type { Plan } from "../../src/sim/checker/plan.js";
import { simulate } from "../../src/sim/checker/virtual-cluster.js";
import { exhausted } from "./rate-limits.js";
import { type Outcome, writeHistory } from "./report.js";

const heartbeats: Int32Array = workerData;
setInterval(() => Atomics.add(heartbeats, 0, 1), 100);

parentPort!.on("message", async ({ plan, trace }: { readonly plan: Plan; readonly trace: string | undefined }) => {
  exhausted.clear();
  const { violations, history, jobs, excusedCalls } = await simulate(plan);
  if (trace !== undefined) writeHistory(trace, history);
  parentPort!.postMessage({
    violations,
    jobs,
    excusedCalls,
    calls: history.calls.size,
    exhausted: [...exhausted],
  } satisfies Outcome);
});
