/** Shrinks, saves and prints a run that has violated a guarantee. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Scenario } from "../../src/sim/scenario/scenario.ts";
import { shrinkScenario } from "../../src/sim/scenario/shrink.ts";
import type { Plan } from "./common/plan.ts";
import { checkCommand, type Options, shellWords, wordsOfVersions } from "./options.ts";
import type { Drawn } from "./plans.ts";
import { formatPlan, type Outcome, printViolations, writeHistory } from "./report.ts";
import { shrinkPlan } from "./shrink.ts";
import type { AnyWorkload } from "./workloads.ts";

/** A run that has failed. */
export interface FailedRun extends Drawn, Pick<Outcome, "violations" | "history"> {
  readonly workload: AnyWorkload;
}

type Violation = Outcome["violations"][number];

/** A hanging run takes 20 s, so shrinking one could hold up an unattended search for hours. */
const savedShrinkMs = 120_000;

const isNew = ({ knownCause }: Violation): boolean => knownCause === undefined;

/**
 * With `--out`, the run is saved unless all its violations have a known cause.
 *
 * @param rerun - runs a smaller plan
 */
export async function reportFailure(
  options: Options,
  failed: FailedRun,
  rerun: (plan: Drawn["plan"]) => Promise<Outcome>,
): Promise<void> {
  const { workload, randomSeed, plan, violations } = failed;
  const first = violations.find(isNew) ?? violations[0]!;
  const out = isNew(first) ? options.out : undefined;
  const saved = out === undefined ? undefined : save(options, out, failed, first);
  const endAt = performance.now() + (options.shrinkFor ?? (saved ? savedShrinkMs : Number.POSITIVE_INFINITY));
  const fails = async (smaller: Drawn["plan"]): Promise<boolean> => {
    if (performance.now() >= endAt) return false;
    const isSame = (one: Violation): boolean => one.promise === first.promise && isNew(one) === isNew(first);
    const same = (await rerun(smaller)).violations.find(isSame);
    // Each smaller plan is saved at once, so an interruption loses nothing.
    if (same !== undefined && out !== undefined) save(options, out, { ...failed, plan: smaller }, same);
    return same !== undefined;
  };
  // A real run can't be repeated exactly, so it is not shrunk.
  const shrunk = !options.real && (options.shrink || saved) ? await shrink(workload, plan, fails) : undefined;
  const printed = options.shrink ? shrunk : undefined;
  if (options.json) {
    console.log(JSON.stringify({ event: "failed", workload, randomSeed, violations, shrunk: printed, ...saved }));
    return;
  }
  printViolations(randomSeed, violations);
  if (printed !== undefined) console.log(format(workload, printed));
  if (saved?.trace !== undefined) console.log(`    history: ${saved.trace}`);
  if (saved)
    console.log(`    saved with ${(shrunk ?? plan).steps.length} of ${plan.steps.length} steps: ${saved.replay}`);
}

function shrink(workload: AnyWorkload, plan: Drawn["plan"], fails: (plan: Drawn["plan"]) => Promise<boolean>) {
  return workload === "swarm"
    ? shrinkScenario(plan as Scenario, fails, { runsMax: 400 })
    : shrinkPlan(plan as Plan, fails);
}

function format(workload: AnyWorkload, plan: Drawn["plan"]): string {
  return workload === "swarm" ? JSON.stringify(plan, undefined, 2) : formatPlan(plan as Plan);
}

/** Writes the plan, a text with the command and the violation, and the history of a real run. */
function save(options: Options, out: string, failed: FailedRun, { promise, message, lines }: Violation) {
  const { workload, randomSeed, history } = failed;
  const stem = join(out, `${workload}-${randomSeed}`);
  const [plan, trace] = [`${stem}.json`, history && `${stem}.ndjson`];
  const replay =
    workload === "swarm"
      ? `npm run -s build && node lib/cli/main.js sim --scenario ${shellWords([plan])}`
      : checkCommand([...wordsOfVersions(options), "--plan", plan]);
  const evidence = lines.map((line) => `    ${JSON.stringify(line)}\n`).join("");
  writeFileSync(plan, `${format(workload, failed.plan)}\n`);
  writeFileSync(`${stem}.txt`, `${replay}\n\nviolates "${promise}": ${message}\n${evidence}`);
  if (trace !== undefined) writeHistory(trace, history!);
  return { plan, trace, replay };
}
