/** The common parts of all experiments: names, figures, pictures, and seeded runs. */

import type { Picture } from "../picture/picture.ts";
import type { Progress, Values } from "./broadcast.ts";
import { type ExperimentRow, experimentRow, type Target } from "./rows.ts";

/** Options of a run. */
export interface ExperimentOptions {
  /** Sizes of the network. Undefined: the defaults of the experiment. */
  readonly peers?: readonly number[] | undefined;
  /** Number of networks of each kind. */
  readonly runs: number;
  /** The random seed of the first run. Later runs count up from it. */
  readonly randomSeed: number;
  /** Kinds of runs to include. */
  readonly kinds: readonly string[];
  /** Runs a large grid completely, instead of a representative part. */
  readonly isFull: boolean;
}

/** An experiment that checks published figures or claims of the project. */
export interface Experiment {
  readonly name: string;
  /** A few words for the list of experiments. */
  readonly summary: string;
  /** The publication with figures to compare. Null if there are only goals of the project. */
  readonly source: string | null;
  /** Default sizes of the network. */
  readonly peers: readonly number[];
  /** Default number of networks of each kind. */
  readonly runs: number;
  /** Names of the kinds of runs. Each can be left out. */
  readonly kinds: readonly string[];
  /** The only size that a kind can have. Undefined if it can have any. */
  ownSize(kind: string): number | undefined;
  /** The smallest size of a kind. Some figures need at least this many peers. */
  leastPeers(kind: string): number;
  /** Yields the figures as they are measured. This may take long. */
  measure(options: ExperimentOptions, progress: Progress): Iterable<ExperimentRow>;
  picture(rows: readonly ExperimentRow[]): Picture;
}

/** Runs one network from its random seed. */
export type Run = (number: number, progress: Progress) => Values;

/** The values of several runs, by figure. `label` names the kind of network in the progress. */
export function valuesOf(
  label: string,
  { randomSeed, runs }: Pick<ExperimentOptions, "randomSeed" | "runs">,
  progress: Progress,
  run: Run,
): Map<string, number[]> {
  const values = new Map<string, number[]>();
  for (let i = 0; i < runs; i++) {
    const number = randomSeed + i;
    const one = run(number, (what) => progress(`${label}, run ${i + 1}/${runs} (number ${number}): ${what}`));
    for (const [figure, value] of Object.entries(one)) values.set(figure, [...(values.get(figure) ?? []), value]);
  }
  return values;
}

/** The rows of all measured figures. */
export function* rowsOf(
  experiment: string,
  peers: number,
  values: ReadonlyMap<string, readonly number[]>,
  targetOf: (figure: string) => Target,
): Generator<ExperimentRow, void, void> {
  for (const [figure, all] of values) yield experimentRow(experiment, figure, peers, all, targetOf(figure));
}

/** Text of the sizes, such as "1,000 peers". */
export function sizesOf(rows: readonly ExperimentRow[]): string {
  const sizes = [...new Set(rows.map(({ peers }) => peers))].sort((a, b) => a - b);
  return `${sizes.map((size) => size.toLocaleString("en")).join(" and ")} peers`;
}

/** Text of the number of runs, such as "3 runs". */
export function runsOf(rows: readonly ExperimentRow[]): string {
  const runs = Math.max(0, ...rows.map((row) => row.runs));
  return `${runs} ${runs === 1 ? "run" : "runs"}`;
}
