/** The figures of all rounds as medians and ratios, and their table. */

import { columns } from "../figures.ts";
import { medianOfRounds, ratioOf } from "../harness/rounds.ts";
import { sum, threeDigits } from "../statistics.ts";
import { type Goal, goalOf, type Setting } from "./goals.ts";
import { type FigureName, type Figures, titles } from "./measured.ts";
import type { ScenarioName } from "./scenarios.ts";
import type { FleetSystem } from "./systems.ts";

/**
 * Null means not measured. `never` stands for a duration that did not end within its turn, because JSON has no
 * Infinity.
 */
type Value = number | "never" | null;

/** One figure of one system. */
export interface FleetRow {
  readonly scenario: ScenarioName;
  readonly peers: number;
  readonly system: FleetSystem;
  readonly figure: FigureName;
  /** The median of the rounds. Losses are summed, since a median would hide them. */
  readonly value: Value;
  readonly rounds: readonly Value[];
  /** The median of the ratios within each round: a machine's speed changes from round to round. */
  readonly timesNats: number | null;
  readonly timesMesh: number | null;
  readonly timesBaseline: number | null;
  /** The lower and upper quartile of the finite ratios to each other system. */
  readonly quartiles: Partial<Record<FleetSystem, readonly [number, number]>>;
  readonly goal: Goal | null;
  readonly met: boolean | null;
}

const losses: readonly FigureName[] = ["gaveUp", "failed", "missing", "falselyDead", "drainedDead"];
const ratios = { nats: "timesNats", mesh: "timesMesh", baseline: "timesBaseline" } as const;

/** The rows of one scenario and size, from the figures of each system in the order of the rounds. */
export function rowsOf(setting: Setting, turns: ReadonlyMap<FleetSystem, readonly Figures[]>): FleetRow[] {
  const { scenario, peers } = setting;
  return (Object.keys(titles) as FigureName[]).flatMap((figure) => {
    const valuesOf = (system: FleetSystem) => (turns.get(system) ?? []).map((turn) => turn[figure] ?? Number.NaN);
    const isLoss = losses.includes(figure);
    const rows = [...turns.keys()].map((system): FleetRow => {
      const values = valuesOf(system);
      const value = isLoss ? sum(values) : medianOfRounds(values);
      const ratiosTo = (other: FleetSystem): number[] =>
        valuesOf(other).map((theirs, round) => values[round]! / theirs);
      const times = (other: FleetSystem): number => (isLoss ? Number.NaN : medianOfRounds(ratiosTo(other)));
      const quartiles = [...turns.keys()].flatMap((other) => {
        const ratio = isLoss || other === system ? null : ratioOf(values, valuesOf(other));
        return ratio === null ? [] : [[other, [ratio.q1, ratio.q3]] as const];
      });
      const goal = (system === "hearsay" && goalOf(figure, setting)) || null;
      const judged = goal?.of === "timesNats" ? times("nats") : value;
      return {
        ...{ scenario, peers, system, figure },
        value: toValue(value),
        rounds: values.map(toValue),
        timesNats: rounded(times("nats")),
        timesMesh: rounded(times("mesh")),
        timesBaseline: rounded(times("baseline")),
        quartiles: Object.fromEntries(quartiles),
        goal,
        met: goal === null || Number.isNaN(judged) ? null : judged <= goal.max,
      };
    });
    return rows.some(({ value }) => value !== null) ? rows : [];
  });
}

/** A table for each scenario and size, with a column for each system. The ratios are those of the first system. */
export function fleetTable(rows: readonly FleetRow[]): string {
  const headOf = ({ scenario, peers }: FleetRow) => `${scenario}, ${peers} processes`;
  const tables = [...new Set(rows.map(headOf))].map((head) => {
    const own = rows.filter((row) => headOf(row) === head);
    const systems = [...new Set(own.map(({ system }) => system))];
    const others = systems.slice(1).filter((system) => system !== "hearsay");
    const lines = [...new Set(own.map(({ figure }) => figure))].map((figure) => {
      const cells = own.filter((row) => row.figure === figure);
      const first = cells[0]!;
      const times = others.map((other) => {
        const quartiles = first.quartiles[other];
        return `${shown(first[ratios[other]])}${quartiles ? ` (${quartiles.join("–")})` : ""}`;
      });
      return [titles[figure], ...cells.map(({ value }) => shown(value)), ...times, ...verdict(first)];
    });
    return columns([head, ...systems, ...others.map((other) => `÷ ${other}`), "goal", ""], lines);
  });
  return tables.join("\n\n");
}

function verdict({ goal, met }: FleetRow): [goal: string, verdict: string] {
  if (goal === null || met === null) return ["", ""];
  return [`≤ ${shown(goal.max)}${goal.of === "timesNats" ? " × nats" : ""}`, met ? "met" : "MISSED"];
}

function shown(value: Value): string {
  return value?.toLocaleString("en", { maximumFractionDigits: 6 }) ?? "–";
}

function toValue(value: number): Value {
  return value === Infinity ? "never" : rounded(value);
}

/** Counts stay exact. */
function rounded(value: number): number | null {
  if (!Number.isFinite(value)) return null;
  return Number.isInteger(value) ? value : threeDigits(value);
}
