/**
 * Repeats Lifeguard's experiment: false deaths among healthy peers while others stall (see `stalls.ts`). Our count is
 * given as a share of plain SWIM's with the same schedule, and compared with the share that Lifeguard has published.
 */
import { type Experiment, rowsOf, runsOf, valuesOf } from "./experiment.ts";
import { livenessGoalOf } from "./liveness.ts";
import type { ExperimentRow, Target } from "./rows.ts";
import { stallsRun } from "./stalls.ts";

/** Number of peers in the paper. */
const peers = 128;
const source =
  "Dadgar, Phillips, Currey, Lifeguard, DSN-W 2018: false positives fall to a fiftieth of SWIM's; 128 peers";
const lifeguardShare = 0.02;
/** False deaths among healthy peers while sends and receives stall, as in the paper. */
const oursFigure = /^stalls-blocked-healthy$/;
const swimFigure = /^stalls-blocked-healthy-swim$/;

/** The goal of a figure. Only the share of SWIM's count was published. The counts depend on the part of the grid. */
export function lifeguardTarget(figure: string): Target {
  const goal = livenessGoalOf(figure);
  return figure === "false-deaths-of-swim" ? { ...goal, published: lifeguardShare, source } : goal;
}

/** `npm run lab -- lifeguard`. */
export const lifeguardExperiment: Experiment = {
  name: "lifeguard",
  summary: "false deaths while others stall again and again, beside plain SWIM on the same schedule",
  source,
  peers: [peers],
  runs: 1,
  kinds: ["blocked", "frozen"],
  ownSize: () => peers,
  leastPeers: () => peers,
  *measure(options, progress) {
    for (const kind of ["blocked", "frozen"] as const) {
      if (!options.kinds.includes(kind)) continue;
      const values = valuesOf(`${peers} peers, ${kind}`, options, progress, (number, told) =>
        stallsRun(number, kind, options.isFull, told),
      );
      yield* rowsOf("lifeguard", peers, values, lifeguardTarget);
    }
  },
  picture: (rows) => ({
    title: "Lifeguard: healthy peers taken for dead by healthy peers",
    subtitle: `${peers} peers, some of which stall together again and again; ${runsOf(rows)}`,
    source,
    panels: [
      {
        title: "False deaths, all cells together",
        x: { label: "", kind: "names" },
        y: { label: "false deaths", kind: "linear" },
        series: [
          {
            label: "SWIM, run here",
            whose: "theirs",
            mark: "bar",
            points: named(rows, swimFigure, "SWIM"),
          },
          { label: "Hearsay", whose: "ours", mark: "bar", points: named(rows, oursFigure, "Hearsay") },
        ],
      },
      {
        title: "As a share of SWIM's",
        x: { label: "", kind: "names" },
        y: { label: "share of SWIM's false deaths", kind: "linear", isShare: true },
        series: [
          { label: "published", whose: "published", mark: "bar", points: [["Lifeguard", lifeguardShare]] },
          { label: "Hearsay", whose: "ours", mark: "bar", points: named(rows, /^false-deaths-of-swim$/, "Hearsay") },
        ],
      },
    ],
  }),
};

function named(rows: readonly ExperimentRow[], figure: RegExp, name: string): (readonly [string, number])[] {
  return rows.filter((row) => figure.test(row.figure)).map(({ median }) => [name, median] as const);
}
