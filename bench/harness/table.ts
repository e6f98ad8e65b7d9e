/** Formats the rows of the harness. */
import { columns } from "../figures.ts";
import { type FigureName, faultNames, titles } from "./measured.ts";
import type { Ratio } from "./rounds.ts";
import type { Row } from "./rows.ts";

/** For each load, a table of these figures and a table of their ratios. */
export function harnessTable(rows: readonly Row[], figures: readonly FigureName[]): string {
  return [...new Set(rows.map(headingOf))]
    .flatMap((heading) => {
      const own = rows.filter((row) => headingOf(row) === heading);
      const known = figures.filter((figure) => own.some((row) => row[figure] !== null));
      return [heading, valuesTable(own, known), ...ratiosTable(own, known)];
    })
    .join("\n\n");
}

function headingOf({ load, peers, bytes, delayMs }: Row): string {
  const delay = delayMs === null ? "" : `, measured one-way delay of ${delayMs} ms`;
  return `${load}: ${peers} peers, ${bytes.toLocaleString("en")} bytes${delay}`;
}

function valuesTable(rows: readonly Row[], figures: readonly FigureName[]): string {
  const shown = (value: number | null): string => value?.toLocaleString("en", { maximumFractionDigits: 6 }) ?? "–";
  return columns(
    ["system", ...figures.map((figure) => titles[figure]), ...faultNames, "Node.js"],
    rows.map((row) => [row.system, ...[...figures, ...faultNames].map((name) => shown(row[name])), row.node]),
  );
}

function ratiosTable(rows: readonly Row[], figures: readonly FigureName[]): string[] {
  const digits = (value: number): string => (value >= 0.1 && value < 10 ? value.toFixed(2) : String(value));
  const shown = (ratio: Ratio | null): string =>
    ratio === null ? "–" : `${digits(ratio.median)} (${digits(ratio.q1)}–${digits(ratio.q3)})`;
  const lines = rows.flatMap(({ system, rival, ratios }) =>
    Object.entries(ratios).map(([other, ratio]) => [
      `${system} ÷ ${other}${other === rival ? " (same guarantee)" : ""}`,
      ...figures.map((figure) => shown(ratio[figure])),
    ]),
  );
  const head = ["median ratio (quartiles)", ...figures.map((figure) => titles[figure].split(",")[0]!)];
  return lines.length === 0 ? [] : [columns(head, lines)];
}
