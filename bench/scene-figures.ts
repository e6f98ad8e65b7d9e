/** The figures of the benchmarks that play the scenes of the tests. */
import { columns } from "./figures.ts";

/** One measured value. */
export interface Figure {
  readonly figure: string;
  readonly value: number;
  readonly goal: string | null;
  readonly met: boolean | null;
}

/** A value, and the scene that it is from. */
export interface SceneRow extends Figure {
  readonly scene: string;
  /** The value of the last release in the same round. Null if the scene failed there. */
  readonly release?: number | null;
}

/** A figure without a goal. */
export function plain(figure: string, value: number): Figure {
  return { figure, value: Math.round(value), goal: null, met: null };
}

/** A figure with a maximum. */
export function atMost(figure: string, value: number, max: number): Figure {
  return { ...plain(figure, value), goal: `≤ ${Math.round(max)}`, met: value <= max };
}

/** A figure with a minimum. */
export function atLeast(figure: string, value: number, min: number): Figure {
  return { ...plain(figure, value), goal: `≥ ${Math.round(min)}`, met: value >= min };
}

/** Formats the rows as a table. */
export function sceneTable(rows: readonly SceneRow[]): string {
  const hasRelease = rows.some(({ release }) => release !== undefined);
  const cells = rows.map(({ scene, figure, value, release, goal, met }) => [
    `${scene}: ${figure}`,
    value.toLocaleString("en"),
    ...(hasRelease ? [release?.toLocaleString("en") ?? "–"] : []),
    goal ?? "",
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(["figure", "value", ...(hasRelease ? ["release"] : []), "goal", ""], cells);
}
