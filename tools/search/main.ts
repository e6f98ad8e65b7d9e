/** `npm run search`, which `.ci/search` runs after the installation. See docs/internals/tests.md. */
import { randomInt } from "node:crypto";
import { setMaxListeners } from "node:events";
import { accessSync, constants, mkdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { Command } from "commander";
import { exitFine, exitInterrupted, exitUnwritable, exitUsage } from "../../src/cli/exit-codes.js";
import { countValue, durationValue } from "../../src/cli/options/values.js";
import { sample, seededRandom } from "../../src/core/random.js";
import { Commands } from "./commands.js";
import { runSchedule } from "./schedule.js";
import { aging, differential, exploring, freshRanges, stories, wholeFiles } from "./sources.js";
import { Summary } from "./summary.js";
import { randomizedFiles, testFiles } from "./test-files.js";

interface Options {
  readonly randomSeed?: number;
  readonly parallel: number;
  readonly out: string;
  readonly json?: boolean;
}

const weekMs = 7 * 86_400_000;
const randomSeedMax = 2 ** 31;
/** The part of the time limit that is left for killing the jobs and printing the summary. */
const shutdownMs = 2_000;

const command = new Command("npm run search --")
  .description(
    "Searches for bugs with the explorer, fresh stories, a comparison with Redis, fresh seeds for the randomized tests, test/search/ and bench aging.",
  )
  .argument("<time>", "time limit, such as 30m", durationValue(1_000, weekMs))
  .option(
    "--random-seed <number>",
    "decides the order and all seeds (default: a fresh one)",
    countValue(0, randomSeedMax),
  )
  .option("--parallel <count>", "number of simultaneous jobs", countValue(1, 256), availableParallelism())
  .option("--out <folder>", "where to keep the logs and plans of failures", "failures")
  .option("--json", "print the summary as JSON")
  .addHelpText(
    "after",
    "\nExit codes: 0 no failure, 1 failures, 2 wrong usage, 6 --out is not writable, 8 no job finished, 130 interrupted.",
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? exitFine : exitUsage));
const { randomSeed = randomInt(randomSeedMax), parallel, out, json } = command.parse().opts<Options>();
// `performance.now()` counts from the start of the process, so the start-up is within the limit.
const endAt: number = command.processedArgs[0] - shutdownMs;

try {
  mkdirSync(out, { recursive: true });
  accessSync(out, constants.W_OK);
} catch (error) {
  console.error(`cannot save failures in ${out}: ${(error as Error).message}`);
  process.exit(exitUnwritable);
}

const commands = new Commands(out);
const random = seededRandom(randomSeed);
const sources = [
  exploring(commands, endAt, random.below(randomSeedMax)),
  freshRanges(commands, randomizedFiles(testFiles("test")), random.below(randomSeedMax)),
  wholeFiles(commands, testFiles("test/search"), random.below(randomSeedMax)),
  aging(commands, endAt, random.below(randomSeedMax)),
  stories(commands, random.below(randomSeedMax)),
  differential(commands, random.below(randomSeedMax)),
];

const end = new AbortController();
// Each running job adds a listener to the signal and to the process.
setMaxListeners(0, end.signal, process);
const leftMs = endAt - performance.now();
if (leftMs > 0) setTimeout(() => end.abort(), leftMs).unref();
else end.abort();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => end.abort("interrupted"));

const log = (text: string): void => console.error(`[${Math.round(performance.now() / 1_000)} s] ${text}`);
const summary = new Summary(randomSeed);
log(`searching with --random-seed ${randomSeed}`);
summary.notReached = await runSchedule(sample(random, sources, sources.length), {
  parallel,
  signal: end.signal,
  started: ({ name }) => log(`started: ${name}`),
  ended: ({ name }, outcome) => log(summary.add(name, outcome)),
});
console.log(json ? JSON.stringify(summary) : `${summary}`);
process.exitCode = end.signal.reason === "interrupted" ? exitInterrupted : summary.exitCode;
