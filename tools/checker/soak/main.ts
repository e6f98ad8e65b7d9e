/**
 * `npm run soak`: runs the checker's plans in real processes, from the packed package. See `docs/internals/tests.md`.
 * It kills, drains and freezes processes on loopback. It has no NAT or incidents, and has network faults only for
 * queues, through a proxy that needs Linux.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Command, Option } from "commander";
import { countValue, durationValue } from "../../../src/cli/options/values.js";
import { installPacked } from "../../../test/support/pack.js";
import { buildRelease, lastRelease } from "../../build/release.js";
import { bundle } from "../bundle.js";
import type { Plan } from "../common/plan.js";
import {
  addCoverage,
  excusedShare,
  type Outcome,
  printCoverage,
  printExcused,
  printJobs,
  printViolations,
  sumOfJobs,
  writeHistory,
} from "../report.js";
import { type Workload, workloadOption, workloads } from "../workloads.js";
import { type Programs, runInProcesses } from "./real-cluster.js";

interface Options {
  readonly workload: Workload;
  readonly for: number;
  readonly randomSeed: number;
  readonly parallel: number;
  readonly release?: string;
  readonly plan?: string;
  readonly json?: boolean;
}

/** Larger crash loops would overload a small machine. `npm run bench -- fleet` covers overload. */
const slotsMax = 7;

const options = new Command("npm run soak --")
  .description("Runs random workloads and faults in real processes, and checks each history against the guarantees.")
  .addOption(
    new Option("--for <time>", "start no further run after this time")
      .argParser(durationValue(1_000, 86_400_000))
      .default(1_200_000, "20m"),
  )
  .addOption(workloadOption)
  .option("--random-seed <number>", "random seed of the first run", countValue(0, 2 ** 31), 1)
  .option("--parallel <count>", "number of simultaneous runs", countValue(1, 64), 2)
  .addOption(
    new Option("--release <version>", "every second process runs the last release").choices([lastRelease.version]),
  )
  .option("--plan <file>", "repeat this plan instead of random ones")
  .option("--json", "print one JSON object per line")
  .parse()
  .opts<Options>();

async function install(): Promise<Programs> {
  const cwd = mkdtempSync(join(tmpdir(), "hearsay-soak-"));
  process.on("exit", () => rmSync(cwd, { recursive: true, maxRetries: 3 }));
  await installPacked(cwd);
  const script = join(cwd, "process.mjs");
  await bundle("tools/checker/soak/process.ts", script);
  if (options.release === undefined) return { script };
  const library = pathToFileURL(await buildRelease(lastRelease, join(cwd, "release"))).href;
  return { script, release: { version: lastRelease.version, library } };
}

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
const programs = await install();
const endAt = performance.now() + options.for;
const total = { runs: 0, failed: 0, calls: 0, excusedCalls: 0, processes: 0 };
const covered = { confirmed: 0, checked: 0 };
let nextSeed = options.randomSeed;
let allJobs: Outcome["jobs"];

async function work(): Promise<void> {
  const draw = workloads[options.workload];
  while (performance.now() < endAt) {
    const plan: Plan = options.plan === undefined ? draw(nextSeed++) : JSON.parse(readFileSync(options.plan, "utf8"));
    if (options.plan === undefined && (plan.slots.length > slotsMax || plan.incident !== undefined)) continue;
    const { randomSeed } = plan;
    const { violations, history, lastedMs, jobs, coverage, excusedCalls = 0 } = await runInProcesses(plan, programs);
    total.runs++;
    allJobs = sumOfJobs(allJobs, jobs);
    addCoverage(covered, coverage);
    total.calls += history.calls.size;
    total.excusedCalls += excusedCalls;
    total.processes += history.processes.length;
    console.error(
      `random seed ${randomSeed}: ${history.processes.length} processes, ${Math.round(lastedMs / 1_000)} s`,
    );
    if (violations.length === 0) continue;
    total.failed++;
    // A real run can't be repeated exactly, so its history is the only evidence.
    const trace = join(mkdtempSync(join(tmpdir(), "hearsay-history-")), `${randomSeed}.ndjson`);
    writeHistory(trace, history);
    if (options.json) console.log(JSON.stringify({ event: "failed", randomSeed, violations, trace }));
    else {
      printViolations(randomSeed, violations);
      console.log(`    history: ${trace}`);
    }
  }
}

await Promise.all(Array.from({ length: options.parallel }, work));
if (allJobs !== undefined && !options.json) printJobs(allJobs);
if (allJobs === undefined && !options.json) printExcused(total);
if (!options.json) printCoverage(covered);
if (options.json)
  console.log(
    JSON.stringify({
      event: "summary",
      ...total,
      excusedShare: excusedShare(total),
      jobs: allJobs,
      coverage: allJobs && covered,
    }),
  );
else
  console.log(
    `${total.runs} runs with ${total.processes} processes and ${total.calls} calls: ${total.failed} violated a guarantee`,
  );
process.exitCode = total.failed > 0 ? 1 : 0;
