/** The command line of `npm run checker`, and the plans that it asks for. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { Command, Option } from "commander";
import { exitFine, exitUsage } from "../../src/cli/exit-codes.js";
import { countValue } from "../../src/cli/options/values.js";
import { lastRelease } from "../build/release.js";
import type { Plan } from "./common/plan.js";
import { isMachinePlan } from "./machines/plan.js";
import { plantedBugs } from "./planted-bugs.js";
import { type SubjectName, subjectNames } from "./programs/subjects/index.js";
import { isShardPlan } from "./shards/plan.js";
import { type Comparison, isComparison, simulatedWorkloadOption, type Workload, workloads } from "./workloads.js";

/** The flags, by their names. */
export interface Options {
  readonly workload: Workload | Comparison;
  readonly runs: number;
  /** Undefined if the user has given none. */
  readonly randomSeed?: number;
  readonly threads: number;
  readonly plan?: string;
  readonly plant?: string;
  readonly compare?: string;
  readonly release?: string;
  readonly upgradeFrom?: string;
  readonly subject?: readonly SubjectName[];
  readonly sample?: boolean;
  readonly steps?: number;
  readonly program?: string;
  readonly trace?: string;
  readonly shrink?: boolean;
  readonly verbose?: boolean;
  readonly json?: boolean;
}

/** Reads the arguments of this process. Exits if they are wrong. */
export function parseOptions(): Options {
  const command = new Command("npm run checker --")
    .description("Runs random workloads and faults in the simulator, and checks each history against the guarantees.")
    .option("--runs <count>", "number of runs", countValue(1, 10_000_000), 100)
    .addOption(simulatedWorkloadOption)
    .option(
      "--random-seed <number>",
      "random seed of the first run (default: 1, or the plan's)",
      countValue(0, 2 ** 31),
    )
    .option("--threads <count>", "number of simultaneous runs", countValue(1, 256), availableParallelism())
    .addOption(new Option("--plan <file>", "run this plan, as printed by --shrink").implies({ runs: 1 }))
    .addOption(new Option("--trace <file>", "make one run, and write its history").implies({ runs: 1 }))
    .addOption(new Option("--plant <bug>", "plant a bug, and stop when it is found").choices(Object.keys(plantedBugs)))
    .option(
      "--compare <commit>",
      "for stories and programs: the commit or release to compare with (default: the last release)",
    )
    .addOption(
      new Option(
        "--release <version>",
        "for machines, stories and programs: run this release instead of the working tree",
      ),
    )
    .addOption(
      new Option(
        "--upgrade-from <version>",
        "for machines: start with this release, and return to it; for peers and shards: mix it with the working tree",
      )
        .choices([lastRelease.version])
        .conflicts("release"),
    )
    .addOption(new Option("--subject <names...>", "for programs: only these subjects").choices(subjectNames))
    .option("--sample", "for programs: run only a few of each subject, drawn by the random seed")
    .option("--steps <count>", "for programs: their greatest length (default: the subject's)", countValue(1, 7))
    .addOption(
      new Option("--program <text>", "for programs: run only this one, and print all its facts").conflicts([
        "subject",
        "sample",
        "steps",
      ]),
    )
    .option("--shrink", "print a smaller plan for each run that fails")
    .option(
      "--verbose",
      "for stories: print every story, with all that happens on each side. For programs: print every program of a class",
    )
    .option("--json", "print one JSON object per line")
    .addHelpText(
      "after",
      "\nExit codes: 0 no failure, 1 a violation, a regression or an unexplained difference, 2 wrong usage.",
    )
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? exitFine : exitUsage))
    .parse();
  const options = command.opts<Options>();
  checkWorkload(options);
  if (options.workload === "programs" && command.getOptionValueSource("runs") === "cli")
    refuse("the workload programs has no --runs: use --sample, --subject or --steps to run fewer");
  // A search finds the first seed that shows its bug only if it runs one plan at a time.
  const isSearch = options.plant !== undefined && !isComparison(options.workload);
  return isSearch && command.getOptionValueSource("threads") === "default" ? { ...options, threads: 1 } : options;
}

/** Refuses the flags that the workload would ignore. */
function checkWorkload(options: Options): void {
  const { workload, plan, trace, shrink, upgradeFrom, release, plant, verbose, compare } = options;
  for (const flag of ["subject", "sample", "steps", "program"] as const)
    if (workload !== "programs" && options[flag] !== undefined) refuse(`--${flag} needs the workload programs`);
  if (!isComparison(workload)) {
    if (verbose) refuse("--verbose needs the workload stories or programs");
    if (compare !== undefined) refuse("--compare needs the workload stories or programs");
    if (release !== undefined && release !== lastRelease.version)
      refuse(`--release must be ${lastRelease.version}, except for stories and programs`);
    return;
  }
  if (plan ?? trace ?? shrink ?? upgradeFrom)
    refuse(`the workload ${workload} does not support --plan, --trace, --shrink or --upgrade-from`);
  if (release !== undefined && plant !== undefined)
    refuse("--plant changes the working tree, which --release replaces");
}

/** The shell command that runs the checker with these arguments. */
export function checkerCommand(words: readonly string[]): string {
  const quoted = words.map((word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`));
  return `npm run checker -- ${quoted.join(" ")}`;
}

/** Prints a usage error, and exits. */
export function refuse(message: string): never {
  console.error(`error: ${message}`);
  process.exit(exitUsage);
}

/** One plan for each run, except those that can't show the planted bug. A saved plan gets another seed in each run. */
export function* plansOf(options: Options): Iterable<Plan> {
  const { plan: file, plant, workload, runs, randomSeed, release, upgradeFrom } = options;
  if (isComparison(workload)) throw new Error(`the workload ${workload} has no plans`);
  const bug = plantedBugs[plant ?? ""];
  const saved = file === undefined ? undefined : readPlan(file);
  const firstSeed = randomSeed ?? saved?.randomSeed ?? 1;
  for (let seed = firstSeed; seed < firstSeed + runs; seed++) {
    const plan = saved ? { ...saved, randomSeed: seed } : workloads[bug?.workload ?? workload](seed);
    const mixesReleases = isShardPlan(plan) || (workload === "peers" && plan.queue === undefined);
    const isMixable = mixesReleases && upgradeFrom !== undefined;
    if ((release ?? upgradeFrom) && !isMachinePlan(plan) && !isMixable)
      refuse("--release needs the workload machines, and --upgrade-from needs machines, peers or shards");
    if (saved !== undefined || bug?.needs?.(plan) !== false) yield plan;
  }
}

function readPlan(file: string): Plan {
  try {
    const plan = JSON.parse(readFileSync(file, "utf8"));
    if (!Array.isArray(plan?.slots) || !Array.isArray(plan.steps)) throw new Error("it lacks slots or steps");
    return plan;
  } catch (error) {
    return refuse(`cannot read the plan ${file}: ${(error as Error).message}`);
  }
}
