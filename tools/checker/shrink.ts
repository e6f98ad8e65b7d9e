/** Reduces a failing plan to one that a person can read. */
import { droppingItems, reduce, tryingVariants } from "../../src/sim/scenario/delta-debugging.ts";
import type { Call, Plan, Stages, Step } from "./common/plan.ts";
import { isMachinePlan, type MachinePlan, type Operation } from "./machines/plan.ts";
import { isShardPlan } from "./shards/plan.ts";
import { isServedPlan } from "./shards/served-plan.ts";

/** The fields that are never removed, because a call or a slot would be invalid or endless without them. */
const requiredFields: readonly string[] = [
  "kind",
  "to",
  "key",
  "everyMs",
  "state",
  "settings",
  "reads",
  "pieces",
  "concurrency",
  "store",
  "volume",
  "isForeign",
  "peers",
  "aloneUntilMs",
  "opensAtMs",
  "directory",
  "value",
  "prefix",
];

/** Returns the smallest plan that it finds for which `fails` is true, in at most `runsMax` runs. */
export function shrinkPlan(plan: Plan, fails: (plan: Plan) => Promise<boolean>, runsMax = 600): Promise<Plan> {
  const fewerSteps = droppingItems(
    (one: Plan) => one.steps,
    (one, steps) => ({ ...one, steps }),
  );
  return reduce(plan, { fails, passes: [fewerSteps, tryingVariants(simplerPlans)], runsMax });
}

function simplerMachinePlans(plan: MachinePlan): MachinePlan[] {
  const withFewerFaults = ({ faults = [], ...rest }: Operation): Operation[] =>
    faults.map((_fault, index) => ({ ...rest, faults: faults.toSpliced(index, 1) }));
  return [...withoutOneItem(plan.operations), ...variants(plan.operations, withFewerFaults)].map((operations) => ({
    ...plan,
    operations,
  }));
}

function simplerPlans(plan: Plan): Plan[] {
  if (isMachinePlan(plan)) return simplerMachinePlans(plan);
  if (isShardPlan(plan) || isServedPlan(plan))
    return withoutOneItem<object>(plan.changes).map((changes) => ({ ...plan, changes }));
  return [
    ...variants(plan.steps, simplerSteps).map((steps) => ({ ...plan, steps })),
    ...variants(plan.slots, withoutOneField).map((slots) => ({ ...plan, slots })),
  ];
}

function simplerSteps(step: Step): Step[] {
  if (step.do !== "calls") return [];
  const simplerStage = (stage: readonly Call[]): Stages => [
    ...withoutOneItem(stage),
    ...variants(stage, withoutOneField),
  ];
  return [...withoutOneItem(step.stages), ...variants(step.stages, simplerStage)].map((stages) => ({
    ...step,
    stages,
  }));
}

/** All lists in which one item is replaced by a simpler one. */
function variants<Item>(items: readonly Item[], simpler: (item: Item) => readonly Item[]): Item[][] {
  return items.flatMap((item, index) => simpler(item).map((other) => items.with(index, other)));
}

function withoutOneItem<Item>(items: readonly Item[]): Item[][] {
  return items.length > 1 ? items.map((_item, index) => items.toSpliced(index, 1)) : [];
}

function withoutOneField<Item extends object>(item: Item): Item[] {
  const optional = Object.keys(item).filter((name) => !requiredFields.includes(name));
  return optional.map((left) => Object.fromEntries(Object.entries(item).filter(([name]) => name !== left)) as Item);
}
