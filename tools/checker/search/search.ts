/** `npm run check -- --for <time>`, which `.ci/search` runs after the installation. */
import { randomInt } from "node:crypto";
import { setMaxListeners } from "node:events";
import { exitInterrupted } from "../../../src/operate/cli/exit-codes.ts";
import { type Random, sample, seededRandom } from "../../../src/protocol/core/random.ts";
import { type Options, randomSeedMax } from "../options.ts";
import { type AnyWorkload, simulatedWorkloads } from "../workloads.ts";
import { Commands } from "./commands.ts";
import type { Source } from "./job.ts";
import { runSchedule } from "./schedule.ts";
import {
  aging,
  freshRanges,
  type Seeded,
  seededDifferentials,
  seededFile,
  seededWorkload,
  wholeFiles,
} from "./sources.ts";
import { Summary } from "./summary.ts";
import { randomizedFiles, testFiles } from "./test-files.ts";

/** The part of the time limit that is left for killing the jobs and printing the summary. */
const shutdownMs = 2_000;

/**
 * @param signals - those that end the search early, with its summary
 * @returns the exit code
 */
export async function search(options: Options, limitMs: number, signals: readonly string[]): Promise<number> {
  const { randomSeed = randomInt(randomSeedMax), threads, json } = options;
  // `performance.now()` counts from the start of the process, so the start-up is within the limit.
  const endAt = limitMs - shutdownMs;
  const random = seededRandom(randomSeed);
  const sources = sourcesOf(options, endAt, random);

  const end = new AbortController();
  // Each running job adds a listener to the signal and to the process.
  setMaxListeners(0, end.signal, process);
  const leftMs = endAt - performance.now();
  if (leftMs > 0) setTimeout(() => end.abort(), leftMs).unref();
  else end.abort();
  for (const signal of signals) process.on(signal, () => end.abort("interrupted"));

  const log = (text: string): void => console.error(`[${Math.round(performance.now() / 1_000)} s] ${text}`);
  const summary = new Summary(randomSeed);
  log(`searching with --random-seed ${randomSeed}`);
  summary.notReached = await runSchedule(sample(random, sources, sources.length), {
    parallel: threads,
    signal: end.signal,
    started: ({ name }) => log(`started: ${name}`),
    ended: ({ name }, outcome) => log(summary.add(name, outcome)),
  });
  console.log(json ? JSON.stringify(summary) : `${summary}`);
  return end.signal.reason === "interrupted" ? exitInterrupted : summary.exitCode;
}

/** Each source gets an equal share of the time. */
function sourcesOf(options: Options, endAt: number, random: Random): Source[] {
  const commands = new Commands(options.out!);
  const ranges = (all: readonly Seeded[]): Source => freshRanges(all, endAt, random.below(randomSeedMax));
  const rangesOf = (names: readonly AnyWorkload[]): Source =>
    ranges(names.map((name) => seededWorkload(commands, name, options)));
  if (options.workloads.length > 0) return [rangesOf(options.workloads)];
  return [
    rangesOf(simulatedWorkloads),
    rangesOf(["stories"]),
    ranges(seededDifferentials(commands)),
    ranges(randomizedFiles(testFiles("test")).map((file) => seededFile(commands, file))),
    wholeFiles(commands, testFiles("test/search"), random.below(randomSeedMax)),
    aging(commands, endAt, random.below(randomSeedMax)),
  ];
}
