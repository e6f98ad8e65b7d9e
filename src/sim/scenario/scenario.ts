/**
 * Describes what happens in a simulated network: peers, network, faults and their times.
 *
 * A scenario is plain data, so it can be written in TypeScript, read from JSON, drawn at random (`swarm.ts`) and
 * reduced (`shrink.ts`). The functions of `parts.ts` make it readable:
 *
 * ```ts
 * const split = scenario({
 *   peers: 20,
 *   forMs: 60_000,
 *   steps: [at(10_000, partition(share(0.5))), at(40_000, heal()), at(45_000, crash(count(3)))],
 * });
 * const report = runScenario(split);
 * ```
 *
 * All times are virtual milliseconds from the start of the run. The same scenario and random seed give the same run.
 */
import { checkScenario } from "./checks.ts";
import type { Scenario } from "./model.ts";
import { type ScenarioParts, withDefaults } from "./parts.ts";

export type * from "./model.ts";
export * from "./parts.ts";

/**
 * Makes a scenario from its parts and the defaults. Sorts the steps by time.
 *
 * @throws RangeError for a number out of its range, or a step after the end. The message names the place.
 *   HearsayError `bad-option` for an unknown field
 */
export function scenario(parts: ScenarioParts): Scenario {
  const whole = withDefaults(parts);
  // Checked before sorting, so that an error names the index that the author knows.
  checkScenario(whole);
  return { ...whole, steps: [...whole.steps].sort((a, b) => a.atMs - b.atMs) };
}
