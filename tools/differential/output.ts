/** The lines of `--json`, and their human-readable form. */
import type { Finding } from "./shrink.ts";
import type { Totals } from "./totals.ts";

/** A run with a difference. Its plan can be saved, and given to `--replay`. */
export interface DifferenceEvent extends Finding {
  readonly event: "difference";
  /** Undefined for a replay. */
  readonly randomSeed: number | undefined;
  readonly reproduce: string;
}

/** The last line. */
export interface SummaryEvent extends Totals {
  readonly event: "summary";
  readonly matched: number;
  readonly differed: number;
}

/** A line of `--json`. */
export type DifferentialEvent = DifferenceEvent | SummaryEvent;

const valueMaxCharacters = 600;

/** One line that says where a run differs. */
export function describe({ difference: { after, where } }: Finding): string {
  return `after ${after}, ${where} differs`;
}

/** The human-readable form of an event. */
export function* linesOf(event: DifferentialEvent): Iterable<string> {
  if (event.event === "summary") {
    const { matched, differed, calls, leftOut, moves, overlaps, kills, setbacks, evictions, movedJobs, laterRuns } =
      event;
    yield `${calls} calls matched, and ${leftOut} were left out`;
    if (moves > 0)
      yield `${moves} moves, ${overlaps} of them to a running application, ${kills} kills, ${setbacks} setbacks, ${evictions} evictions; ${movedJobs} moved jobs and ${laterRuns} later runs matched`;
    yield `${matched} runs matched, ${differed} differed`;
    return;
  }
  const { randomSeed, plan, difference, reproduce } = event;
  yield `${randomSeed === undefined ? "the plan" : `seed ${randomSeed}`}: ${describe(event)}`;
  yield `  wanted ${JSON.stringify(difference.wanted)?.slice(0, valueMaxCharacters)}`;
  yield `  saw    ${JSON.stringify(difference.saw)?.slice(0, valueMaxCharacters)}`;
  yield `  ${reproduce}`;
  const calls = (plan.flows ?? plan.program).map((call) => `\n    ${JSON.stringify(call)}`).join(",");
  if (plan.flows !== undefined) return yield `  {"program": [], "flows": [${calls}]}\n`;
  yield `  {"program": [${calls}]${plan.move ? `,\n   "move": ${JSON.stringify(plan.move)}` : ""}}\n`;
}
