/** The command line of `npm run check`. */

import { availableParallelism } from "node:os";
import { Command, Option } from "commander";
import { exitFine, exitUsage } from "../../src/operate/cli/exit-codes.ts";
import { countValue, durationValue } from "../../src/operate/cli/options/values.ts";
import { lastRelease } from "../build/release.ts";
import { recordedWorkloads } from "./compare/record.ts";
import { plantedBugs } from "./planted-bugs.ts";
import { type SubjectName, subjectNames } from "./programs/subjects/index.ts";
import { raftBugs } from "./raft/bugs.ts";
import { type AnyWorkload, simulatedWorkloads, workloads } from "./workloads.ts";

/** The flags, by their names. */
export interface Options {
  /** Empty for a search of everything. */
  readonly workloads: readonly AnyWorkload[];
  readonly runs?: number;
  readonly for?: number;
  readonly randomSeed?: number;
  readonly threads: number;
  readonly real?: boolean;
  readonly compare?: string;
  readonly release?: string;
  readonly upgradeFrom?: string;
  readonly plan?: string;
  readonly plant?: string;
  readonly trace?: string;
  readonly shrink?: boolean;
  readonly shrinkFor?: number;
  readonly out?: string;
  readonly keepGoing?: boolean;
  readonly cache?: string;
  readonly subject?: readonly SubjectName[];
  readonly sample?: boolean;
  readonly steps?: number;
  readonly program?: string;
  readonly verbose?: boolean;
  readonly json?: boolean;
}

/** The largest value of `--random-seed`. */
export const randomSeedMax = 2 ** 31;
const weekMs = 7 * 86_400_000;

const help = `
Workloads:
  peers        messages, requests, maps and membership
  queues       a durable queue
  bullmq       BullMQ on such a queue
  stalls       a queue whose replicas stall
  directories  shared data directories
  machines     machines that an operator changes
  keys         a store of keys, on such directories and machines
  locks        the locks of such a store
  shards       counters in shards, and an election
  swarm        the core under faults of the network, as in hearsay sim --swarm
  simulated    all of the above
  raft         Raft alone, on a simulated network and simulated disks
  stories      an operator's restarts and rollouts, compared with the last release
  programs     all short sequences of calls, compared with the last release

Examples:
  --workload queues --runs 2000       simulate fixed seeds
  --runs 1 --random-seed 17 --shrink  print a smaller plan for a failure
  --plant freeze --runs 2000          see that the checker finds a bug
  --real --runs 10                    run plans in real processes
  --compare main                      see that a refactoring changes no frame or event
  --workload programs --sample        see what behaves differently since the last release
  --workload simulated --for 1h       search these workloads with fresh seeds
  --for 30m                           search everything: also stories, BullMQ against Redis,
                                      the seeded tests, test/search/ and bench aging

Exit codes: 0 no failure, 1 a violation or a difference, 2 wrong usage, 6 --out is not writable,
8 a search finished no job, 130 interrupted.`;

