/**
 * `npm run fingerprint -- <commit>`: checks that a refactoring has not changed behavior.
 *
 * It compares every frame and application event of random scenarios, and the histories and input hashes of the
 * checker's plans. It does not cover `src/net` or the decoding of frames.
 */
import { homedir } from "node:os";
import { join } from "node:path";
import { Command, Option } from "commander";
import { exitUsage } from "../../src/cli/exit-codes.js";
import { countValue } from "../../src/cli/options/values.js";
import { bundleCommit, bundleWorkingTree } from "./build.js";
import { resolveCommit } from "./commits.js";
import { Build, type Difference, firstDifference } from "./compare.js";
import { type Run, workloads } from "./record.js";

interface Options {
  readonly runs: number;
  readonly workload: readonly Run["workload"][];
  readonly randomSeed: number;
  readonly keepGoing?: boolean;
  readonly cache: string;
}

const command = new Command("npm run fingerprint --")
  .description("Simulates the same runs with two versions of the sources, and prints the first difference.")
  .argument("<base>", "the commit or release to compare with")
  .argument("[changed]", "the commit to check (default: the working tree)")
  .option("--runs <count>", "number of runs of each workload", countValue(1, 1_000_000), 1)
  .addOption(new Option("--workload <names...>", "what to run").choices(workloads).default(workloads))
  .option("--random-seed <number>", "random seed of the first run", countValue(0, 2 ** 31), 1)
  .option("--keep-going", "report every run that differs, instead of stopping at the first")
  .option("--cache <folder>", "where results are kept; safe to delete", join(homedir(), ".cache/hearsay-fingerprint"))
  .parse();
const options = command.opts<Options>();
const [baseCommit, changedCommit] = command.args.map((name) => {
  try {
    return resolveCommit(name).hash;
  } catch (error) {
    return command.error(`error: ${(error as Error).message}`, { exitCode: exitUsage });
  }
});

const base = new Build(await bundleCommit(baseCommit!), options.cache);
const changed = new Build(await (changedCommit ? bundleCommit(changedCommit) : bundleWorkingTree()), options.cache);

function printDifference({ workload, randomSeed }: Run, difference: Difference): void {
  console.log(`--workload ${workload} --random-seed ${randomSeed} differs in record ${difference.index + 1}:`);
  for (const line of difference.context) console.log(`  ${line.slice(0, 200)}`);
  console.log(`- ${difference.base?.slice(0, 2_000) ?? "(end of the run)"}`);
  console.log(`+ ${difference.changed?.slice(0, 2_000) ?? "(end of the run)"}`);
}

async function compareAll(): Promise<void> {
  for (const workload of options.workload) {
    let equalRuns = 0;
    for (let index = 0; index < options.runs; index++) {
      const run = { workload, randomSeed: options.randomSeed + index };
      const difference = await firstDifference(base, changed, run);
      if (difference === undefined) {
        equalRuns++;
        continue;
      }
      printDifference(run, difference);
      process.exitCode = 1;
      if (!options.keepGoing) return;
    }
    console.log(`${workload}: ${equalRuns} of ${options.runs} runs are equal`);
  }
}

await compareAll();
