/** Runs plans, in the simulator or in real processes, and checks each against the guarantees. */
import { join } from "node:path";
import { bundle } from "./bundle.ts";
import { reportFailure } from "./failures.ts";
import { bundleRelease } from "./machines/release-library.ts";
import { type Options, refuse } from "./options.ts";
import { type Drawn, plansOf, type Runner, runsOf } from "./plans.ts";
import { plantedBugs } from "./planted-bugs.ts";
import { realRunner } from "./real/runner.ts";
import {
  addCoverage,
  excusedShare,
  type Outcome,
  printCoverage,
  printExcused,
  printJobs,
  sumOfJobs,
} from "./report.ts";
import { inParallel, SimulatorPool } from "./simulator-pool.ts";
import type { AnyWorkload } from "./workloads.ts";

async function simulatedRunner(options: Options, folder: string, workload: AnyWorkload): Promise<Runner> {
  const fail = (error: Error): never => refuse(error.message);
  const [entry, script] = [workload === "swarm" ? "swarm-thread" : "thread", join(folder, "thread.mjs")];
  const limits = await bundle(`tools/checker/${entry}.ts`, script, plantedBugs[options.plant ?? ""]?.edits).catch(fail);
  const release = options.upgradeFrom;
  const url = release && (await bundleRelease(folder).catch(fail));
  const library = url ? { url, release } : undefined;
  const pool = new SimulatorPool(script, options.threads);
  return { limits, run: (plan, trace) => pool.run(plan, trace, library), close: () => pool.close() };
}

/**
 * @param folder - for temporary files
 * @returns whether all runs have kept the guarantees
 */
export async function runPlans(options: Options, folder: string, workload: AnyWorkload): Promise<boolean> {
  const runner = await (options.real ? realRunner(options, folder) : simulatedRunner(options, folder, workload));
  const sought = plantedBugs[options.plant ?? ""]?.violates;
  /** For each rate limit, the number of runs that have exhausted it. */
  const limits = new Map(runner.limits.map((name) => [name, 0]));
  const total = { runs: 0, failed: 0, calls: 0, excusedCalls: 0 };
  const covered = { confirmed: 0, checked: 0 };
  /** The number of runs in which a deployment has had so few voters. */
  let short: { oneVoter: number; twoVoters: number } | undefined;
  let processes = 0;
  let isFound = false;
  let hasExcuses = false;
  let allJobs: Outcome["jobs"];
  function* untilFound(): Iterable<Drawn> {
    for (const drawn of plansOf(options, workload)) {
      if (isFound && !options.keepGoing) return;
      yield drawn;
    }
  }
  await inParallel(options.threads, untilFound(), async (drawn) => {
    if (++total.runs % 100 === 0) console.error(`run ${total.runs} of ${runsOf(options)}`);
    const outcome = await runner.run(drawn.plan, options.trace);
    const { violations, calls, excusedCalls, exhausted, jobs, coverage, shortLists } = outcome;
    if (shortLists !== undefined) {
      short ??= { oneVoter: 0, twoVoters: 0 };
      short.oneVoter += Number(shortLists.includes(1));
      short.twoVoters += Number(shortLists.includes(2));
    }
    allJobs = sumOfJobs(allJobs, jobs);
    addCoverage(covered, coverage);
    total.calls += calls;
    processes += outcome.processes ?? 0;
    total.excusedCalls += excusedCalls ?? 0;
    hasExcuses ||= excusedCalls !== undefined;
    for (const name of exhausted) limits.set(name, limits.get(name)! + 1);
    isFound ||= violations.some(({ promise }) => promise === sought);
    if (violations.length === 0) return;
    total.failed++;
    await reportFailure(options, { ...outcome, ...drawn, workload }, runner.run);
  });
  await runner.close();
  if (options.json) {
    const exhausted = Object.fromEntries(limits);
    console.log(
      JSON.stringify({
        event: "summary",
        workload,
        ...total,
        processes: options.real && processes,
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
      if (total.runs > 1 && limits.size > 0) printUnexhausted(limits);
      printExcused(total);
    }
    printCoverage(covered);
    if (short) console.log(`${short.twoVoters} runs had two voters, and ${short.oneVoter} had one`);
    const counts = `${options.real ? `${processes} processes and ` : ""}${total.calls} calls`;
    console.log(
      `${total.runs} runs${workload === "swarm" ? "" : ` with ${counts}`}: ${total.failed} violated a guarantee`,
    );
  }
  return total.failed === 0;
}

function printUnexhausted(limits: ReadonlyMap<string, number>): void {
  const never = [...limits.keys()].filter((name) => limits.get(name) === 0);
  console.log(
    `${never.length} of ${limits.size} rate limits were never exhausted${never.map((name) => `\n    ${name}`).join("")}`,
  );
}
