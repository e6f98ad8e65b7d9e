/** The chart of `bench scale`: cost against size. */
import type { Panel, Picture } from "../../tools/lab/picture/picture.js";
import type { Phase } from "./phases.js";
import type { ScaleRow } from "./rows.js";

/** Describes the chart. A panel is left out if its phase has not run. */
export function scalePicture(rows: readonly ScaleRow[]): Picture {
  const panel = (title: string, label: string, phase: Phase, figureOf: (row: ScaleRow) => number | null): Panel => {
    const ofPhase = rows.filter((row) => row.phase === phase && figureOf(row) !== null);
    return {
      title,
      x: { label: "peers", kind: "log" },
      y: { label, kind: "linear" },
      series: [...new Set(ofPhase.map(({ system }) => system))].map((system) => ({
        label: system,
        whose: system === "memberlist" ? "theirs" : "ours",
        mark: "line",
        points: ofPhase.filter((row) => row.system === system).map((row) => [row.peers, figureOf(row)!] as const),
      })),
    };
  };
  const isStepped = rows.some(({ clock }) => clock === "stepped");
  return {
    title: "The cost of one peer as its network grows",
    subtitle: `Encrypted, on real sockets in one process${isStepped ? ". Hearsay's clock is stepped" : ""}`,
    source: null,
    panels: [
      panel("All start at once", "CPU (ms)", "start", ({ cpuMs }) => cpuMs),
      panel("Heap after the start", "kB", "start", ({ heapBytes }) => heapBytes / 1_000),
      panel("Idle", "bytes per second", "idle", ({ bytes, seconds }) => bytes / seconds),
      panel("A third is killed", "until all know (s)", "kill", ({ rightSeconds }) => rightSeconds),
    ].filter(({ series }) => series.length > 0),
  };
}
