/** The plans that the flags ask for. */
import { readFileSync } from "node:fs";
import type { Scenario } from "../../src/sim/scenario/scenario.ts";
import { swarmScenario } from "../../src/sim/scenario/swarm.ts";
import type { Plan } from "./common/plan.ts";
import { isStorePlan } from "./keys/plan.ts";
import { isMachinePlan } from "./machines/plan.ts";
import { checkVersions, type Options, refuse } from "./options.ts";
import { plantedBugs } from "./planted-bugs.ts";
import type { Outcome } from "./report.ts";
import { isShardPlan } from "./shards/plan.ts";
import { isServedPlan } from "./shards/served-plan.ts";
import { type AnyWorkload, type Workload, workloads } from "./workloads.ts";

/** The complete input of one run, and the seed that it was drawn from. */
export interface Drawn {
  readonly randomSeed: number;
  readonly plan: Plan | Scenario;
}

/** Where plans run. */
export interface Runner {
  /** The names of the rate limits that its runs report on. */
  readonly limits: readonly string[];
  /** @param trace - a file for the history */
  run(plan: Drawn["plan"], trace?: string): Promise<Outcome>;
  close(): Promise<void>;
}

/** In real processes, larger crash loops would overload a small machine. `npm run bench -- fleet` covers overload. */
const realSlotsMax = 7;

/** The value of `--runs`, or its default. */
export function runsOf({ runs, plan, trace }: Options): number {
  return runs ?? ((plan ?? trace) === undefined ? 100 : 1);
}

/** One plan for each run, except those that can't show the planted bug. A saved plan gets another seed in each run. */
export function* plansOf(options: Options, workload: AnyWorkload): Iterable<Drawn> {
  const saved = options.plan === undefined ? undefined : readPlan(options.plan);
  if (saved !== undefined) checkVersions(options, workloadOf(saved));
  const bug = plantedBugs[options.plant ?? ""];
  let randomSeed = options.randomSeed ?? saved?.randomSeed ?? 1;
  for (let left = runsOf(options); left > 0; left--, randomSeed++) {
    if (saved !== undefined) yield { randomSeed, plan: { ...saved, randomSeed } };
    else if (workload === "swarm") yield { randomSeed, plan: swarmScenario(randomSeed) };
    else {
      const plan = workloads[workload as Workload](randomSeed);
      if (options.upgradeFrom !== undefined && (isServedPlan(plan) || (isShardPlan(plan) && plan.shards.directories)))
        refuse(`--upgrade-from can't run the seed ${randomSeed}, whose plan has a store`);
      // A plan that real processes can't run is replaced by the next.
      if (options.real && (plan.slots.length > realSlotsMax || plan.incident !== undefined)) left++;
      else if (bug?.needs?.(plan) !== false) yield { randomSeed, plan };
    }
  }
}

/** All other plans with a queue count as `queues`. */
function workloadOf(plan: Plan): Workload {
  if (isStorePlan(plan)) return plan.store;
  if (isMachinePlan(plan)) return "machines";
  if (isShardPlan(plan) || isServedPlan(plan)) return "shards";
  return plan.queue === undefined ? "peers" : "queues";
}

function readPlan(file: string): Plan {
  try {
    const plan = JSON.parse(readFileSync(file, "utf8"));
    if (!Array.isArray(plan?.slots) || !Array.isArray(plan.steps)) throw new Error("it lacks slots or steps");
    return plan;
  } catch (error) {
    return refuse(`cannot read the plan ${file}: ${(error as Error).message}`);
  }
}
