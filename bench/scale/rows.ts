/** The results of `bench scale`, and their table. */
import { columns } from "../figures.ts";
import type { Reading } from "./phases.ts";

/** What the benchmark can run. `baseline` is another checkout of Hearsay. */
export type ScaleSystem = "hearsay" | "baseline" | "memberlist";

/** A phase of one fleet. */
export interface ScaleRow extends Reading {
  readonly system: ScaleSystem;
  readonly peers: number;
  /** Hearsay's clock can be stepped, and memberlist's timers can be slowed. */
  readonly clock: "real" | "stepped" | `slowed ${number}×`;
  /** Whether the member lists became right, without a false death or a lost message. Null for other systems. */
  readonly met: boolean | null;
}

/** Judges a reading. */
export function rowOf(fleet: Pick<ScaleRow, "system" | "peers" | "clock">, reading: Reading): ScaleRow {
  const isSound = reading.rightSeconds !== null && reading.falseDeaths + reading.lost === 0;
  return { ...fleet, ...reading, met: fleet.system === "hearsay" ? isSound : null };
}

/** Formats the rows. Costs are per peer. */
export function scaleTable(rows: readonly ScaleRow[]): string {
  const short = (value: number): string => value.toLocaleString("en", { maximumSignificantDigits: 3 });
  const head = [
    "fleet",
    "clock",
    "s",
    "right (s)",
    "CPU (ms)",
    "kB",
    "connections",
    "heap (kB)",
    "false deaths",
    "lost",
    "",
  ];
  const cells = rows.map((row) => [
    `${row.peers} ${row.system}: ${row.phase}`,
    row.clock,
    short(row.seconds),
    row.rightSeconds === null ? "never" : short(row.rightSeconds),
    ...[row.cpuMs, row.bytes / 1_000, row.connections, row.heapBytes / 1_000].map(short),
    String(row.falseDeaths),
    row.deliveries === 0 ? "–" : `${row.lost} of ${row.deliveries}`,
    row.met === null ? "" : row.met ? "met" : "MISSED",
  ]);
  return columns(head, cells);
}
