/** Like `thread.ts`, for the scenarios of the swarm. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import { ScenarioRun } from "../../src/sim/scenario/run.ts";
import type { Scenario } from "../../src/sim/scenario/scenario.ts";

/** The heartbeat needs turns of the event loop. */
const sliceMs = 100;

const heartbeats: Int32Array = workerData;
setInterval(() => Atomics.add(heartbeats, 0, 1), sliceMs);

parentPort!.on("message", async ({ plan }: { readonly plan: Scenario }) => {
  const run = new ScenarioRun(plan, {});
  while (!run.isOver) {
    const sliceEnd = performance.now() + sliceMs;
    while (!run.isOver && performance.now() < sliceEnd) run.step();
    await nextTurn();
  }
  parentPort!.postMessage({ violations: run.report().violations, calls: 0, exhausted: [] });
});
