/** Bugs that the checker must find from random seeds. Each one reverts the fix of a bug that release 0.4 had. */
import type { Guarantee } from "../src/sim/checker/checks/violation.js";

/** A change to the sources, and the guarantee that it violates. */
export interface PlantedBug {
  readonly violates: Guarantee;
  readonly edits: readonly { readonly file: string; readonly from: string; readonly to: string }[];
}

/** The bugs, by their names for `--plant`. */
export const plantedBugs: Readonly<Record<string, PlantedBug>> = {};
