/** What `npm run explore` can run: the checker's workloads and the swarm, behind one interface. */

import type { Scenario } from "../../../src/sim/scenario/scenario.js";
import { shrinkScenario } from "../../../src/sim/scenario/shrink.js";
import { swarmScenario } from "../../../src/sim/scenario/swarm.js";
import type { Plan } from "../common/plan.js";
import { formatPlan } from "../report.js";
import { shrinkPlan } from "../shrink.js";
import { workloads } from "../workloads.js";

/** The complete input of one run. */
export type AnyPlan = Plan | Scenario;

/** One kind of run. */
export interface Target<Own extends AnyPlan = AnyPlan> {
  /** The entry of the thread that runs its plans, from the root of the repository. */
  readonly thread: string;
  draw(randomSeed: number): Own;
  shrink(plan: Own, fails: (smaller: Own) => Promise<boolean>): Promise<Own>;
  /** The content of a plan's file. */
  format(plan: Own): string;
  /** The command that runs such a file, from the root of the repository. */
  readonly replay: string;
}

const swarm: Target<Scenario> = {
  thread: "tools/checker/explore/swarm-thread.ts",
  draw: (randomSeed) => swarmScenario(randomSeed),
  shrink: (scenario, fails) => shrinkScenario(scenario, fails, { runsMax: 400 }),
  format: (scenario) => JSON.stringify(scenario, undefined, 2),
  replay: "npm run -s build && node lib/cli/main.js sim --scenario",
};

function checkerTarget(draw: (randomSeed: number) => Plan): Target<Plan> {
  return {
    thread: "tools/checker/thread.ts",
    draw,
    shrink: shrinkPlan,
    format: formatPlan,
    replay: "npm run checker -- --plan",
  };
}

/** The targets, keyed by the values of `--workload`. */
export const targets: Readonly<Record<string, Target>> = {
  ...Object.fromEntries(Object.entries(workloads).map(([name, draw]) => [name, checkerTarget(draw)])),
  swarm,
};
