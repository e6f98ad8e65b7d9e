/** The figures of the gossip benchmark, and their table. */
import { lastRelease } from "../../tools/build/release.ts";
import { median } from "../statistics.ts";
import { type FaultName, faultNames, faults, requestFaults } from "./faults.ts";
import type { GossipSystem } from "./systems.ts";

/** A delivery that takes longer is late. This is just below what TCP's shortest timeout adds. */
export const lateMs = 150;

type Format = readonly [title: string, decimals: number];

/** The figures that each fault has. */
const faultFormats = {
  p99Ms: ["p99 (ms)", 0],
  slowestMs: ["slowest delivery (ms)", 0],
  late: [`deliveries over ${lateMs} ms (%)`, 1],
  bytes: ["bytes per delivery", 0],
  cpuMs: ["CPU per delivery (ms)", 2],
  missing: ["missing deliveries", 0],
  deaths: ["false deaths", 0],
} as const;

const formatsOfFaults = Object.fromEntries(
  faultNames.flatMap((name) =>
    Object.entries(faultFormats).map(([figure, [title, decimals]]): [string, Format] => [
      `${name}.${figure}`,
      [`${faults[name].title}: ${title}`, decimals],
    ]),
  ),
) as Record<`${FaultName}.${keyof typeof faultFormats}`, Format>;

/** The title of each figure, and its number of decimals. */
const formats = {
  delivered: ["No faults: delivered (%)", 2],
  bytesPerDelivery: ["Bytes per delivery", 0],
  zoneBytesPerMessage: ["Bytes between three zones, per message", 0],
  cpuMsPerDelivery: ["CPU per delivery (ms)", 2],
  warmCpuMsPerDelivery: ["The same in warm processes", 2],
  firstMinuteBytes: ["Idle peer in its first minute: bytes per second", 0],
  firstMinutePackets: ["The same: packets per second", 1],
  idleBytes: ["Idle peer after that: bytes per second", 0],
  idlePackets: ["The same: packets per second", 1],
  idleCpuMs: ["The same: CPU (ms per second)", 1],
  idleMiB: ["The same: memory (MiB)", 0],
  killNoticedS: ["A kill is known to all (s)", 2],
  freezeNoticedS: ["A freeze is known to all (s)", 1],
  ...formatsOfFaults,
  "requests-5.p99Ms": [`${requestFaults["requests-5"].title}: p99 of requests (ms)`, 0],
  "requests-20.p99Ms": [`${requestFaults["requests-20"].title}: p99 of requests (ms)`, 0],
  "requests-30.p99Ms": [`${requestFaults["requests-30"].title}: p99 of requests (ms)`, 0],
  partitionDelivered: ["Partition: delivered in the end (%)", 2],
  partitionCaughtUpS: ["The same: caught up after it ends (s)", 1],
} as const;

const systemTitles: Readonly<Record<GossipSystem, string>> = {
  hearsay: "Hearsay",
  working: "Hearsay in a working application",
  zones: "Hearsay with zones",
  trees: "Hearsay, trees only",
  release: `Release ${lastRelease.version}`,
  baseline: "Baseline",
  serf: "Serf",
  gossipsub: "gossipsub",
};

/** A measured value. It is a lower bound if the benchmark has stopped waiting. */
export interface Reading {
  readonly value: number;
  readonly isLowerBound?: boolean;
}

/** Some figures of one system. */
export type Readings = { readonly [Figure in keyof typeof formats]?: Reading };

/** The outcome of one part for one system, in one round. */
export interface GossipRow {
  /** Counts from 1. */
  readonly round: number;
  readonly system: GossipSystem;
  readonly part: string;
  readonly readings: Readings;
  /** Why the part has no readings. */
  readonly failure?: string;
  /** False after a failure. The figures have no goals. */
  readonly met: false | null;
}

/** Formats the medians and ranges of the rounds as a Markdown table for docs/performance.md, followed by the failures. */
export function gossipTable(rows: readonly GossipRow[]): string {
  const systems = [...new Set(rows.map(({ system }) => system))];
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const lines = (Object.keys(formats) as (keyof Readings)[]).flatMap((figure) => {
    const [title, decimals] = formats[figure];
    const measured = rows.filter(({ readings }) => figure in readings);
    const readingsOf = (system: GossipSystem): Reading[] =>
      measured.flatMap((row) => (row.system === system ? row.readings[figure]! : []));
    const cells = systems.map(readingsOf).map((all) => shown(medianOf(all), decimals) + rangeOf(all, decimals));
    return measured.length === 0 ? [] : [line([title, ...cells])];
  });
  const failures = rows.flatMap(({ round, system, part, failure }) =>
    failure === undefined
      ? []
      : [`${systemTitles[system]} has no figures for ${part} in round ${round}: ${failure.split("\n")[0]}`],
  );
  const head = [`| ${line(systems.map((system) => systemTitles[system]))}`, `|${"---|".repeat(systems.length + 1)}`];
  return [...head, ...lines, ...(failures.length > 0 ? ["", ...failures] : [])].join("\n");
}

function medianOf(readings: readonly Reading[]): Reading | undefined {
  const middle = median(readings.map(({ value }) => value));
  return readings.find(({ value }) => value === middle);
}

/** The lowest and the highest reading in parentheses, or nothing if the rounds agree. */
function rangeOf(readings: readonly Reading[], decimals: number): string {
  const sorted = readings.toSorted((one, other) => one.value - other.value);
  const [lowest, highest] = [shown(sorted[0], decimals), shown(sorted.at(-1), decimals)];
  return lowest === highest ? "" : ` (${lowest}–${highest})`;
}

function shown(reading: Reading | undefined, decimals: number): string {
  if (reading === undefined) return "–";
  const text = reading.value.toLocaleString("en", { maximumFractionDigits: decimals });
  return reading.isLowerBound ? `over ${text}` : text;
}