function describeCommand(): Command {
  const names = [...simulatedWorkloads, "simulated", "raft", "stories", "programs"];
  const flag = (flags: string, text: string): Option => new Option(flags, text);
  return new Command("npm run check --")
    .description("Runs random workloads and faults, and checks them against the guarantees or against another commit.")
    .optionsGroup("What to run:")
    .addOption(flag("--workload <names...>", "what to run (default: peers)").choices(names))
    .option("--runs <count>", "runs of each workload (default: 100, or 1 of a file or fingerprint)", countValue(1, 1e7))
    .addOption(
      flag("--for <time>", "instead of --runs: search with fresh seeds until this limit, by default in everything")
        .argParser(durationValue(1_000, weekMs))
        .conflicts(["runs", "plan", "trace", "shrink", "keepGoing", "verbose"]),
    )
    .option(
      "--random-seed <number>",
      "seed of the first run (default: 1, or the plan's). With --for, it decides all seeds (default: a fresh one)",
      countValue(0, randomSeedMax),
    )
    .option("--real", "run peers or queues in real processes on loopback, from the packed package")
    .option("--plan <file>", "run this plan, as written by --shrink or --out")
    .option("--threads <count>", "simultaneous runs (default: one per core, or 2 with --real)", countValue(1, 256))
    .optionsGroup("Other versions:")
    .option(
      "--compare <commit>",
      "the base for stories and programs. For swarm, peers and queues (default: all three), compare fingerprints: " +
        "print the first frame or event that differs",
    )
    .addOption(
      flag("--release <commit>", "compare this commit instead of the working tree").conflicts(["upgradeFrom", "plant"]),
    )
    .addOption(
      flag("--upgrade-from <version>", "in peers and shards, half of the processes run this release").choices([
        lastRelease.version,
      ]),
    )
    .option(
      "--plant <bug>",
      "plant a bug of planted-bugs.ts or raft/bugs.ts, run its workload, and stop when it is found",
    )
    .option("--cache <folder>", "for fingerprints; safe to delete (default: ~/.cache/hearsay-fingerprint)")
    .optionsGroup("Programs:")
    .addOption(flag("--subject <names...>", "only these subjects").choices(subjectNames))
    .option("--sample", "only a few of each subject, drawn by the random seed")
    .option("--steps <count>", "their greatest length (default: the subject's)", countValue(1, 7))
    .addOption(flag("--program <text>", "only this one, with all its facts").conflicts(["subject", "sample", "steps"]))
    .optionsGroup("Results:")
    .option("--shrink", "print a smaller plan for each run that fails")
    .option("--out <folder>", "save each failure, shrunk, with its command (default with --for or --real: failures)")
    .option("--shrink-for <time>", "limit for shrinking one failure (default with --out: 2m)", durationValue(0, weekMs))
    .option("--trace <file>", "write the history of the run")
    .option("--keep-going", "do not stop at the planted bug, or at the first fingerprint that differs")
    .option("--verbose", "print every story with all that happens, or every program of a class")
    .option("--json", "print one JSON object per line")
    .addHelpText("after", help)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? exitFine : exitUsage));
}

interface Rules {
  /** How errors name the mode. */
  readonly name: string;
  /** The flags that it uses, besides {@link commonFlags}. Any other is refused, because it would be ignored. */
  readonly flags: readonly (keyof Options)[];
  /** Given if it can run only some of the workloads for which it is chosen. */
  readonly workloads?: readonly AnyWorkload[];
}

const commonFlags = ["workload", "randomSeed", "threads", "json"];
const runFlags = ["runs", "for", "out"] as const;
const shrinkFlags = ["shrink", "shrinkFor", "plant", "keepGoing"] as const;
const sideFlags = ["compare", "release", "plant"] as const;

const modes = {
  simulated: {
    name: "simulated plans",
    flags: [...runFlags, ...shrinkFlags, "plan", "trace", "upgradeFrom"],
  },
  swarm: { name: "the workload swarm", flags: [...runFlags, ...shrinkFlags] },
  raft: { name: "the workload raft", flags: ["runs", "plant", "keepGoing"] },
  real: {
    name: "--real",
    flags: [...runFlags, "real", "plan", "trace", "upgradeFrom"],
    workloads: ["peers", "queues"],
  },
  fingerprints: {
    name: "a comparison of fingerprints",
    flags: [...sideFlags, "runs", "keepGoing", "cache"],
    workloads: recordedWorkloads,
  },
  stories: { name: "the workload stories", flags: [...sideFlags, "runs", "for", "verbose"] },
  programs: {
    name: "the workload programs",
    flags: [...sideFlags, "subject", "sample", "steps", "program", "verbose"],
  },
} satisfies Record<string, Rules>;

/** How the flags ask to check a workload. */
export function modeOf({ real, compare }: Options, workload: AnyWorkload): keyof typeof modes {
  if (workload === "raft" || workload === "stories" || workload === "programs") return workload;
  if (real) return "real";
  if (compare !== undefined) return "fingerprints";
  return workload === "swarm" ? "swarm" : "simulated";
}

type Given = Partial<Options> & { readonly workload?: readonly (AnyWorkload | "simulated")[] };

