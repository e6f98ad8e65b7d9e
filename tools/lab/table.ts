/** Formats experiments and their figures as text. */
import stringWidth from "string-width";
import type { Experiment } from "./experiments/experiment.ts";
import type { ExperimentRow } from "./experiments/rows.ts";

/** All experiments, with their sources and kinds. */
export function experimentLines(experiments: readonly Experiment[]): string[] {
  const widest = Math.max(...experiments.map(({ name }) => name.length));
  const indent = " ".repeat(widest + 2);
  return experiments.flatMap(({ name, summary, source, kinds }) => [
    `${name.padEnd(widest)}  ${summary}`,
    `${indent}${source ?? "goals of our own"}`,
    `${indent}kinds: ${kinds.join(", ")}`,
  ]);
}

/** The figures of an experiment with published values, goals and results, followed by the sources. */
export function experimentTable(experiment: Experiment, rows: readonly ExperimentRow[]): string[] {
  const head = ["figure", "peers", "runs", "ours", "worst", "published", "goal", ""];
  const cells = rows.map(({ figure, peers, runs, median, p99, published, goal, met }) => [
    figure,
    peers.toLocaleString("en"),
    String(runs),
    shown(median),
    shown(p99),
    published === null ? "–" : shown(published),
    goal === null ? "" : shown(goal),
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  const widths = head.map((_, column) => Math.max(...[head, ...cells].map((row) => stringWidth(row[column]!))));
  const line = (row: readonly string[]) =>
    row
      .map((cell, column) => {
        const room = " ".repeat(widths[column]! - stringWidth(cell));
        return column === 0 || column === head.length - 1 ? cell + room : room + cell;
      })
      .join("  ")
      .trimEnd();
  const sources = [...new Set(rows.flatMap(({ source }) => source ?? []))];
  return [
    line(head),
    widths
      .map((width) => "─".repeat(width))
      .join("  ")
      .trimEnd(),
    ...cells.map(line),
    "",
    ...(sources.length > 0 ? sources : [experiment.source ?? "goals of our own"]).map(
      (source) => `published: ${source}`,
    ),
  ].filter((text) => text !== "published: goals of our own");
}

/** A warning about a figure that is not a number. JSON has only null for it. */
export function lackOf({ figure, peers, median, p99 }: ExperimentRow): string | undefined {
  if (Number.isFinite(median) && Number.isFinite(p99)) return undefined;
  // NaN means that no peer was left to measure. Infinity means that the event did not happen in time.
  const what = Number.isNaN(median) || Number.isNaN(p99) ? "has no value" : "never came about";
  return `${figure} of ${peers.toLocaleString("en")} peers ${what} in one run at least`;
}

function shown(value: number): string {
  // NaN means that there was no peer to measure, for example because none survived.
  if (Number.isNaN(value)) return "–";
  return Number.isFinite(value) ? value.toLocaleString("en", { maximumSignificantDigits: 4 }) : String(value);
}
