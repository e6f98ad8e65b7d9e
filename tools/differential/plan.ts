/** A plan is all that a run needs. It is drawn from a random seed, and can be saved as JSON. */
import { Draw } from "./calls/draw.ts";
import { type Call, drawProgram } from "./calls/program.ts";
import { drawFlowProgram, type FlowCall } from "./flows/program.ts";
import { drawMove, type MovePlan } from "./moves/move-plan.ts";
import type { Workload } from "./workloads.ts";

/** A program, and for `moves` what follows it. The workload `flows` has calls of its own instead. */
export interface Plan {
  readonly program: readonly Call[];
  readonly move?: MovePlan;
  readonly flows?: readonly FlowCall[];
}

/** The same arguments always give the same plan. */
export function drawPlan(workload: Workload, randomSeed: number, steps: number): Plan {
  const draw = new Draw(randomSeed);
  if (workload === "flows") return { program: [], flows: drawFlowProgram(draw, steps) };
  const program = drawProgram(draw, steps);
  return workload === "calls" ? { program } : { program, move: drawMove(draw, program) };
}
