/**
 * Measures CPU time, memory and traffic of a peer, at rest and with ten messages a second. Each peer is a process
 * of its own, with all defaults. The figures are for docs/performance.md.
 */

import { type ChildProcess, fork } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import { allEnded, order } from "./children.ts";
import { BenchError } from "./harness/workspace.ts";
import { median } from "./statistics.ts";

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

/** What a process has used since its start, and its resident memory at the moment. */
interface Usage {
  readonly at: number;
  readonly cpuMs: number;
  readonly bytes: number;
  readonly memoryBytes: number;
}

const calmMs = 20_000;
const messagesPerS = 10;
/** The most processes that start at the same time. More would slow each other down. */
const startsMax = 4;
const formLimitMs = 120_000;

/** Measures one network after the other. @throws BenchError if one does not form within two minutes */
export async function benchSizing({ peers, measureMs, progress }: SizingBenchOptions): Promise<SizingRow[]> {
  const rows: SizingRow[] = [];
  for (const count of peers) {
    progress(`${count} peers start`);
    const children: ChildProcess[] = [];
    try {
      await startNetwork(count, children);
      // A new network still improves its links for a while.
      await pause(calmMs);
      for (const rate of [0, messagesPerS]) {
        progress(`${count} peers, ${rate} messages a second`);
        rows.push({ peers: count, messagesPerS: rate, ...(await measured(children, rate, measureMs)) });
      }
    } finally {
      await allEnded(children);
    }
  }
  return rows;
}

/** Adds processes to `children`, each of which joins through two running ones, and waits until all know each other. */
async function startNetwork(count: number, children: ChildProcess[]): Promise<void> {
  const addresses: string[] = [];
  const anyAddress = (): string => addresses[Math.floor(Math.random() * addresses.length)]!;
  async function startPeer(): Promise<void> {
    const child = fork(new URL("./sizing/peer.mjs", import.meta.url), { execArgv: [] });
    children.push(child);
    const peers = addresses.length === 0 ? [] : [anyAddress(), anyAddress()];
    addresses.push((await order<{ address: string }>(child, { do: "start", peers })).address);
  }
  await startPeer();
  while (children.length < count)
    await Promise.all(Array.from({ length: Math.min(startsMax, count - children.length) }, startPeer));
  for (const limitAt = performance.now() + formLimitMs; ; await pause(200)) {
    const counts = await Promise.all(children.map((child) => order<{ alive: number }>(child, { do: "count" })));
    if (counts.every(({ alive }) => alive === count)) return;
    if (performance.now() > limitAt)
      throw new BenchError(`after two minutes, ${count} peers count ${counts.map(({ alive }) => alive).join(" ")}`);
  }
}

async function measured(children: readonly ChildProcess[], rate: number, measureMs: number) {
  const usages = () => Promise.all(children.map((child) => order<Usage>(child, { do: "usage" })));
  const before = await usages();
  if (rate === 0) await pause(measureMs);
  for (let sent = 0; sent < (rate * measureMs) / 1_000; sent++) {
    await Promise.all([order(children[0]!, { do: "publish" }), pause(1_000 / rate)]);
  }
  const after = await usages();
  const perS = (of: (usage: Usage) => number) =>
    median(after.map((usage, index) => ((of(usage) - of(before[index]!)) * 1_000) / (usage.at - before[index]!.at)));
  return {
    coreShare: perS(({ cpuMs }) => cpuMs) / 1_000,
    memoryBytes: median(after.map((usage) => usage.memoryBytes)),
    bytesPerS: perS(({ bytes }) => bytes),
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
