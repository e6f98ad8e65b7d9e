/** The figures of all rounds as medians and ratios, and their table. */
import { quantile } from "../../tools/lab/experiments/rows.js";
import { columns } from "../figures.js";
import type { LoadName } from "./loads.js";
import type { EverydaySystem } from "./systems.js";
import type { Measured } from "./turn.js";

const titles: Record<keyof Measured, string> = {
  publishesPerS: "publishes a second",
  deliveriesPerS: "deliveries a second",
  p50Ms: "latency p50, ms",
  p99Ms: "latency p99, ms",
  cpuPercent: "processor, % of a core",
  cpuPerDeliveryUs: "processor for a delivery, µs",
  writesPerS: "writes a second",
  writesPerDelivery: "writes for a delivery",
  peerMiB: "memory of a peer, MiB",
  allMiB: "memory of all, MiB",
  missing: "missing, in all rounds",
  rejected: "rejected, in all rounds",
};

/** One figure of one system. Null stands for what was not measured. */
export interface EverydayRow {
  readonly load: LoadName;
  readonly peers: number;
  readonly system: EverydaySystem;
  readonly figure: keyof Measured;
  /** The median of the rounds. Losses are summed, since a median would hide them. */
  readonly value: number | null;
  readonly rounds: readonly (number | null)[];
  /** The median of the ratios within each round: a machine's speed changes from round to round. */
  readonly timesNats: number | null;
  readonly timesRelease: number | null;
  /** For Hearsay's losses: whether there were none. */
  readonly met: boolean | null;
}

/** The rows of one load, from the turns of each system in the order of the rounds. */
export function rowsOf(
  load: LoadName,
  peers: number,
  turns: ReadonlyMap<EverydaySystem, readonly Measured[]>,
): EverydayRow[] {
  return (Object.keys(titles) as (keyof Measured)[]).flatMap((figure) =>
    [...turns].map(([system, measured]) => {
      const values = measured.map((turn) => turn[figure]);
      const isLoss = figure === "missing" || figure === "rejected";
      const value = isLoss ? values.reduce((sum, one) => sum + one, 0) : median(values);
      const times = (other: EverydaySystem) =>
        isLoss ? null : median((turns.get(other) ?? []).map((turn, round) => values[round]! / turn[figure]));
      const rounds = isLoss ? values : values.map(rounded);
      const met = isLoss && system === "hearsay" ? value === 0 : null;
      return {
        load,
        peers,
        system,
        figure,
        value,
        rounds,
        timesNats: times("nats"),
        timesRelease: times("release"),
        met,
      };
    }),
  );
}

/** A table for each load and size, with a column for each system. */
export function everydayTable(rows: readonly EverydayRow[]): string {
  const headOf = ({ load, peers }: EverydayRow) => `${load}, ${peers} processes`;
  const systems = [...new Set(rows.map(({ system }) => system))];
  const ratios = (
    [
      ["nats", "timesNats"],
      ["release", "timesRelease"],
    ] as const
  ).filter(([other]) => systems.indexOf(other) > 0);
  const shown = (value: number | null) => value?.toLocaleString("en", { maximumFractionDigits: 6 }) ?? "–";
  const tables = [...new Set(rows.map(headOf))].map((head) => {
    const lines = Object.entries(titles).flatMap(([figure, title]) => {
      const cells = rows.filter((row) => headOf(row) === head && row.figure === figure);
      if (cells.every(({ value }) => value === null)) return [];
      return [[title, ...cells.map(({ value }) => shown(value)), ...ratios.map(([, name]) => shown(cells[0]![name]))]];
    });
    return columns([head, ...systems, ...ratios.map(([other]) => `${systems[0]} ÷ ${other}`)], lines);
  });
  return tables.join("\n\n");
}

function median(values: readonly number[]): number | null {
  return values.some(Number.isNaN) ? null : rounded(quantile(values, 0.5));
}

function rounded(value: number): number | null {
  return Number.isFinite(value) ? Number(value.toPrecision(3)) : null;
}
