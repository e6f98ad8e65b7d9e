/** The figures of the gossip benchmark, and their table. */
import { median } from "../statistics.js";
import type { GossipSystem } from "./systems.js";

/** The title of each figure, and its number of decimals. */
const formats = {
  delivered: ["No faults: delivered (%)", 2],
  bytesPerDelivery: ["Bytes per delivery", 0],
  zoneBytesPerMessage: ["Bytes between three zones, per message", 0],
  cpuMsPerDelivery: ["CPU per delivery (ms)", 2],
  firstMinuteBytes: ["Idle peer in its first minute: bytes per second", 0],
  firstMinutePackets: ["The same: packets per second", 1],
  idleBytes: ["Idle peer after that: bytes per second", 0],
  idlePackets: ["The same: packets per second", 1],
  idleCpuMs: ["The same: CPU (ms per second)", 1],
  idleMiB: ["The same: memory (MiB)", 0],
  killNoticedS: ["A kill is known to all (s)", 2],
  freezeNoticedS: ["A freeze is known to all (s)", 1],
  loss1DeliveryMs: ["All lose 1% of their packets: p99 of deliveries (ms)", 0],
  loss1RequestMs: ["The same: p99 of requests (ms)", 0],
  loss5DeliveryMs: ["All lose 5% of their packets: p99 of deliveries (ms)", 0],
  loss5RequestMs: ["The same: p99 of requests (ms)", 0],
  lossDelivered: ["All lose 20% of their packets: delivered (%)", 2],
  lossSlowestS: ["The same: slowest delivery (s)", 1],
  lossDeaths: ["The same: false deaths", 0],
  lossyPeerDelivered: ["One peer loses 50%: delivered (%)", 2],
  lossyPeerSlowestS: ["The same: slowest delivery (s)", 1],
  lossyPeerDeaths: ["The same: false deaths", 0],
  partitionDelivered: ["Partition: delivered in the end (%)", 2],
  partitionCaughtUpS: ["The same: caught up after it ends (s)", 1],
} as const;

/** These figures jump by TCP's timeout once one packet in a hundred waits for it, so a median alone would mislead. */
const ranged: readonly (keyof Readings)[] = ["loss1DeliveryMs", "loss1RequestMs", "loss5DeliveryMs", "loss5RequestMs"];

const systemTitles: Readonly<Record<GossipSystem, string>> = {
  hearsay: "Hearsay",
  working: "Hearsay in a working application",
  zones: "Hearsay with zones",
  trees: "Hearsay, trees only",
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

/** Formats the medians of the rounds as a Markdown table for docs/performance.md, followed by the failures. */
export function gossipTable(rows: readonly GossipRow[]): string {
  const systems = [...new Set(rows.map(({ system }) => system))];
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const lines = (Object.keys(formats) as (keyof Readings)[]).flatMap((figure) => {
    const [title, decimals] = formats[figure];
    const measured = rows.filter(({ readings }) => figure in readings);
    const readingsOf = (system: GossipSystem): Reading[] =>
      measured.flatMap((row) => (row.system === system ? row.readings[figure]! : []));
    const cells = systems
      .map(readingsOf)
      .map((all) => shown(medianOf(all), decimals) + (ranged.includes(figure) ? rangeOf(all, decimals) : ""));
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

/** The lowest and the highest reading in parentheses, or nothing for a single round. */
function rangeOf(readings: readonly Reading[], decimals: number): string {
  const sorted = readings.toSorted((one, other) => one.value - other.value);
  return sorted.length < 2 ? "" : ` (${shown(sorted[0], decimals)}–${shown(sorted.at(-1), decimals)})`;
}

function shown(reading: Reading | undefined, decimals: number): string {
  if (reading === undefined) return "–";
  const text = reading.value.toLocaleString("en", { maximumFractionDigits: decimals });
  return reading.isLowerBound ? `over ${text}` : text;
}
