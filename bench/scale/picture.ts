/** The chart of `bench scale`: cost against size. */
import type { Panel, Picture } from "../../tools/lab/picture/picture.ts";
import type { Phase } from "./phases.ts";
import type { ScaleRow } from "./rows.ts";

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
  const notes = ["Encrypted, on real sockets in one process"];
  if (rows.some(({ clock }) => clock === "stepped")) notes.push("Hearsay's clock is stepped");
  const slowed = rows.filter(({ clock }) => clock.startsWith("slowed")).map(({ peers }) => peers);
  if (slowed.length > 0) notes.push(`memberlist's timers are slowed from ${Math.min(...slowed)} peers`);
  return {
    title: "The cost of one peer as its network grows",
    subtitle: notes.join(". "),
    source: null,
    panels: [
      panel("All start at once", "CPU (ms)", "start", ({ cpuMs }) => cpuMs),
      panel("Heap after the start", "kB", "start", ({ heapBytes }) => heapBytes / 1_000),
      panel("Idle", "bytes per second", "idle", ({ bytes, seconds }) => bytes / seconds),
      panel("A third is killed", "until all know (s)", "kill", ({ rightSeconds }) => rightSeconds),
    ].filter(({ series }) => series.length > 0),
  };
}
