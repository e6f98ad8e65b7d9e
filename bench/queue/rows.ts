/** The results of the queue benchmark, and their table. */
import { columns } from "../figures.js";

/** A bound on Hearsay's figure, or on its ratio to BullMQ's. */
export type Goal = readonly [of: "hearsay" | "ratio", relation: "≤" | "≥", bound: number];

/** One figure. Null stands for what was not measured or has no goal. */
export interface QueueRow {
  readonly figure: string;
  readonly hearsay: number;
  readonly bullmq: number | null;
  readonly ratio: number | null;
  readonly goal: string | null;
  readonly met: boolean | null;
}

/** Makes a row from Hearsay's value and, if there is one, BullMQ's. */
export function row(figure: string, [hearsay, bullmq]: readonly number[], goal?: Goal): QueueRow {
  const values = { hearsay: hearsay!, bullmq: bullmq ?? null, ratio: bullmq === undefined ? null : hearsay! / bullmq };
  const value = goal === undefined ? null : values[goal[0]];
  if (goal === undefined || value === null) return { figure, ...values, goal: null, met: null };
  const [of, relation, bound] = goal;
  const met = relation === "≤" ? value <= bound : value >= bound;
  return { figure, ...values, goal: `${relation} ${bound}${of === "ratio" ? "×" : ""}`, met };
}

/** Formats the rows as a table. */
export function queueTable(rows: readonly QueueRow[]): string {
  return columns(
    ["figure", "Hearsay", "BullMQ", "ratio", "goal", ""],
    rows.map(({ figure, hearsay, bullmq, ratio, goal, met }) => [
      figure,
      ...[hearsay, bullmq, ratio].map((value) => value?.toLocaleString("en", { maximumSignificantDigits: 3 }) ?? "–"),
      goal ?? "",
      met === null ? "" : met ? "met" : "MISSED",
    ]),
  );
}
