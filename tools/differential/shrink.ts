/** Makes a plan as small as it can be while it shows the same difference. */
import { droppingItems, reduce, tryingVariants } from "../../src/sim/scenario/delta-debugging.ts";
import type { Difference } from "./compare.ts";
import type { Plan } from "./plan.ts";

/** A plan with the difference that it shows. */
export interface Finding {
  readonly plan: Plan;
  readonly difference: Difference;
}

const runsMax = 300;
/** A call stays valid without any of these fields, and without the fields within the first two. */
const optionalFields = [
  "opts",
  "options",
  "template",
  "does",
  "text",
  "list",
  "isBackdated",
  "limit",
  "endHour",
  "startHour",
  "immediately",
  "tz",
  "offset",
];

/** Each copy of the arguments that lacks one optional field, or one job of a bulk. */
function* simpler(value: unknown, field = ""): Iterable<unknown> {
  if (typeof value !== "object" || value === null) return;
  const isList = Array.isArray(value);
  for (const [key, item] of Object.entries(value)) {
    const { [key]: _dropped, ...others } = value as Record<string, unknown>;
    const isOption = field === "opts" || field === "options";
    if (isList && field === "jobs" && value.length > 1) yield Object.values(others);
    else if (isOption || (optionalFields.indexOf(key) > 1 && field !== "")) yield others;
    else if (key === "template" || key === "isBackdated") yield others;
    if (!isOption) for (const less of simpler(item, key)) yield Object.assign(structuredClone(value), { [key]: less });
  }
}

function* simplerMoves({ program, move }: Plan): Iterable<Plan> {
  if (move === undefined) return;
  const { overlap, route } = move;
  if (move.kills.length > 0) yield { program, move: { ...move, kills: [] } };
  for (const index of move.setbacks?.keys() ?? [])
    yield { program, move: { ...move, setbacks: move.setbacks!.toSpliced(index, 1) } };
  const { evicts, ...withoutEviction } = move;
  if (evicts !== undefined) yield { program, move: withoutEviction };
  if (move.killsWorker) yield { program, move: { ...move, killsWorker: false } };
  if (route.length > 2) yield { program, move: { ...move, route: route.slice(0, -1) } };
  if (overlap.length > 0) yield { program, move: { ...move, overlap: [] } };
  // Workers on the target need every scheduler there, or they would miss runs that one queue has.
  const hasWorkers = overlap.some(([name]) => name === "work");
  for (const [index, [name]] of overlap.entries())
    if (name !== "upsertScheduler" || !hasWorkers)
      yield { program, move: { ...move, overlap: overlap.toSpliced(index, 1) } };
}

function* simplerArguments(plan: Plan): Iterable<Plan> {
  for (const [index, [name, args]] of plan.program.entries())
    for (const less of simpler(args)) yield { ...plan, program: plan.program.with(index, [name, less] as never) };
}

/** Drops calls, and then fields of their arguments. */
export async function shrink(first: Finding, run: (plan: Plan) => Promise<Difference | undefined>): Promise<Finding> {
  let { difference } = first;
  async function fails(plan: Plan): Promise<boolean> {
    const found = await run(plan);
    if (found?.after !== difference.after || found.where !== difference.where) return false;
    difference = found;
    return true;
  }
  const fewerCalls = droppingItems(
    (plan: Plan) => plan.program,
    (plan, program) => ({ ...plan, program }),
  );
  const fewerFlowCalls = droppingItems(
    (plan: Plan) => plan.flows ?? [],
    (plan, flows) => ({ ...plan, flows }),
  );
  const passes = [tryingVariants(simplerMoves), fewerCalls, fewerFlowCalls, tryingVariants(simplerArguments)];
  const plan = await reduce(first.plan, { fails, passes, runsMax });
  return { plan, difference };
}
