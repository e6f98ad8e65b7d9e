/** The results of the queue benchmark, and their table. */
import { columns } from "../figures.ts";
import type { ClusterOptions } from "./cluster.ts";

/** A bound on Hearsay's figure, or on its ratio to BullMQ's or the baseline's. */
export type Goal = readonly [of: "hearsay" | "ratio" | "timesBaseline", relation: "≤" | "≥", bound: number];

const goalUnits: Readonly<Record<Goal[0], string>> = { hearsay: "", ratio: "×", timesBaseline: "× baseline" };

/** What each system has measured for one figure. */
export type Values = Partial<Record<ClusterOptions["system"], number>>;

/** One figure. Null stands for what was not measured or has no goal. */
export interface QueueRow {
  readonly figure: string;
  readonly hearsay: number;
  readonly bullmq: number | null;
  readonly ratio: number | null;
  readonly baseline: number | null;
  readonly timesBaseline: number | null;
  readonly goal: string | null;
  readonly met: boolean | null;
}

/** Makes a row from Hearsay's value and those of the other systems that have run. */
export function row(figure: string, { hearsay, bullmq, baseline }: Values, goal?: Goal): QueueRow {
  const values = {
    hearsay: hearsay!,
    bullmq: bullmq ?? null,
    ratio: bullmq === undefined ? null : hearsay! / bullmq,
    baseline: baseline ?? null,
    timesBaseline: baseline === undefined ? null : hearsay! / baseline,
  };
  const value = goal === undefined ? null : values[goal[0]];
  if (goal === undefined || value === null) return { figure, ...values, goal: null, met: null };
  const [of, relation, bound] = goal;
  const met = relation === "≤" ? value <= bound : value >= bound;
  return { figure, ...values, goal: `${relation} ${bound}${goalUnits[of]}`, met };
}

/** Formats the rows as a table. */
export function queueTable(rows: readonly QueueRow[]): string {
  const hasBaseline = rows.some(({ baseline }) => baseline !== null);
  return columns(
    ["figure", "Hearsay", ...(hasBaseline ? ["baseline", "× baseline"] : []), "BullMQ", "ratio", "goal", ""],
    rows.map(({ figure, hearsay, baseline, timesBaseline, bullmq, ratio, goal, met }) => [
      figure,
      ...[hearsay, ...(hasBaseline ? [baseline, timesBaseline] : []), bullmq, ratio].map(
        (value) => value?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "–",
      ),
      goal ?? "",
      met === null ? "" : met ? "met" : "MISSED",
    ]),
  );
}
