/** The kinds of work in a search. Each draws its order and its seeds from one random seed. */
import { type Random, sample, seededRandom } from "../../src/core/random.js";
import { workloads } from "../differential/workloads.js";
import type { Commands } from "./commands.js";
import type { Source } from "./job.js";
import type { RandomizedFile } from "./test-files.js";

/**
 * How long a job should take if its size can be chosen: long compared with its start-up, and short enough to take
 * turns.
 */
const turnMs = 60_000;
const seedsMin = 3;
/** The fewest seeds for a statistical test, because a failure rate over a few runs is meaningless. */
const statisticalSeedsMin = 20;
const seedsMax = 1_000;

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

/**
 * Runs the files in turn with fresh ranges of seeds. A seed can cost a millisecond or a minute, so a file's first range
 * is short, and its time decides the length of the next. A file that has failed gets no further turn.
 */
export function freshRanges(commands: Commands, files: readonly RandomizedFile[], randomSeed: number): Source {
  const random = seededRandom(randomSeed);
  const waiting = sample(random, files, files.length).map((file) => ({ file, first: freshSeed(random), fitting: 0 }));
  return {
    notReached: () => waiting.filter(({ fitting }) => fitting === 0).map(({ file }) => `${file.path} with fresh seeds`),
    next() {
      const turn = waiting.shift();
      if (turn === undefined) return undefined;
      const { file, first, fitting } = turn;
      const count = Math.max(file.isStatistical ? statisticalSeedsMin : seedsMin, Math.min(seedsMax, fitting));
      const seeds = `${first}-${first + count - 1}`;
      return {
        name: `${file.path} with seeds ${seeds}`,
        runsAlone: isSystemTest(file.path),
        async run(signal) {
          const startedAt = performance.now();
          const outcome = await commands.test({ ...file, seeds }, signal);
          const seedMs = (performance.now() - startedAt) / count;
          if (outcome.failures.length === 0)
            waiting.push({ file, first: first + count, fitting: Math.ceil(turnMs / seedMs) });
          return outcome;
        },
      };
    },
  };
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

/** A broken explorer or checker fails at once each time, and would flood the report. */
const failedTurnsMax = 10;
/** A shorter period would be mostly start-up. */
const exploreMinMs = 5_000;

/**
 * Runs `npm run explore` again and again.
 *
 * @param endAt - the end of the search, on the clock of `performance.now()`
 */
export function exploring(commands: Commands, endAt: number, randomSeed: number): Source {
  const random = seededRandom(randomSeed);
  let isReached = false;
  let failedTurns = 0;
  return {
    notReached: () => (isReached ? [] : ["explore"]),
    next() {
      // The explorer finishes its last run after its period, so it gets only half of the remaining time.
      const forMs = Math.min(turnMs, Math.floor((endAt - performance.now()) / 2));
      if (forMs < exploreMinMs || failedTurns >= failedTurnsMax) return undefined;
      isReached = true;
      const first = freshSeed(random);
      return {
        name: `explore from seed ${first}`,
        runsAlone: false,
        async run(signal) {
          const outcome = await commands.explore(first, forMs, signal);
          if (outcome.failures.length > 0) failedTurns++;
          return outcome;
        },
      };
    },
  };
}

/** These take about a turn. */
const storiesPerJob = 30;

/** Compares fresh stories with the last release, again and again. */
export function stories(commands: Commands, randomSeed: number): Source {
  const random = seededRandom(randomSeed);
  let isReached = false;
  let failedTurns = 0;
  return {
    notReached: () => (isReached ? [] : ["stories"]),
    next() {
      if (failedTurns >= failedTurnsMax) return undefined;
      isReached = true;
      const first = freshSeed(random);
      return {
        name: `stories from seed ${first}`,
        runsAlone: false,
        async run(signal) {
          const outcome = await commands.compareStories(first, storiesPerJob, signal);
          if (outcome.failures.length > 0) failedTurns++;
          return outcome;
        },
      };
    },
  };
}

/** These take about a turn. */
const differentialRunsPerJob = 50;

/** Compares fresh programs of BullMQ with Redis, again and again. Calls and moves take turns. */
export function differential(commands: Commands, randomSeed: number): Source {
  const random = seededRandom(randomSeed);
  let turns = 0;
  let failedTurns = 0;
  return {
    notReached: () => workloads.slice(turns).map((workload) => `differential ${workload}`),
    next() {
      if (failedTurns >= failedTurnsMax) return undefined;
      const workload = workloads[turns++ % workloads.length]!;
      const first = freshSeed(random);
      return {
        name: `differential ${workload} from seed ${first}`,
        runsAlone: false,
        async run(signal) {
          const outcome = await commands.compareWithRedis(workload, first, differentialRunsPerJob, signal);
          if (outcome.failures.length > 0) failedTurns++;
          return outcome;
        },
      };
    },
  };
}