/** Reads the arguments of this process. Exits if they are wrong. */
export function parseOptions(): Options {
  const command = describeCommand().parse();
  const given = command.opts<Given>();
  const { plant, real } = given;
  if (plant !== undefined && !Object.hasOwn(plantedBugs, plant) && !Object.hasOwn(raftBugs, plant))
    refuse(`there is no bug ${plant}. --plant takes ${Object.keys({ ...plantedBugs, ...raftBugs }).join(", ")}`);
  const options: Options = { threads: real ? 2 : availableParallelism(), workloads: workloadsOf(given), ...given };
  for (const workload of options.workloads)
    if (plant !== undefined && (workload === "raft") !== Object.hasOwn(raftBugs, plant))
      refuse(`the bug ${plant} does not apply to the workload ${workload}`);

  const refuseFlagsOutside = ({ name, flags }: Rules): void => {
    const allowed = [...commonFlags, ...flags, ...(given.for === undefined ? [] : ["out"])];
    for (const option of command.options)
      if (option.attributeName() in given && !allowed.includes(option.attributeName()))
        refuse(`${option.long} does not apply to ${name}`);
  };
  if (options.workloads.length === 0)
    refuseFlagsOutside({ name: "a search of everything", flags: ["for", "shrinkFor"] });
  for (const workload of options.workloads) {
    const rules: Rules = modes[modeOf(options, workload)];
    if (rules.workloads?.includes(workload) === false)
      refuse(`${rules.name} needs one of the workloads ${rules.workloads.join(", ")}, not ${workload}`);
    refuseFlagsOutside(rules);
    // A saved plan has a workload of its own, so `plans.ts` checks it after reading the file.
    if (given.plan === undefined) checkVersions(options, workload);
  }
  if ((given.plan ?? given.trace) !== undefined && options.workloads.length > 1)
    refuse("--plan and --trace need a single workload");
  if (given.shrinkFor !== undefined && !(given.shrink ?? given.out ?? given.for))
    refuse("--shrink-for needs --shrink, --out or --for");
  if (real || given.for !== undefined) return { out: "failures", ...options };
  // The first seed that shows a planted bug is found only if one plan runs at a time.
  const seeksBug =
    plant !== undefined && given.compare === undefined && options.workloads.every((one) => one in workloads);
  return seeksBug ? { ...options, threads: given.threads ?? 1 } : options;
}

function workloadsOf({ workload, plant, compare, real, upgradeFrom, for: limitMs }: Given): readonly AnyWorkload[] {
  if (workload) return [...new Set(workload.flatMap((name) => (name === "simulated" ? simulatedWorkloads : name)))];
  if (compare !== undefined && !real) return recordedWorkloads;
  if (plant !== undefined) return [Object.hasOwn(raftBugs, plant) ? "raft" : (plantedBugs[plant]!.workload ?? "peers")];
  return limitMs === undefined || real || upgradeFrom ? ["peers"] : [];
}

/** Exits if the flags ask for another version, with which the workload's plans can't run. */
export function checkVersions({ upgradeFrom }: Options, workload: AnyWorkload): void {
  if (upgradeFrom !== undefined && workload !== "peers" && workload !== "shards")
    refuse(`--upgrade-from needs the workload peers or shards, because queues and stores upgrade in one full stop`);
}

/** The arguments that choose the same code to run: its versions, its planted bug, and real processes. */
export function wordsOfVersions({ real, compare, release, upgradeFrom, plant }: Options): string[] {
  const flags = Object.entries({ compare, release, "upgrade-from": upgradeFrom, plant });
  return [...(real ? ["--real"] : []), ...flags.flatMap(([name, value]) => (value ? [`--${name}`, value] : []))];
}

/** Quotes arguments for a POSIX shell. */
export function shellWords(words: readonly string[]): string {
  return words.map((word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(" ");
}

/** The shell command that runs this tool with these arguments. */
export function checkCommand(words: readonly string[]): string {
  return `npm run check -- ${shellWords(words)}`;
}

/** Prints a usage error, and exits. */
export function refuse(message: string): never {
  console.error(`error: ${message}`);
  process.exit(exitUsage);
}
