/**
 * Measures how soon real peers recover from a partition and from a stopped process, in the scenes of the long tests.
 * These fill a two-core machine, so the times depend on its speed. test/core/history/catch-up-times.sim.test.ts has
 * the same deadlines in virtual time.
 */
import type { Kind } from "../test/net/actors.js";
import { longPartitions, playPartition } from "../test/net/guarantees/partition.js";
import { longStop, playStoppedPeer, toldOf } from "../test/net/guarantees/stopped-peer.js";
import { endFile } from "../test/support/cleanup.js";
import { columns } from "./figures.js";

/** Parts of the benchmark, in order of measuring. */
export const recoveryParts = ["partition", "stopped"] as const;
/** Whether all peers share a process, or each has its own. */
export const recoveryLayouts = ["together", "separate"] as const;

type Part = (typeof recoveryParts)[number];
type Layout = (typeof recoveryLayouts)[number];

/** Options of the benchmark. */
export interface RecoveryOptions {
  readonly parts: readonly Part[];
  readonly layouts: readonly Layout[];
  readonly progress: (line: string) => void;
}

/** One measured value. */
interface Figure {
  readonly figure: string;
  readonly value: number;
  readonly goal: string | null;
  readonly met: boolean | null;
}

/** A value, and the scene that it is from. */
export interface RecoveryRow extends Figure {
  readonly scene: string;
}

const catchUpMs = 5_000;
const kinds: Readonly<Record<Layout, Kind>> = { together: "in one process", separate: "as processes" };

/** Returns all figures. Throws if a peer never recovers. */
export async function benchRecovery({ parts, layouts, progress }: RecoveryOptions): Promise<RecoveryRow[]> {
  const rows: RecoveryRow[] = [];
  const measure = async (scene: string, play: () => Promise<Figure[]>): Promise<void> => {
    progress(scene);
    const figures = await play().finally(endFile);
    rows.push(...figures.map((figure) => ({ scene, ...figure })));
  };
  for (const kind of layouts.map((layout) => kinds[layout])) {
    for (const scene of parts.includes("partition") ? longPartitions : []) {
      await measure(`${scene.peers} peers ${kind}, ${scene.links} links`, async () => {
        const { healedMs, busyMs } = await playPartition(kind, scene);
        // New processes first compile the code that heals. On as many machines, they would do that side by side.
        const healed =
          kind === "as processes"
            ? [plain("healed, ms", healedMs), atMost("healed without computing, ms", healedMs - busyMs, catchUpMs)]
            : [atMost("healed, ms", healedMs, catchUpMs)];
        return [...healed, plain("computing, ms", busyMs)];
      });
    }
    if (parts.includes("stopped"))
      await measure(`${longStop(kind).peers} peers ${kind}, one stopped`, () => stopped(kind));
  }
  return rows;
}

async function stopped(kind: Kind): Promise<Figure[]> {
  const scene = longStop(kind);
  const { failed, before, during, caughtUpMs, running } = await playStoppedPeer(kind, scene);
  const sumOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0);
  return [
    plain("processor before, %", before.cpuPercent),
    plain("median latency before, ms", before.medianMs),
    // Where a millisecond is usual, a few more do no harm.
    atMost("median latency during, ms", during.medianMs, 2 * before.medianMs + 20),
    atLeast("messages a second during", during.rate, 0.8 * Math.min(before.rate, scene.rate)),
    atMost("caught up, ms", caughtUpMs, catchUpMs),
    atMost("failed publishes", sumOf(failed.flatMap((byCode) => Object.values(byCode))), 0),
    atMost("lost at running peers", sumOf(running.map(toldOf)), 0),
  ];
}

function plain(figure: string, value: number): Figure {
  return { figure, value: Math.round(value), goal: null, met: null };
}

function atMost(figure: string, value: number, max: number): Figure {
  return { ...plain(figure, value), goal: `≤ ${Math.round(max)}`, met: value <= max };
}

function atLeast(figure: string, value: number, min: number): Figure {
  return { ...plain(figure, value), goal: `≥ ${Math.round(min)}`, met: value >= min };
}

/** Formats the rows as a table. */
export function recoveryTable(rows: readonly RecoveryRow[]): string {
  const cells = rows.map(({ scene, figure, value, goal, met }) => [
    `${scene}: ${figure}`,
    value.toLocaleString("en"),
    goal ?? "",
    met === null ? "" : met ? "met" : "MISSED",
  ]);
  return columns(["figure", "value", "goal", ""], cells);
}
