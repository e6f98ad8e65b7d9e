/** Summarizes the rounds of one load as a row for each system. */

import { quantile } from "../../tools/lab/experiments/rows.ts";
import { sum } from "../statistics.ts";
import { baselineNameOf, isOwn, rivalOf, type Systems } from "../systems/catalog.ts";
import { type Faults, type FigureName, faultNames, type Latencies, type Measured, titles } from "./measured.ts";
import { medianOf, type Ratio, ratioOf, rounded } from "./rounds.ts";

type ByFigure<Value> = Readonly<Record<FigureName, Value>>;

/** The conditions that the rows of a load share. */
export interface Conditions {
  readonly load: string;
  readonly peers: number;
  readonly bytes: number;
  readonly isRequest: boolean;
  /** The one-way delay that was measured during the rounds. Null on loopback. */
  readonly delayMs: number | null;
}

/** What one system did under a load. */
export interface Played {
  /** The workers' version of Node.js. */
  readonly node: string;
  /** The growth of the heap and buffers per peer since before it connected. Only known after a system's last load. */
  readonly heapKiB: number | null;
  readonly warmUps: readonly Measured[];
  readonly turns: readonly Measured[];
}

/**
 * One system under one load. Figures are medians, except where a median would hide rare events: a p99 is that of all
 * rounds together, and faults are sums that include the warm-up.
 */
export interface Row extends Conditions, Faults, ByFigure<number | null>, Pick<Played, "node" | "heapKiB"> {
  readonly system: string;
  /** For Hearsay: the measured broker with the same guarantee. */
  readonly rival: string | null;
  /** For Hearsay: its figures divided by those of other systems, the rival first. */
  readonly ratios: Readonly<Record<string, ByFigure<Ratio | null>>>;
  readonly rounds: ByFigure<readonly (number | null)[]>;
  /** For the current checkout: whether it had no faults. */
  readonly met: boolean | null;
}

/** The rows of one load. `played` has an entry for each of the systems. */
export function rowsOf(conditions: Conditions, systems: Systems, played: ReadonlyMap<string, Played>): Row[] {
  const valuesOf = (name: string, figure: FigureName): number[] => played.get(name)!.turns.map((turn) => turn[figure]);
  return Object.entries(systems).map(([name, system]): Row => {
    const { node, heapKiB, warmUps, turns } = played.get(name)!;
    const rival = rivalOf(system, conditions.isRequest, systems);
    const references = new Set([...(rival === undefined ? [] : [rival]), ...referencesOf(name, systems)]);
    const ratiosTo = (other: string) => byFigure((figure) => ratioOf(valuesOf(name, figure), valuesOf(other, figure)));
    const faults = recordOf(faultNames, (fault) => sum([...warmUps, ...turns].map((turn) => turn[fault])));
    return {
      ...conditions,
      system: name,
      rival: rival ?? null,
      node,
      ...byFigure((figure) => medianOf(valuesOf(name, figure))),
      p99Ms: pooledP99Of(turns, "eachMs"),
      lastP99Ms: pooledP99Of(turns, "lastMs"),
      heapKiB,
      ...faults,
      met: isOwn(system) ? sum(Object.values(faults)) === 0 : null,
      ratios: recordOf([...references], ratiosTo),
      rounds: byFigure((figure) => valuesOf(name, figure).map(rounded)),
    };
  });
}

function pooledP99Of(turns: readonly Measured[], kind: keyof Latencies): number | null {
  const samples = turns.flatMap((turn) => turn[kind]);
  return rounded(quantile(samples, 0.99));
}

/** A variant of the current checkout is compared with its baseline, the last release, and all that is not Hearsay. */
function referencesOf(name: string, systems: Systems): string[] {
  if (!isOwn(systems[name]!)) return [];
  return Object.entries(systems)
    .filter(([other, { adapter, isRelease }]) => adapter !== "hearsay" || isRelease || other === baselineNameOf(name))
    .map(([other]) => other);
}

function byFigure<Value>(compute: (figure: FigureName) => Value): ByFigure<Value> {
  return recordOf(Object.keys(titles) as FigureName[], compute);
}

function recordOf<Key extends string, Value>(keys: readonly Key[], compute: (key: Key) => Value): Record<Key, Value> {
  return Object.fromEntries(keys.map((key) => [key, compute(key)])) as Record<Key, Value>;
}
