/** Randomized tests that can be reproduced from a seed. */
import { relative } from "node:path";
import { chai, expect, test } from "vitest";

/** Each run gets the timeout of a whole test, which only ends hangs. */
const runTimeoutMs = 150_000;
const timerMaxMs = 2 ** 31 - 1;

/**
 * A test that runs its body once for each random seed from 1 to `count`. `HEARSAY_RANDOM_SEED` replaces these with one
 * seed or a range, as in `200-300`. When a run fails, the message ends in the command that repeats it.
 *
 * @param share - the share of the runs that must meet the assertions in {@link statistically}, rounded down to whole
 *   runs, but at least one. Any other error always fails the test
 * @param timeoutMs - for each run
 */
export function seededRuns(
  name: string,
  count: number,
  body: (randomSeed: number) => void | Promise<void>,
  { share = 1, timeoutMs = runTimeoutMs } = {},
): void {
  const chosen = chosenSeeds();
  const seeds = chosen ?? Array.from({ length: count }, (_, index) => index + 1);
  // `.ci/search` selects tests by this ending, because the others in a file do the same for every range.
  const title = chosen === undefined ? name : `${name}, with HEARSAY_RANDOM_SEED`;
  test(title, { timeout: Math.min(timerMaxMs, timeoutMs * seeds.length) }, () => runSeeds(name, seeds, body, share));
}

/** The `numRuns` of a property test: `count`, or that many for each seed of a range in `HEARSAY_RANDOM_SEED`. */
export function propertyRuns(count: number): number {
  return count * (chosenSeeds()?.length ?? 1);
}

/** The runs of one test of {@link seededRuns}. */
export async function runSeeds(
  name: string,
  all: readonly number[],
  body: (randomSeed: number) => void | Promise<void>,
  share: number,
): Promise<void> {
  let missesLeft = all.length - Math.max(1, Math.floor(share * all.length));
  for (const randomSeed of all) {
    try {
      await body(randomSeed);
    } catch (error) {
      if (error instanceof StatisticalMiss && missesLeft-- > 0) continue;
      const message = error instanceof Error ? error.message : String(error);
      throw new Error(`${message}\n\nRepeat it with: ${repeatCommand(name, randomSeed)}`, { cause: error });
    }
  }
}

class StatisticalMiss extends Error {}

/** Marks assertions that only a `share` of the runs must meet. A miss ends its run, so call this last. */
export function statistically(assert: () => void): void {
  try {
    assert();
  } catch (error) {
    throw error instanceof chai.AssertionError ? new StatisticalMiss(error.message, { cause: error }) : error;
  }
}

/** The shell command that reruns this test of the current file with only this random seed. */
export function repeatCommand(name: string, randomSeed: number): string {
  const file = relative(process.cwd(), expect.getState().testPath ?? "");
  // vitest takes the name as a regular expression, the shell takes it between single quotes.
  const pattern = name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replaceAll("'", "'\\''");
  return `HEARSAY_RANDOM_SEED=${randomSeed} npx vitest run ${file} -t '${pattern}'`;
}

/** The random seeds that `HEARSAY_RANDOM_SEED` names, if it is set. */
export function chosenSeeds(): number[] | undefined {
  const chosen = process.env.HEARSAY_RANDOM_SEED;
  if (chosen === undefined || chosen === "") return undefined;
  const [first, last = first] = /^\d+-\d+$/.test(chosen) ? chosen.split("-").map(Number) : [Number(chosen)];
  if (!Number.isInteger(first) || last! < first!)
    throw new Error(`HEARSAY_RANDOM_SEED must be an integer, or a range of them, not ${chosen}`);
  return Array.from({ length: last! - first! + 1 }, (_, index) => first! + index);
}
