/** `npm run checker`: runs random plans in the simulator. See `docs/internals/checker.md`. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { Command, Option } from "commander";
import { countValue } from "../../src/cli/options/values.js";
import type { Plan } from "../../src/sim/checker/plan.js";
import { shrinkPlan } from "../../src/sim/checker/shrink.js";
import { bundle } from "./bundle.js";
import { plantedBugs } from "./planted-bugs.js";
import {
  excusedShare,
  formatPlan,
  type Outcome,
  printExcused,
  printJobs,
  printViolations,
  sumOfJobs,
} from "./report.js";
import { Simulator } from "./simulator.js";
import { type Workload, workloadOption, workloads } from "./workloads.js";

interface Options {
  readonly workload: Workload;
  readonly runs: number;
  readonly randomSeed: number;
  readonly threads: number;
  readonly plan?: string;
  readonly plant?: string;
  readonly trace?: string;
  readonly shrink?: boolean;
  readonly json?: boolean;
}

const options = new Command("npm run checker --")
  .description("Runs random workloads and faults in the simulator, and checks each history against the guarantees.")
  .option("--runs <count>", "number of runs", countValue(1, 10_000_000), 100)
  .addOption(workloadOption)
  .option("--random-seed <number>", "random seed of the first run", countValue(0, 2 ** 31), 1)
  .option("--threads <count>", "number of simultaneous runs", countValue(1, 256), availableParallelism())
  .addOption(new Option("--plan <file>", "run this plan, as printed by --shrink").implies({ runs: 1 }))
  .addOption(new Option("--trace <file>", "make one run, and write its history").implies({ runs: 1 }))
  .addOption(
    new Option("--plant <bug>", "plant a bug, and stop when it is found")
      .choices(Object.keys(plantedBugs))
      .implies({ threads: 1 }),
  )
  .option("--shrink", "print a smaller plan for each run that fails")
  .option("--json", "print one JSON object per line")
  .parse()
  .opts<Options>();

const folder = mkdtempSync(join(tmpdir(), "hearsay-checker-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
const script = join(folder, "thread.mjs");
const bug = plantedBugs[options.plant ?? ""];
/** For each rate limit, the number of runs that have exhausted it. */
const limits = new Map((await bundle("tools/checker/thread.ts", script, bug?.edits)).map((name) => [name, 0]));
const total = { runs: 0, failed: 0, calls: 0, excusedCalls: 0 };
let isFound = false;
let allJobs: Outcome["jobs"];

async function work(): Promise<void> {
  const simulator = new Simulator(script);
  while (total.runs < options.runs && !isFound) {
    const randomSeed = options.randomSeed + total.runs++;
    if (total.runs % 100 === 0) console.error(`run ${total.runs} of ${options.runs}`);
    const plan: Plan =
      options.plan === undefined
        ? workloads[bug?.workload ?? options.workload](randomSeed)
        : JSON.parse(readFileSync(options.plan, "utf8"));
    if (bug?.needs?.(plan) === false) continue;
    const { violations, calls, excusedCalls = 0, exhausted, jobs } = await simulator.run(plan, options.trace);
    allJobs = sumOfJobs(allJobs, jobs);
    total.calls += calls;
    total.excusedCalls += excusedCalls;
    for (const name of exhausted) limits.set(name, limits.get(name)! + 1);
    isFound ||= violations.some(({ promise }) => promise === bug?.violates);
    if (violations.length > 0) await reportFailure(simulator, plan, violations);
  }
  await simulator.close();
}

async function reportFailure(simulator: Simulator, plan: Plan, violations: Outcome["violations"]): Promise<void> {
  total.failed++;
  const fails = async (smaller: Plan): Promise<boolean> =>
    (await simulator.run(smaller)).violations.some(({ promise }) => promise === violations[0]!.promise);
  const shrunk = options.shrink ? await shrinkPlan(plan, fails) : undefined;
  if (options.json) console.log(JSON.stringify({ event: "failed", randomSeed: plan.randomSeed, violations, shrunk }));
  else {
    printViolations(plan.randomSeed, violations);
    if (shrunk !== undefined) console.log(formatPlan(shrunk));
  }
}

await Promise.all(Array.from({ length: options.threads }, work));
if (allJobs !== undefined && !options.json) printJobs(allJobs);
if (options.json)
  console.log(
    JSON.stringify({
      event: "summary",
      ...total,
      excusedShare: excusedShare(total),
      jobs: allJobs,
      exhausted: Object.fromEntries(limits),
    }),
  );
else {
  const never = [...limits.keys()].filter((name) => limits.get(name) === 0);
  if (total.runs > 1 && allJobs === undefined)
    console.log(
      `${never.length} of ${limits.size} rate limits were never exhausted${never.map((name) => `\n    ${name}`).join("")}`,
    );
  if (allJobs === undefined) printExcused(total);
  console.log(`${total.runs} runs with ${total.calls} calls: ${total.failed} violated a guarantee`);
}
process.exitCode = total.failed > 0 ? 1 : 0;
