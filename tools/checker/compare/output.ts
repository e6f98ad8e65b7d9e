/** Prints a comparison. */

import type { Base } from "./base.js";
import type { Comparison } from "./comparison.js";
import type { Measure } from "./harm.js";
import { type Change, repeatsNeeded } from "./verdict.js";

/** The command that compares one plan again. */
export type Replay = (randomSeed: number) => string;

/** The summary for `--json`. */
export function summaryOf({ verdicts, ...totals }: Comparison, base: Base, replay: Replay): object {
  const withReplay = (change: Change): object => ({ ...change, replay: replay(change.randomSeed) });
  return {
    event: "comparison",
    base: base.hash,
    ...totals,
    worse: verdicts.flatMap(({ measure, isWorse }) => (isWorse ? measure : [])),
    measures: Object.fromEntries(
      verdicts.map(({ measure, worst, best, ...rest }) => [
        measure,
        { ...rest, worst: worst.map(withReplay), best: best.map(withReplay) },
      ]),
    ),
  };
}

/** The human-readable output: the plans that differ the most, the totals, and the verdict. */
export function* linesOf(comparison: Comparison, { name }: Base, replay: Replay): Iterable<string> {
  const { verdicts, calls, compared, unsupported, unfinished, failed } = comparison;
  const describe = ({ base, changed, randomSeed }: Change, remark = ""): string =>
    `    ${base} -> ${changed}${remark}: ${replay(randomSeed)}`;
  for (const { measure, worst, best } of verdicts) {
    if (worst.length > 0) yield `more ${nameOf(measure)}`;
    for (const change of worst) yield describe(change, `, ${remarkOn(change.repeats)}`);
    if (best.length > 0) yield `fewer ${nameOf(measure)}`;
    for (const change of best) yield describe(change);
  }
  const row = (label: string, ...cells: readonly (string | number)[]): string =>
    label.padEnd(14) + cells.map((cell) => `${cell}`.padStart(14)).join("");
  yield row("", name.slice(0, 12), "working tree", "worse plans", "better plans", "chance");
  yield row("calls", calls.base, calls.changed);
  for (const { measure, base, changed, worsePlans, betterPlans, chance } of verdicts)
    yield row(nameOf(measure), base, changed, worsePlans, betterPlans, chance.toPrecision(2));
  if (unsupported > 0) yield `left out, because they need what ${name} lacks: ${unsupported} plans`;
  if (unfinished.base.length > 0) yield `left out, because ${name} did not finish: seeds ${unfinished.base.join(" ")}`;
  if (unfinished.changed.length > 0)
    yield `left out, because the working tree did not finish: seeds ${unfinished.changed.join(" ")}`;
  const worse = verdicts.flatMap(({ measure, isWorse }) => (isWorse ? nameOf(measure) : []));
  const verdict = worse.length > 0 ? `more ${worse.join(", ")}` : "nothing is worse beyond noise";
  yield `${compared} plans compared with ${name}: ${verdict}, and ${failed} violated a guarantee`;
}

function nameOf(measure: Measure): string {
  return measure.replace(/[A-Z]/, (letter) => ` ${letter.toLowerCase()}`);
}

function remarkOn(repeats: number): string {
  return repeats === repeatsNeeded ? `and worse in all ${repeats} repeats` : `but not worse in repeat ${repeats + 1}`;
}
