/** `npm run checker` for plans: checks each run against the guarantees. */
import type { Plan } from "./common/plan.js";
import { type Options, plansOf } from "./options.js";
import { plantedBugs } from "./planted-bugs.js";
import {
  addCoverage,
  excusedShare,
  formatPlan,
  type Outcome,
  printCoverage,
  printExcused,
  printJobs,
  printViolations,
  sumOfJobs,
} from "./report.js";
import { shrinkPlan } from "./shrink.js";
import type { OtherLibrary } from "./simulator.js";
import type { SimulatorPool } from "./simulator-pool.js";

/**
 * @param limitNames - the rate limits that the runs report on
 * @returns whether all runs have kept the guarantees
 */
export async function runChecks(
  options: Options,
  pool: SimulatorPool,
  limitNames: readonly string[],
  library?: OtherLibrary,
): Promise<boolean> {
  const sought = plantedBugs[options.plant ?? ""]?.violates;
  /** For each rate limit, the number of runs that have exhausted it. */
  const limits = new Map(limitNames.map((name) => [name, 0]));
  const total = { runs: 0, failed: 0, calls: 0, excusedCalls: 0 };
  const covered = { confirmed: 0, checked: 0 };
  /** The number of runs in which a binding list has had so few voters. */
  let short: { oneVoter: number; twoVoters: number } | undefined;
  let isFound = false;
  let hasExcuses = false;
  let allJobs: Outcome["jobs"];
  function* untilFound(): Iterable<Plan> {
    for (const plan of plansOf(options)) {
      if (isFound) return;
      yield plan;
    }
  }
  await pool.forEach(untilFound(), async (plan) => {
    if (++total.runs % 100 === 0) console.error(`run ${total.runs} of ${options.runs}`);
    const outcome = await pool.run(plan, options.trace, library);
    const { violations, calls, excusedCalls, exhausted, jobs, coverage, shortLists } = outcome;
    if (shortLists !== undefined) {
      short ??= { oneVoter: 0, twoVoters: 0 };
      short.oneVoter += Number(shortLists.includes(1));
      short.twoVoters += Number(shortLists.includes(2));
    }
    allJobs = sumOfJobs(allJobs, jobs);
    addCoverage(covered, coverage);
    total.calls += calls;
    total.excusedCalls += excusedCalls ?? 0;
    hasExcuses ||= excusedCalls !== undefined;
    for (const name of exhausted) limits.set(name, limits.get(name)! + 1);
    isFound ||= violations.some(({ promise }) => promise === sought);
    if (violations.length === 0) return;
    total.failed++;
    await reportFailure(options, (smaller) => pool.run(smaller, undefined, library), plan, violations);
  });
  if (options.json) {
    const exhausted = Object.fromEntries(limits);
    console.log(
      JSON.stringify({
        event: "summary",
        ...total,
        excusedShare: excusedShare(total),
        jobs: allJobs,
        coverage: allJobs || covered.confirmed > 0 ? covered : undefined,
        shortLists: short,
        exhausted,
      }),
    );
  } else {
    if (allJobs !== undefined) printJobs(allJobs);
    else if (hasExcuses) {
      if (total.runs > 1) printUnexhausted(limits);
      printExcused(total);
    }
    printCoverage(covered);
    if (short) console.log(`${short.twoVoters} runs had a binding list of two voters, and ${short.oneVoter} of one`);
    console.log(`${total.runs} runs with ${total.calls} calls: ${total.failed} violated a guarantee`);
  }
  return total.failed === 0;
}

async function reportFailure(
  { shrink, json }: Options,
  run: (plan: Plan) => Promise<Outcome>,
  plan: Plan,
  violations: Outcome["violations"],
): Promise<void> {
  const fails = async (smaller: Plan): Promise<boolean> =>
    (await run(smaller)).violations.some(({ promise }) => promise === violations[0]!.promise);
  const shrunk = shrink ? await shrinkPlan(plan, fails) : undefined;
  if (json) console.log(JSON.stringify({ event: "failed", randomSeed: plan.randomSeed, violations, shrunk }));
  else {
    printViolations(plan.randomSeed, violations);
    if (shrunk !== undefined) console.log(formatPlan(shrunk));
  }
}

function printUnexhausted(limits: ReadonlyMap<string, number>): void {
  const never = [...limits.keys()].filter((name) => limits.get(name) === 0);
  console.log(
    `${never.length} of ${limits.size} rate limits were never exhausted${never.map((name) => `\n    ${name}`).join("")}`,
  );
}
