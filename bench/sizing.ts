/**
 * Measures CPU time, memory and traffic of a peer, at rest and with ten messages a second. Each peer is a process
 * of its own, with all defaults. The figures are for docs/performance.md.
 */

import { setTimeout as pause } from "node:timers/promises";
import { Crowd } from "./liveness/crowd.js";
import { median } from "./statistics.js";

/** Options of the benchmark. */
export interface SizingBenchOptions {
  /** Sizes of the network, each at least 2. */
  readonly peers: readonly number[];
  readonly measureMs: number;
  readonly progress: (line: string) => void;
}

/** The median peer of a network. */
export interface SizingRow {
  readonly peers: number;
  /** Messages published in the whole network. */
  readonly messagesPerS: number;
  /** CPU time as a share of one core. */
  readonly coreShare: number;
  readonly memoryBytes: number;
  /** Received and sent bytes, without the headers of TCP and IP. */
  readonly bytesPerS: number;
}

const calmMs = 20_000;
const messagesPerS = 10;

/** Measures one network after the other. Throws if one does not form within two minutes. */
export async function benchSizing({ peers, measureMs, progress }: SizingBenchOptions): Promise<SizingRow[]> {
  const rows: SizingRow[] = [];
  for (const count of peers) {
    progress(`${count} peers start`);
    const crowd = await Crowd.start(count, "separate");
    try {
      // A new network still improves its links for a while.
      await pause(calmMs);
      for (const rate of [0, messagesPerS]) {
        progress(`${count} peers, ${rate} messages a second`);
        rows.push({ peers: count, messagesPerS: rate, ...(await measured(crowd, rate, measureMs)) });
      }
    } finally {
      crowd.end();
    }
  }
  return rows;
}

async function measured(crowd: Crowd, rate: number, measureMs: number) {
  const usages = () => Promise.all(crowd.seats.map(({ place }) => place.usage()));
  const before = await usages();
  const { id, place } = crowd.seats[0]!;
  if (rate === 0) await pause(measureMs);
  for (let sent = 0; sent < (rate * measureMs) / 1_000; sent++) {
    await Promise.all([place.publish(id), pause(1_000 / rate)]);
  }
  const after = await usages();
  const perS = (of: (usage: (typeof after)[number]) => number) =>
    median(after.map((usage, index) => ((of(usage) - of(before[index]!)) * 1_000) / (usage.at - before[index]!.at)));
  return {
    coreShare: perS(({ cpuMs }) => cpuMs) / 1_000,
    memoryBytes: median(after.map((usage) => usage.memoryBytes)),
    bytesPerS: perS(({ inBytes, outBytes }) => inBytes + outBytes),
  };
}

/** Formats the figures as a Markdown table for docs/performance.md. */
export function sizingTable(rows: readonly SizingRow[]): string {
  const lines = rows.map(({ peers, messagesPerS, coreShare, memoryBytes, bytesPerS }) => {
    const cells = [
      peers.toLocaleString("en"),
      String(messagesPerS),
      `${(100 * coreShare).toFixed(1)} %`,
      `${Math.round(memoryBytes / 2 ** 20)} MiB`,
      `${(bytesPerS / 1_000).toFixed(1)} kB`,
    ];
    return `| ${cells.join(" | ")} |`;
  });
  return [
    "| peers | messages a second | of one core | memory | traffic a second, without headers |",
    "|---|---|---|---|---|",
    ...lines,
  ].join("\n");
}
