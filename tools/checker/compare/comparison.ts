/** Runs the same plans with another commit and with the working tree. */

import type { Plan } from "../common/plan.js";
import type { Outcome } from "../report.js";
import type { SimulatorPool } from "../simulator-pool.js";
import { type Base, canRun } from "./base.js";
import { measures } from "./harm.js";
import { judge, type Pair, type Verdict } from "./verdict.js";

/** What a comparison runs, and where it reports. */
export interface ComparisonOptions {
  readonly base: Base;
  readonly pool: SimulatorPool;
  readonly plans: Iterable<Plan>;
  /** A file for the working tree's history. That of the base goes next to it, with `.base` appended. */
  readonly trace?: string | undefined;
  onProgress(text: string): void;
  /** A run of the working tree has violated a guarantee. The base is not held to today's. */
  onViolations(plan: Plan, violations: Outcome["violations"]): void;
}

/** The result of a comparison. */
export interface Comparison {
  /** The number of plans that the verdicts are about. */
  readonly compared: number;
  /** The number of plans with features that the base lacks. */
  readonly unsupported: number;
  /** The random seeds of the plans that one side did not finish. They are left out. */
  readonly unfinished: { readonly base: readonly number[]; readonly changed: readonly number[] };
  /** The number of plans in which the working tree has violated a guarantee. */
  readonly failed: number;
  readonly calls: { readonly base: number; readonly changed: number };
  readonly verdicts: readonly Verdict[];
}

/** Runs all plans on both sides, and then repeats those that got worse the most. */
export async function compare(options: ComparisonOptions): Promise<Comparison> {
  const { base, pool, trace, onProgress } = options;
  const runBoth = (plan: Plan, file?: string): Promise<[Outcome, Outcome]> =>
    Promise.all([pool.run(plan, file && `${file}.base`, base), pool.run(plan, file)]);
  const pairs: Pair[] = [];
  const unfinished = { base: [] as number[], changed: [] as number[] };
  const calls = { base: 0, changed: 0 };
  let [unsupported, failed] = [0, 0];
  await pool.forEach(options.plans, async (plan) => {
    if (!canRun(base, plan)) return void unsupported++;
    const [before, after] = await runBoth(plan, trace);
    if (after.violations.length > 0) {
      failed++;
      options.onViolations(plan, after.violations);
    }
    if (before.harm === undefined) unfinished.base.push(plan.randomSeed);
    if (after.harm === undefined) unfinished.changed.push(plan.randomSeed);
    const pair = pairOf(plan, [before, after]);
    if (pair === undefined) return;
    calls.base += before.calls;
    calls.changed += after.calls;
    if (pairs.push(pair) % 10 === 0) onProgress(`${pairs.length} plans compared`);
  });
  // Threads finish in any order, which must not decide between plans of equal rank.
  pairs.sort((one, other) => one.plan.randomSeed - other.plan.randomSeed);
  for (const seeds of Object.values(unfinished)) seeds.sort((one, other) => one - other);

  // A plan is often among the worst by several measures.
  const repeats = new Map<number, Promise<Pair | undefined>>();
  const repeat = (plan: Plan): Promise<Pair | undefined> => {
    if (!repeats.has(plan.randomSeed)) {
      if (repeats.size % 10 === 0) onProgress(`repeating the worst plans with other timing: run ${repeats.size + 1}`);
      repeats.set(
        plan.randomSeed,
        runBoth(plan).then((outcomes) => pairOf(plan, outcomes)),
      );
    }
    return repeats.get(plan.randomSeed)!;
  };
  const verdicts = await Promise.all(measures.map((measure) => judge(measure, pairs, repeat)));
  return { compared: pairs.length, unsupported, unfinished, failed, calls, verdicts };
}

function pairOf(plan: Plan, [{ harm: base }, { harm: changed }]: readonly [Outcome, Outcome]): Pair | undefined {
  return base && changed && { plan, base, changed };
}
