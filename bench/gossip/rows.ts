/** The figures of the gossip benchmark, and their table. */
import type { GossipSystem } from "./systems.js";

/** The title of each figure, and its number of decimals. */
const formats = {
  delivered: ["No faults: delivered (%)", 2],
  bytesPerDelivery: ["Bytes per delivery", 0],
  cpuMsPerDelivery: ["CPU per delivery (ms)", 2],
  idleBytes: ["Idle peer: bytes per second", 0],
  idlePackets: ["Idle peer: packets per second", 1],
  idleCpuMs: ["Idle peer: CPU (ms per second)", 1],
  idleMiB: ["Idle peer: memory (MiB)", 0],
  killNoticedS: ["A kill is known to all (s)", 2],
  freezeNoticedS: ["A freeze is known to all (s)", 1],
  lossDelivered: ["All lose 20% of their packets: delivered (%)", 2],
  lossSlowestS: ["The same: slowest delivery (s)", 1],
  lossDeaths: ["The same: false deaths", 0],
  lossyPeerDelivered: ["One peer loses 50%: delivered (%)", 2],
  lossyPeerSlowestS: ["The same: slowest delivery (s)", 1],
  lossyPeerDeaths: ["The same: false deaths", 0],
  partitionDelivered: ["Partition: delivered in the end (%)", 2],
  partitionCaughtUpS: ["The same: caught up after it ends (s)", 1],
} as const;

const systemTitles: Readonly<Record<GossipSystem, string>> = {
  hearsay: "Hearsay",
  trees: "Hearsay, trees only",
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

/** The outcome of one part for one system. */
export interface GossipRow {
  readonly system: GossipSystem;
  readonly part: string;
  readonly readings: Readings;
  /** Why the part has no readings. */
  readonly failure?: string;
  /** False after a failure. The figures have no goals. */
  readonly met: false | null;
}

/** Formats the figures as a Markdown table for docs/performance.md, followed by the failures. */
export function gossipTable(rows: readonly GossipRow[]): string {
  const systems = [...new Set(rows.map(({ system }) => system))];
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const lines = (Object.keys(formats) as (keyof Readings)[]).flatMap((figure) => {
    const [title, decimals] = formats[figure];
    const measured = rows.filter(({ readings }) => figure in readings);
    const cells = systems.map((system) =>
      shown(measured.find((row) => row.system === system)?.readings[figure], decimals),
    );
    return measured.length === 0 ? [] : [line([title, ...cells])];
  });
  const failures = rows.flatMap(({ system, part, failure }) =>
    failure === undefined ? [] : [`${systemTitles[system]} has no figures for ${part}: ${failure.split("\n")[0]}`],
  );
  const head = [`| ${line(systems.map((system) => systemTitles[system]))}`, `|${"---|".repeat(systems.length + 1)}`];
  return [...head, ...lines, ...(failures.length > 0 ? ["", ...failures] : [])].join("\n");
}

function shown(reading: Reading | undefined, decimals: number): string {
  if (reading === undefined) return "–";
  const text = reading.value.toLocaleString("en", { maximumFractionDigits: decimals });
  return reading.isLowerBound ? `over ${text}` : text;
}
