/**
 * `npm run explore`: runs fresh random seeds, and saves each failure as a shrunk plan.
 * See docs/internals/tests.md, "The checker".
 */
import { randomInt } from "node:crypto";
import { accessSync, constants, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { Command, Option } from "commander";
import { exitFailed, exitFine, exitInterrupted, exitUnwritable, exitUsage } from "../../../src/cli/exit-codes.js";
import { countValue, durationValue } from "../../../src/cli/options/values.js";
import { bundle } from "../bundle.js";
import { plantedBugs } from "../planted-bugs.js";
import { Explorer, type Failure } from "./explorer.js";
import { targets } from "./targets.js";

interface Options {
  readonly for?: number;
  readonly runs?: number;
  readonly workload?: readonly string[];
  readonly randomSeed?: number;
  readonly threads: number;
  readonly out: string;
  readonly shrinkFor: number;
  readonly plant?: string;
  readonly json?: boolean;
}

const dayMs = 86_400_000;
const defaultMs = 600_000;
const runsMax = 10_000_000;
/** CI and the tests use the seeds below this. */
const freshSeedMin = 1_000_000;
/** The largest seed that `npm run checker` accepts. */
const randomSeedMax = 2 ** 31;
const progressIntervalMs = 10_000;

const command = new Command("npm run explore --")
  .description("Runs fresh random seeds in the simulator, and saves each failure as a shrunk plan.")
  .option(
    "--for <time>",
    "start no further run after this time (default: 10m, without --runs)",
    durationValue(1, dayMs),
  )
  .option("--runs <count>", "number of runs, over all workloads", countValue(1, runsMax))
  .addOption(new Option("--workload <name...>", "what to run, in turn (default: all)").choices(Object.keys(targets)))
  .option("--random-seed <number>", "random seed of the first run (default: a fresh one)", countValue(0, randomSeedMax))
  .option("--threads <count>", "number of simultaneous runs", countValue(1, 256), availableParallelism())
  .option("--out <folder>", "where to save failures", "failures")
  .addOption(
    new Option("--shrink-for <time>", "how long to shrink each failure")
      .argParser(durationValue(0, dayMs))
      .default(120_000, "2m"),
  )
  .addOption(
    new Option("--plant <bug>", "plant a bug, and run the workload that finds it")
      .choices(Object.keys(plantedBugs))
      .conflicts("workload"),
  )
  .option("--json", "print one JSON object per line")
  .addHelpText(
    "after",
    "\nExit codes: 0 no failure, 1 failures, 2 wrong usage, 6 --out is not writable, 130 interrupted.",
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? exitFine : exitUsage));
const options = command.parse().opts<Options>();

try {
  mkdirSync(options.out, { recursive: true });
  accessSync(options.out, constants.W_OK);
} catch (error) {
  console.error(`cannot save failures in ${options.out}: ${(error as Error).message}`);
  process.exit(exitUnwritable);
}

const bug = plantedBugs[options.plant ?? ""];
const names = bug === undefined ? (options.workload ?? Object.keys(targets)) : [bug.workload ?? "peers"];
const firstSeed = options.randomSeed ?? randomInt(freshSeedMin, randomSeedMax - runsMax);
const total = { runs: 0, failed: 0 };
let started = 0;

function print(event: string, fields: object, text: string): void {
  console.log(options.json ? JSON.stringify({ event, ...fields }) : text);
}

function printFailure(failure: Failure): void {
  const { workload, randomSeed, guarantee, message, drawnSteps, steps, replay } = failure;
  const heading = `${workload} ${randomSeed} violates "${guarantee}": ${message}`;
  print("failed", failure, `${heading}\n    shrunk from ${drawnSteps} to ${steps} steps: ${replay}`);
}

function printSummary(): void {
  const lastSeed = firstSeed + started - 1;
  const saved = total.failed > 0 ? `, saved in ${options.out}` : "";
  const text = `${total.runs} runs with random seeds ${firstSeed} to ${lastSeed}: ${total.failed} failed${saved}`;
  print("summary", { ...total, firstSeed, lastSeed, out: options.out }, text);
}

const folder = mkdtempSync(join(tmpdir(), "hearsay-explore-"));
process.on("exit", () => rmSync(folder, { recursive: true }));
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.on(signal, () => {
    printSummary();
    process.exit(exitInterrupted);
  });
}

print("started", { firstSeed, workloads: names }, `exploring ${names.join(", ")} from --random-seed ${firstSeed}`);
const scripts = new Map<string, string>();
for (const thread of new Set(names.map((name) => targets[name]!.thread))) {
  scripts.set(thread, join(folder, `thread-${scripts.size}.mjs`));
  await bundle(thread, scripts.get(thread)!, bug?.edits);
}
const endAt = performance.now() + (options.for ?? (options.runs === undefined ? defaultMs : Number.POSITIVE_INFINITY));

async function work(): Promise<void> {
  const { out, plant, shrinkFor, runs = runsMax } = options;
  const explorer = new Explorer({ scripts, out, plant, shrinkMs: shrinkFor, progress: console.error });
  while (started < runs && performance.now() < endAt) {
    const index = started++;
    const failure = await explorer.explore(names[index % names.length]!, firstSeed + index);
    total.runs++;
    if (failure === undefined) continue;
    total.failed++;
    printFailure(failure);
  }
  await explorer.close();
}

const progress = setInterval(
  () => console.error(`${total.runs} runs so far, ${total.failed} failed`),
  progressIntervalMs,
);
await Promise.all(Array.from({ length: options.threads }, work));
clearInterval(progress);
printSummary();
process.exitCode = total.failed > 0 ? exitFailed : exitFine;
