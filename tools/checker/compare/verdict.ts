/**
 * Tells a regression from noise.
 *
 * The smallest change moves a frame to the other side of a fault, and from there two runs of one plan diverge. So any
 * count may differ by any amount, and one burst of calls can dominate a total. But between equally good versions,
 * either is as likely to be the worse one. The verdict therefore counts only directions: it is a sign test.
 */

import type { Plan } from "../common/plan.js";
import type { Harm, Measure } from "./harm.js";

/** A result counts as a regression if noise would produce it at most this often. */
export const chanceMax = 0.001;
/** The number of consecutive worse runs whose probability is at most {@link chanceMax}. */
export const repeatsNeeded = Math.ceil(-Math.log2(chanceMax));
/** For each measure and direction, the number of plans that are listed. The worse ones are repeated. */
const listedMax = 3;
/** Keeps the seeds of repeats apart from those of other runs. */
const repeatStride = 10_000_019;

/** The two runs of one plan. */
export interface Pair {
  readonly plan: Plan;
  readonly base: Harm;
  readonly changed: Harm;
}

/** One measure of one plan. */
export interface Change {
  readonly randomSeed: number;
  readonly base: number;
  readonly changed: number;
}

/** The comparison of one measure. */
export interface Verdict {
  readonly measure: Measure;
  /** The totals of all plans. */
  readonly base: number;
  readonly changed: number;
  readonly worsePlans: number;
  readonly betterPlans: number;
  /** How often noise would make at least as many of the differing plans worse. */
  readonly chance: number;
  /** `repeats`: how many runs in a row with other timing were worse too. */
  readonly worst: readonly (Change & { readonly repeats: number })[];
  readonly best: readonly Change[];
  readonly isWorse: boolean;
}

/** Runs a plan with both versions. Undefined if either run did not reach its end. */
export type RunPair = (plan: Plan) => Promise<Pair | undefined>;

/**
 * A regression that affects many plans shows in the number of worse plans. One that needs a rare plan would be lost in
 * the noise, so the worst plans are repeated. Only the repeats count as evidence, since the first run was chosen for
 * being worse.
 */
export async function judge(measure: Measure, pairs: readonly Pair[], runPair: RunPair): Promise<Verdict> {
  const changeOf = ({ plan, base, changed }: Pair): Change => ({
    randomSeed: plan.randomSeed,
    base: base[measure],
    changed: changed[measure],
  });
  const ranked = (sign: number): Pair[] =>
    pairs
      .filter((pair) => sign * weightOf(changeOf(pair)) > 0)
      .sort((one, other) => sign * (weightOf(changeOf(other)) - weightOf(changeOf(one))));
  const [worse, better] = [ranked(1), ranked(-1)];
  const worst = await Promise.all(
    worse.slice(0, listedMax).map(async (pair) => ({
      ...changeOf(pair),
      repeats: await countRepeats(measure, pair.plan, runPair),
    })),
  );
  const chance = chanceOf(worse.length, better.length);
  return {
    measure,
    base: pairs.reduce((sum, { base }) => sum + base[measure], 0),
    changed: pairs.reduce((sum, { changed }) => sum + changed[measure], 0),
    worsePlans: worse.length,
    betterPlans: better.length,
    chance,
    worst,
    best: better.slice(0, listedMax).map(changeOf),
    isWorse: chance <= chanceMax || worst.some(({ repeats }) => repeats === repeatsNeeded),
  };
}

/** Large counts vary more, so a step from 0 to 30 weighs more than one from 300 to 350. */
function weightOf({ base, changed }: Change): number {
  return (changed - base) / Math.sqrt(changed + base || 1);
}

/** Within a plan, the random seed determines the latencies, the ids and the peers' own random choices. */
async function countRepeats(measure: Measure, plan: Plan, runPair: RunPair): Promise<number> {
  for (let repeats = 0; repeats < repeatsNeeded; repeats++) {
    const pair = await runPair({ ...plan, randomSeed: plan.randomSeed + (repeats + 1) * repeatStride });
    if (pair === undefined || pair.changed[measure] <= pair.base[measure]) return repeats;
  }
  return repeatsNeeded;
}

/** The probability that a fair coin shows heads at least `worse` times in `worse + better` tosses. */
export function chanceOf(worse: number, better: number): number {
  const tosses = worse + better;
  // In logarithms, because 2 ** -tosses is zero from about a thousand tosses on.
  let [logTerm, chance] = [-tosses * Math.LN2, 0];
  for (let tails = 0; tails <= better; tails++) {
    chance += Math.exp(logTerm);
    logTerm += Math.log((tosses - tails) / (tails + 1));
  }
  return Math.min(1, chance);
}
