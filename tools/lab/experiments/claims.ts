/**
 * Experiments that check the project's claims about its own protocol. There are no published figures, only our goals.
 */

import type { Picture } from "../picture/picture.ts";
import { crashRun, goalOf, leastToTalk, type Progress, steadyRun, type Values } from "./broadcast.ts";
import { type Experiment, type ExperimentOptions, rowsOf, runsOf, sizesOf, valuesOf } from "./experiment.ts";
import { asymmetricRun, deathRun, idleRun, largeRun, livenessGoalOf, lossRun } from "./liveness.ts";
import { reconcileGoalOf, reconcileRun } from "./reconcile.ts";
import type { ExperimentRow, Goal } from "./rows.ts";
import { leastNetwork } from "./sizes.ts";
import { stallsRun } from "./stalls.ts";

/** `npm run lab -- broadcast`: one sender and many, churn, and crashes of many peers at once. */
export const broadcastExperiment: Experiment = {
  name: "broadcast",
  summary: "copies, hops and announcements in steady state and under churn; mass failure",
  source: null,
  peers: [1_000],
  runs: 3,
  kinds: ["steady", "50%", "80%", "90%", "95%"],
  ownSize: () => undefined,
  leastPeers: leastToTalk,
  *measure(options, progress) {
    for (const peers of options.peers ?? this.peers) {
      const values = new Map<string, number[]>();
      for (const [index, kind] of options.kinds.entries()) {
        const label = `${peers} peers, ${kind} (${index + 1}/${options.kinds.length})`;
        const measured = valuesOf(label, options, progress, (number, told) => broadcastRun(kind, number, peers, told));
        for (const [figure, all] of measured) values.set(figure, [...(values.get(figure) ?? []), ...all]);
      }
      yield* rowsOf("broadcast", peers, values, (figure) => goalOf(figure, peers));
    }
  },
  picture: (rows) => goalsPicture("Broadcast: figures against their goals", rows, goalOf),
};

function broadcastRun(kind: string, number: number, peers: number, progress: Progress): Values {
  if (kind === "steady") return steadyRun(number, peers, progress);
  return crashRun(number, peers, Number.parseInt(kind, 10) / 100, progress);
}

/** `npm run lab -- reconcile`: runs between two neighbors, so the size of the network does not matter. */
export const reconcileExperiment: Experiment = {
  name: "reconcile",
  summary: "what it costs two peers to find and repair what one of them lacks",
  source: null,
  peers: [2],
  runs: 3,
  kinds: ["histories"],
  ownSize: () => 2,
  leastPeers: () => 2,
  *measure(options, progress) {
    const values = valuesOf("2 peers", options, progress, (number) => reconcileRun(number));
    yield* rowsOf("reconcile", 2, values, reconcileGoalOf);
  },
  picture: (rows) => goalsPicture("Reconciliation: figures against their goals", rows, reconcileGoalOf),
};

/** Number of peers in SWIM's and Lifeguard's experiments with stalled peers. */
const stallsPeers = 128;

/** Default sizes. Every peer must learn of a death, so these networks are small. Rapid's experiments are large. */
const usualPeers: Readonly<Record<string, readonly number[]>> = {
  deaths: [32],
  loss: [32],
  stalls: [stallsPeers],
  large: [32, 1_000],
  idle: [32, 1_000],
  asymmetric: [1_000],
};

/** Long kinds have a tenth of the runs. */
const longKinds = ["stalls", "large", "idle", "asymmetric"];

/** `npm run lab -- liveness`. */
export const livenessExperiment: Experiment = {
  name: "liveness",
  summary: "how soon deaths, goodbyes and joins are known everywhere; false deaths; the idle load",
  source: null,
  peers: [32, stallsPeers, 1_000],
  runs: 3,
  kinds: Object.keys(usualPeers),
  ownSize: (kind) => (kind === "stalls" ? stallsPeers : undefined),
  leastPeers: (kind) => (kind === "stalls" ? stallsPeers : leastNetwork),
  *measure(options, progress) {
    for (const kind of options.kinds) yield* livenessKind(kind, options, progress);
  },
  picture: (rows) => goalsPicture("Liveness: figures against their goals", rows, livenessGoalOf),
};

function* livenessKind(kind: string, options: ExperimentOptions, progress: Progress): Generator<ExperimentRow> {
  const runs = longKinds.includes(kind) ? Math.ceil(options.runs / 10) : options.runs;
  const usual = usualPeers[kind]!;
  const sizes = kind === "stalls" ? usual : (options.peers ?? usual);
  const of = function* (label: string, run: (number: number, peers: number, progress: Progress) => Values) {
    for (const peers of sizes) {
      const values = valuesOf(`${label}, ${peers} peers`, { ...options, runs }, progress, (number, told) =>
        run(number, peers, told),
      );
      yield* rowsOf("liveness", peers, values, livenessGoalOf);
    }
  };
  if (kind === "deaths") yield* of(kind, deathRun);
  if (kind === "loss") yield* of(kind, lossRun);
  if (kind === "stalls") {
    for (const stall of ["blocked", "frozen"] as const) {
      yield* of(`stalls, ${stall}`, (number, _peers, told) => stallsRun(number, stall, options.isFull, told));
    }
  }
  if (kind === "large") yield* of(kind, largeRun);
  if (kind === "idle") yield* of(kind, idleRun);
  if (kind === "asymmetric") {
    for (const fault of ["incoming-loss", "on-off"] as const) {
      yield* of(fault, (number, peers, told) => asymmetricRun(number, peers, fault, told));
    }
  }
}

/** Draws each figure that has a goal, as a share of the goal. */
function goalsPicture(
  title: string,
  rows: readonly ExperimentRow[],
  goalOfRow: (figure: string, peers: number) => Goal,
): Picture {
  const judged = rows.filter(({ goal }) => goal !== null);
  const used = (one: ExperimentRow) => usedOf(one, goalOfRow(one.figure, one.peers).isShare === true);
  return {
    title,
    subtitle: `${sizesOf(rows)}, ${runsOf(rows)}; of shares, what is missing`,
    source: null,
    panels: [
      {
        title: "How much of what is allowed",
        x: { label: "", kind: "names" },
        y: { label: "median, as a share of the goal", kind: "linear", max: overMax, isShare: true },
        series: [
          {
            label: "ours",
            whose: "ours",
            mark: "bar",
            points: judged.map((one) => [`${one.figure}, ${one.peers.toLocaleString("en")} peers`, used(one)]),
          },
        ],
        limits: [{ label: "goal", at: 1 }],
      },
    ],
  };
}

/** Larger values are clamped to this in the chart. */
const overMax = 1.5;

/**
 * A figure as a share of its goal. Shares are compared by their shortfall: 99 % reached with a goal of 98 % gives 0.5.
 */
function usedOf({ median, goal }: ExperimentRow, isShare: boolean): number {
  const [value, limit] = isShare ? [1 - median, 1 - goal!] : [median, goal!];
  if (value <= 0) return 0;
  return Math.min(overMax, limit <= 0 ? overMax : value / limit);
}
