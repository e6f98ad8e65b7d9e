/**
 * Scenarios that have shown a bug. They are stored whole, because a random seed produces a different run in each
 * version.
 */
import { readFileSync } from "node:fs";
import { type Scenario, scenario } from "../../src/sim/scenario/scenario.ts";

/** Loads `test/sim/regressions/NAME.json`. `hearsay sim --scenario` runs the same file. */
export function regression(name: string): Scenario {
  return scenario(JSON.parse(readFileSync(new URL(`../sim/regressions/${name}.json`, import.meta.url), "utf8")));
}
