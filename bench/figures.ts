/** Tables of measured figures and their goals. */
import { threeDigits } from "./statistics.ts";

/** A figure for Hearsay, compared with another program's. */
export interface Figure {
  /** Name of the figure, with its unit. */
  readonly figure: string;
  readonly peers: number;
  readonly ours: number;
  readonly naive: number | null;
  /** Maximum for `ours`. Null if the figure has no goal. */
  readonly goal: number | null;
  readonly met: boolean | null;
}

/** Makes a figure. Rounds the values to three digits, and checks the goal. */
export function figure(name: string, peers: number, ours: number, naive: number | null, goal?: number): Figure {
  return {
    figure: name,
    peers,
    ours: threeDigits(ours),
    naive: naive === null ? null : threeDigits(naive),
    goal: goal ?? null,
    met: goal === undefined ? null : ours <= goal,
  };
}

/** Formats the figures as a table. */
export function table(figures: readonly Figure[]): string {
  const head = ["figure", "peers", "ours", "naive", "goal", ""];
  const rows = figures.map(({ figure, peers, ours, naive, goal, met }) => [
    figure,
    peers.toLocaleString("en"),
    ours.toLocaleString("en"),
    naive?.toLocaleString("en") ?? "–",
    goal === null ? "" : `≤ ${goal}`,
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(head, rows);
}

/** Formats lines in columns, under a line of titles. The first column is aligned left, the others right. */
export function columns(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((title, column) => Math.max(title.length, ...rows.map((row) => row[column]!.length)));
  const line = (cells: readonly string[]) =>
    cells
      .map((cell, column) => (column === 0 ? cell.padEnd(widths[column]!) : cell.padStart(widths[column]!)))
      .join("  ")
      .trimEnd();
  return [head, widths.map((width) => "─".repeat(width)), ...rows].map(line).join("\n");
}
