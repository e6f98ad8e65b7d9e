/** Runs Vitest, the workloads, the comparison with Redis and the aging benchmark, and reads what they have found. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { exitFailed } from "../../../src/operate/cli/exit-codes.ts";
import { type DifferentialEvent, describe } from "../../differential/output.ts";
import type { Workload } from "../../differential/workloads.ts";
import { checkCommand } from "../options.ts";
import type { StoryEvent } from "../stories/output.ts";
import type { AnyWorkload } from "../workloads.ts";
import { type Exit, runChild } from "./child.ts";
import type { Failure, Outcome } from "./job.ts";
import type { TestLine } from "./reporter.ts";

/** One run of a test file. */
export interface TestRun {
  readonly path: string;
  /** The value of `HEARSAY_RANDOM_SEED`. Without it, the tests use their fixed seeds. */
  readonly seeds?: string;
  /** Whether to run only the tests of `seededRuns`. */
  readonly isSeededOnly?: boolean;
}

/** Each command gets a folder for its log and its findings, which is kept only after a failure. */
export class Commands {
  readonly #out: string;

  /** @param out - an existing folder */
  constructor(out: string) {
    this.#out = out;
  }

  async test({ path, seeds, isSeededOnly }: TestRun, signal: AbortSignal): Promise<Outcome> {
    const folder = mkdtempSync(join(this.#out, `${basename(path, ".test.ts")}-`));
    const report = join(folder, "tests.jsonl");
    writeFileSync(report, "");
    const words = ["run", "--mode", "search", path, ...(isSeededOnly ? ["-t", "HEARSAY_RANDOM_SEED"] : [])];
    const reporters = ["--reporter=verbose", "--reporter=./tools/checker/search/reporter.ts", `--outputFile=${report}`];
    const settings = { log: logIn(folder), env: { HEARSAY_RANDOM_SEED: seeds }, signal };
    const exit = await runChild(["node_modules/vitest/vitest.mjs", ...words, ...reporters], settings);

    const command = `${seeds === undefined ? "" : `HEARSAY_RANDOM_SEED=${seeds} `}npx vitest ${words.join(" ")}`;
    const tests = readFileSync(report, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line): TestLine => JSON.parse(line));
    return conclude(folder, exit, command, failuresOfTests(tests, exit, command));
  }

  /** @param words - the arguments of `npm run check` for a fixed number of runs */
  async check(workload: AnyWorkload, words: readonly string[], signal: AbortSignal): Promise<Outcome> {
    const folder = mkdtempSync(join(this.#out, `${workload}-`));
    const all = ["--workload", workload, ...words];
    const out = workload === "stories" ? [] : ["--out", folder];
    const { exit, log } = await runTool("tools/checker/main.ts", [...all, ...out, "--json"], folder, signal);
    // Violations with a known cause fail the command, but are not saved, and are no finding of a search.
    const hasFinished = exit === exitFailed && eventsIn<{ event: string }>(log).at(-1)?.event === "summary";
    const failures = [...savedFailures(folder), ...worseStories(log)];
    return conclude(folder, hasFinished ? 0 : exit, checkCommand(all), failures);
  }

  async compareWithRedis(workload: Workload, firstSeed: number, runs: number, signal: AbortSignal): Promise<Outcome> {
    const folder = mkdtempSync(join(this.#out, "differential-"));
    const words = ["--workload", workload, "--random-seed", `${firstSeed}`, "--runs", `${runs}`];
    // A difference is printed only after shrinking, which the end of the search could cut off.
    const all = [...words, "--shrink", "0", "--json"];
    const { exit, log } = await runTool("tools/differential/main.ts", all, folder, signal);
    return conclude(folder, exit, `npm run differential -- ${words.join(" ")}`, differences(log));
  }

  async age(randomSeed: number, signal: AbortSignal): Promise<Outcome> {
    const folder = mkdtempSync(join(this.#out, "aging-"));
    const words = ["aging", "--random-seed", `${randomSeed}`];
    const { exit } = await runTool("bench/main.ts", words, folder, signal);
    return conclude(folder, exit, `npm run -s bench -- ${words.join(" ")}`, []);
  }
}

async function runTool(entry: string, words: readonly string[], folder: string, signal: AbortSignal) {
  const exit = await runChild([entry, ...words], { log: logIn(folder), signal });
  // A command that was cut off before its start has no log.
  return { exit, log: existsSync(logIn(folder)) ? readFileSync(logIn(folder), "utf8") : "" };
}

/** @param command - repeats the whole file, for failures that name no command of their own */
export function failuresOfTests(tests: readonly TestLine[], exit: Exit, command: string): Failure[] {
  if (exit === 0 && !tests.some(({ state }) => state === "passed"))
    return [{ message: "no test has run", reproduce: command }];
  return tests
    .filter(({ state }) => state === "failed")
    .map(({ name, message }) => {
      const [text, reproduce = command] = message.split("\n\nRepeat it with: ");
      return { message: `${name}: ${text}`, reproduce };
    });
}

/** A failure is printed only after shrinking, which may be cut off. These files are saved at once. */
export function savedFailures(folder: string): Failure[] {
  return readdirSync(folder)
    .filter((name) => name.endsWith(".txt"))
    .map((name) => {
      const [reproduce = "", , violation = ""] = readFileSync(join(folder, name), "utf8").split("\n");
      return { message: `${basename(name, ".txt")} ${violation}`, reproduce };
    });
}

/** Reads a program's `--json`. The log also has its stderr, and may be cut off within a line. */
function eventsIn<Event>(log: string): Event[] {
  return log
    .split("\n")
    .slice(0, -1)
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line));
}

/** Reads the log of `npm run differential`. */
export function differences(log: string): Failure[] {
  return eventsIn<DifferentialEvent>(log)
    .filter((one) => one.event === "difference")
    .map((one) => ({
      message: `seed ${one.randomSeed} differs from Redis: ${describe(one)}`,
      reproduce: one.reproduce,
    }));
}

/** Reads the checker's log of stories. */
export function worseStories(log: string): Failure[] {
  return eventsIn<StoryEvent>(log)
    .filter(({ event }) => event === "worse")
    .map(({ randomSeed, faults, replay }) => ({
      message: `story ${randomSeed} is worse than on the base: it fails ${faults.changed}`,
      reproduce: replay,
    }));
}

function conclude(folder: string, exit: Exit, command: string, failures: readonly Failure[]): Outcome {
  const isCutOff = exit === "cut off";
  if (failures.length > 0) return { isCutOff, failures };
  // A file that can't be loaded, a dead worker and an unhandled error belong to no test.
  if (exit !== 0 && !isCutOff)
    return { isCutOff, failures: [{ message: `exited with ${exit}: see ${logIn(folder)}`, reproduce: command }] };
  rmSync(folder, { recursive: true });
  return { isCutOff, failures };
}

function logIn(folder: string): string {
  return join(folder, "output.log");
}
