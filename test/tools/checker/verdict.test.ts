/** The verdict of `npm run checker -- --compare` must pass noise, and fail a regression. */
import { expect, test, vi } from "vitest";
import { Dice } from "../../../tools/checker/common/dice.js";
import type { Plan } from "../../../tools/checker/common/plan.js";
import { chanceOf, judge, type Pair } from "../../../tools/checker/compare/verdict.js";

const none = { failedCalls: 0, gaps: 0, lostMessages: 0, falseDeaths: 0, repeatedJobs: 0, lostJobs: 0 };

/** `seeds` tells the plans apart, because a repeat has another random seed. */
function plans(count: number): Plan[] {
  const rest = { latencyMaxMs: 1, contacts: 1, slots: [], steps: [] };
  return Array.from({ length: count }, (_none, index) => ({ ...rest, randomSeed: index, seeds: index }));
}

function pairOf(plan: Plan, base: number, changed: number): Pair {
  return { plan, base: { ...none, gaps: base }, changed: { ...none, gaps: changed } };
}

function verdictOn(count: number, run: (plan: Plan) => Pair) {
  return judge("gaps", plans(count).map(run), async (plan) => run(plan));
}

/** Mostly nothing or little, and now and then a burst. */
const noiseOf = (dice: Dice): number => dice.between(0, dice.pick([0, 0, 3, 3, 20, 500]));

test("chanceOf gives the tail of a binomial distribution, even for thousands of plans", () => {
  expect(chanceOf(0, 0)).toBe(1);
  expect(chanceOf(10, 0)).toBeCloseTo(1 / 1_024, 10);
  expect(chanceOf(3, 1)).toBeCloseTo(5 / 16, 10);
  expect(chanceOf(2_500, 2_501)).toBeCloseTo(0.5 + 0.01128, 4);
});

test("noise rarely fails a comparison, although totals differ widely", async () => {
  const dice = new Dice(1);
  const verdicts = await Promise.all(
    Array.from({ length: 500 }, () => verdictOn(100, (plan) => pairOf(plan, noiseOf(dice), noiseOf(dice)))),
  );
  expect(verdicts.filter(({ base, changed }) => changed > 1.5 * base).length).toBeGreaterThan(25);
  // Four tests with a chance of 0.1% each expect two false alarms at most.
  expect(verdicts.filter(({ isWorse }) => isWorse).length).toBeLessThanOrEqual(2);
});

test("a small regression in many plans fails, even if one burst makes the total better", async () => {
  const dice = new Dice(2);
  const verdict = await verdictOn(300, (plan) =>
    plan.seeds === 0 ? pairOf(plan, 1_000, 0) : pairOf(plan, dice.between(0, 3), dice.between(0, 5)),
  );
  expect(verdict.changed).toBeLessThan(verdict.base);
  expect(verdict).toMatchObject({ isWorse: true, best: [{ randomSeed: 0, base: 1_000, changed: 0 }, {}, {}] });
  expect(verdict.chance).toBeLessThan(0.001);
});

test("a regression in one plan of 300 fails, because it repeats with other timing", async () => {
  const dice = new Dice(3);
  const verdict = await verdictOn(300, (plan) =>
    plan.seeds === 7 ? pairOf(plan, 0, 35) : pairOf(plan, dice.between(200, 260), dice.between(200, 260)),
  );
  expect(verdict.chance).toBeGreaterThan(0.01);
  expect(verdict).toMatchObject({ isWorse: true, worst: [{ randomSeed: 7, repeats: 10 }, {}, {}] });
});

test("reruns use fresh seeds, and stop at the first result that is not worse", async () => {
  const [plan] = plans(1) as [Plan];
  const changed = [5, 5, 0];
  const run = vi.fn(async (repeat: Plan) => pairOf(repeat, 0, changed.shift()!));
  expect(await judge("gaps", [pairOf(plan, 0, 900)], run)).toMatchObject({ isWorse: false, worst: [{ repeats: 2 }] });
  expect(new Set([plan, ...run.mock.calls.flat()].map(({ randomSeed }) => randomSeed)).size).toBe(4);
});

test("an improvement passes without reruns", async () => {
  const run = vi.fn();
  const pairs = plans(50).map((plan) => pairOf(plan, 9, 1));
  expect(await judge("gaps", pairs, run)).toMatchObject({ isWorse: false, betterPlans: 50, base: 450, changed: 50 });
  expect(run).not.toHaveBeenCalled();
});
