/** The kinds of work in a search. Each draws its order and its seeds from one random seed. */
import { type Random, sample, seededRandom } from "../../../src/protocol/core/random.ts";
import { workloads } from "../../differential/workloads.ts";
import { type Options, wordsOfVersions } from "../options.ts";
import type { AnyWorkload } from "../workloads.ts";
import type { Commands } from "./commands.ts";
import type { Outcome, Source } from "./job.ts";
import type { RandomizedFile } from "./test-files.ts";

/**
 * How long a job should take if its size can be chosen: long compared with its start-up, and short enough to take
 * turns.
 */
const turnMs = 60_000;
/** A shorter range would be mostly start-up. */
const rangeMinMs = 5_000;
const seedsMin = 3;
/** The fewest seeds for a statistical test, because a failure rate over a few runs is meaningless. */
const statisticalSeedsMin = 20;
const seedsMax = 1_000;
/** Unlike a test, a workload checks many guarantees, so it may find another bug after its first. */
const toolFailuresMax = 10;

const isSystemTest = (path: string): boolean => path.endsWith(".system.test.ts");
/** Above the fixed seeds of the tests, and far below the largest seed that the checker accepts. */
const freshSeed = (random: Random): number => 1_000_000 + random.below(2_000_000_000);

/** Runs each file once, with its fixed seeds. */
export function wholeFiles(commands: Commands, paths: readonly string[], randomSeed: number): Source {
  const waiting = sample(seededRandom(randomSeed), paths, paths.length);
  return {
    notReached: () => waiting,
    next() {
      const path = waiting.shift();
      if (path === undefined) return undefined;
      return { name: path, runsAlone: isSystemTest(path), run: (signal) => commands.test({ path }, signal) };
    },
  };
}

/** Something that runs any range of random seeds. */
export interface Seeded {
  readonly name: string;
  readonly runsAlone: boolean;
  /** The length of its first range, and the least of any other. */
  readonly seedsMin: number;
  /** After this many failed ranges it gets no further turn. If it is broken, it would flood the report. */
  readonly failuresMax: number;
  run(first: number, count: number, signal: AbortSignal): Promise<Outcome>;
}

/**
 * Gives each in turn a fresh range of seeds. A seed can cost a millisecond or a minute, so the first range is short,
 * and its time decides the length of the next.
 *
 * @param endAt - the end of the search, on the clock of `performance.now()`
 */
export function freshRanges(all: readonly Seeded[], endAt: number, randomSeed: number): Source {
  const random = seededRandom(randomSeed);
  let turns = sample(random, all, all.length).map((seeded) => {
    return { seeded, next: freshSeed(random), seedMs: Number.POSITIVE_INFINITY, failures: 0, isReached: false };
  });
  return {
    notReached: () =>
      turns.filter(({ isReached }) => !isReached).map(({ seeded }) => `${seeded.name} with fresh seeds`),
    next() {
      // A range that is cut off has not passed, so the last ones take only half of the remaining time.
      const rangeMs = Math.min(turnMs, (endAt - performance.now()) / 2);
      if (rangeMs < rangeMinMs) return undefined;
      turns = turns.filter(({ seeded, failures }) => failures < seeded.failuresMax);
      const turn = turns.shift();
      if (turn === undefined) return undefined;
      turns.push(turn);
      const { seeded, next: first } = turn;
      const count = Math.max(seeded.seedsMin, Math.min(seedsMax, Math.ceil(rangeMs / turn.seedMs)));
      turn.next += count;
      turn.isReached = true;
      return {
        name: `${seeded.name} with seeds ${first}-${first + count - 1}`,
        runsAlone: seeded.runsAlone,
        async run(signal) {
          const startedAt = performance.now();
          const outcome = await seeded.run(first, count, signal);
          turn.seedMs = (performance.now() - startedAt) / count;
          if (outcome.failures.length > 0) turn.failures++;
          return outcome;
        },
      };
    },
  };
}

/** A test file with seeded tests or property tests. */
export function seededFile(commands: Commands, file: RandomizedFile): Seeded {
  return {
    name: file.path,
    runsAlone: isSystemTest(file.path),
    seedsMin: file.isStatistical ? statisticalSeedsMin : seedsMin,
    failuresMax: 1,
    run: (first, count, signal) => commands.test({ ...file, seeds: `${first}-${first + count - 1}` }, signal),
  };
}

/** A workload, with the versions that the flags ask for. The schedule shares out the cores, except for real processes. */
export function seededWorkload(commands: Commands, workload: AnyWorkload, options: Options): Seeded {
  const { real = false, shrinkFor } = options;
  const threads = real ? options.threads : 1;
  const shrinking = shrinkFor === undefined || workload === "stories" ? [] : ["--shrink-for", `${shrinkFor}ms`];
  const words = [...wordsOfVersions(options), ...shrinking, "--threads", `${threads}`];
  return {
    name: workload,
    runsAlone: real,
    seedsMin: Math.max(seedsMin, threads),
    failuresMax: toolFailuresMax,
    run: (first, count, signal) =>
      commands.check(workload, [...words, "--random-seed", `${first}`, "--runs", `${count}`], signal),
  };
}

/** The comparisons of BullMQ with Redis. */
export function seededDifferentials(commands: Commands): Seeded[] {
  return workloads.map((workload) => ({
    name: `differential ${workload}`,
    runsAlone: false,
    seedsMin,
    failuresMax: toolFailuresMax,
    run: (first, count, signal) => commands.compareWithRedis(workload, first, count, signal),
  }));
}

/** The benchmark runs alone for about 20 minutes. A shorter search than this would do little else, or cut it off. */
const agingMinMs = 60 * 60_000;

/** Runs `bench aging` once, if there is enough time before `endAt`, on the clock of `performance.now()`. */
export function aging(commands: Commands, endAt: number, randomSeed: number): Source {
  const name = `bench aging with seed ${randomSeed}`;
  let isReached = false;
  return {
    notReached: () => (isReached ? [] : [name]),
    next() {
      if (isReached || endAt - performance.now() < agingMinMs) return undefined;
      isReached = true;
      return { name, runsAlone: true, run: (signal) => commands.age(randomSeed, signal) };
    },
  };
}
