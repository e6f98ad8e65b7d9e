/** The figures of one turn. */
import { mean, quantile } from "../../tools/lab/experiments/rows.ts";
import type { Sample } from "./fleet.ts";
import type { History, Span } from "./history.ts";
import { kinds } from "./load.ts";
import { calmAfterMs, growthOf, madeIn, type Outcome, outcomesOf, wrongDeaths } from "./outcomes.ts";
import { edgeMs, type Notes } from "./scenarios.ts";

/** The counts of a fleet's upkeep. */
export const workNames = ["dials", "checks", "repairs", "suspicions"] as const;

/** The figures with their titles, in the order of the table. */
export const titles = {
  gaveUp: "rounds given up",
  joinS: "joined, s",
  startCpuMs: "start and import: processor for each, ms",
  joinCpuMs: "join: processor for each, ms",
  "join.dials": "join: dials",
  "join.checks": "join: checks",
  "join.repairs": "join: repairs",
  "join.suspicions": "join: suspect events",
  calls: "calls",
  failed: "failed, in all rounds",
  missing: "missing, in all rounds",
  falselyDead: "falsely dead, in all rounds",
  drainedDead: "dead in or after a drain, in all rounds",
  restartS: "all restarted, s",
  slowestRejoinS: "slowest join after a restart, s",
  knownDeadS: "death known to all, s",
  burstCallsPerS: "burst: calls a second",
  burstCpuPercent: "burst: processor, % of a core",
  calmS: "calm after, s",
  "publish.earlyP99Ms": "first 10 s: publish p99, ms",
  "live.earlyP99Ms": "first 10 s: live p99, ms",
  "request.earlyP99Ms": "first 10 s: request p99, ms",
  earlyP99Ms: "first 10 s: worst p99, ms",
  p99Ms: "whole load: p99, ms",
  "publish.lateP50Ms": "last 10 s: publish p50, ms",
  "live.lateP50Ms": "last 10 s: live p50, ms",
  "request.lateP50Ms": "last 10 s: request p50, ms",
  "publish.lateP99Ms": "last 10 s: publish p99, ms",
  "live.lateP99Ms": "last 10 s: live p99, ms",
  "request.lateP99Ms": "last 10 s: request p99, ms",
  lateCpuPercent: "last 10 s: processor, % of a core",
  "load.dials": "load: dials",
  dialsPerPair: "join and load: dials per pair",
  "load.checks": "load: checks",
  "load.repairs": "load: repairs",
  "load.suspicions": "load: suspect events",
  meanMiB: "memory of a process, mean, MiB",
  maxMiB: "memory of a process, max, MiB",
  meanLinks: "open links of a process, mean",
  maxLinks: "open links of a process, max",
} as const;

export type FigureName = keyof typeof titles;
/** A figure that was not measured is absent or NaN. A duration is Infinity if it did not end within the turn. */
export type Figures = Partial<Record<FigureName, number>>;

/** The result of a turn. */
export interface Measured {
  readonly figures: Figures;
  /** The number of failed calls, by kind and code. */
  readonly failures: Readonly<Record<string, number>>;
  /** Why the turn ended early. */
  readonly gaveUp: string | undefined;
}

/** All that was noted in a turn. */
export interface TurnNotes extends Notes {
  joinFrom?: Sample;
  joinTo?: Sample;
  loadTo?: Sample;
  resources?: { readonly residentMiB: readonly number[]; readonly links: readonly number[] };
  gaveUp?: string;
}

/** The CPU usage between two samples, in percent of a core. */
export function cpuPercent(from: Sample, to: Sample): number {
  return (100 * (to.cpuMs - from.cpuMs)) / (to.at - from.at);
}

/** The figures of a turn, as far as it has come. */
export function measuredOf(peers: number, histories: readonly History[], notes: TurnNotes): Measured {
  const { loadFrom, gaveUp, resources } = notes;
  const outcomes = madeIn(outcomesOf(histories), { from: loadFrom?.at ?? Infinity, to: Infinity });
  const causes = [
    ...outcomes.flatMap(({ kind, error }) => (error === undefined ? [] : `${kind} ${error}`)),
    ...histories.flatMap(({ drainError }) => (drainError === undefined ? [] : `drain ${drainError}`)),
  ];
  const failures: Record<string, number> = {};
  for (const cause of [...causes, ...outcomes.flatMap(lossesOf)]) failures[cause] = (failures[cause] ?? 0) + 1;
  const deaths = wrongDeaths(histories);
  const figures: Figures = {
    gaveUp: gaveUp === undefined ? 0 : 1,
    ...joinFigures(peers, histories, notes),
    calls: outcomes.length,
    failed: causes.length,
    missing: outcomes.reduce((sum, { missing }) => sum + missing, 0),
    falselyDead: deaths.living,
    ...(histories.some(({ ending }) => ending === "drain") && { drainedDead: deaths.drained }),
    restartS: seconds(notes.restartMs),
    slowestRejoinS: seconds(notes.slowestRejoinMs),
    knownDeadS: seconds(notes.knownDeadMs),
    ...loadFigures(outcomes, histories, notes),
    ...burstFigures(histories, notes),
    ...(resources && {
      meanMiB: mean(resources.residentMiB),
      maxMiB: Math.max(...resources.residentMiB),
      meanLinks: mean(resources.links),
      maxLinks: Math.max(...resources.links),
    }),
  };
  figures.dialsPerPair = (figures["join.dials"]! + figures["load.dials"]!) / ((peers * (peers - 1)) / 2);
  return { figures, failures, gaveUp };
}

/** A slow message may arrive after its reader has left. It counts as lost if a reader that still runs lacks it. */
function lossesOf({ kind, readerLeftAfterMs }: Outcome): string[] {
  return readerLeftAfterMs.map((afterMs) =>
    afterMs === Infinity
      ? `${kind} lost`
      : `${kind} missing at a reader that left ${Math.ceil(afterMs / 1_000)} s later`,
  );
}

function joinFigures(peers: number, histories: readonly History[], notes: TurnNotes): Figures {
  const { joinFrom, joinTo, loadFrom } = notes;
  if (joinFrom === undefined || joinTo === undefined) return {};
  return {
    joinS: loadFrom === undefined ? Infinity : seconds(joinTo.at - joinFrom.at),
    startCpuMs: joinFrom.cpuMs / peers,
    joinCpuMs: (joinTo.cpuMs - joinFrom.cpuMs) / peers,
    ...workFigures("join", histories, { from: joinFrom.at, to: joinTo.at }),
  };
}

function loadFigures(outcomes: readonly Outcome[], histories: readonly History[], notes: TurnNotes): Figures {
  const { loadFrom, lateFrom, quietFrom, loadTo } = notes;
  if (loadFrom === undefined || loadTo === undefined) return {};
  const figures = workFigures("load", histories, { from: loadFrom.at, to: loadTo.at });
  figures.p99Ms = latencyMs(outcomes, 0.99);
  if (quietFrom !== undefined) figures.calmS = seconds(calmAfterMs(outcomes, { from: quietFrom, to: loadTo.at }));
  if (lateFrom !== undefined) figures.lateCpuPercent = cpuPercent(lateFrom, loadTo);
  for (const kind of kinds) {
    const ofKind = outcomes.filter((outcome) => outcome.kind === kind);
    const early = madeIn(ofKind, { from: loadFrom.at, to: loadFrom.at + edgeMs });
    const late = madeIn(ofKind, { from: lateFrom?.at ?? Infinity, to: loadTo.at });
    figures[`${kind}.earlyP99Ms`] = latencyMs(early, 0.99);
    figures[`${kind}.lateP50Ms`] = latencyMs(late, 0.5);
    figures[`${kind}.lateP99Ms`] = latencyMs(late, 0.99);
  }
  const earlyP99sMs = kinds.map((kind) => figures[`${kind}.earlyP99Ms`]!).filter((ms) => !Number.isNaN(ms));
  if (earlyP99sMs.length > 0) figures.earlyP99Ms = Math.max(...earlyP99sMs);
  return figures;
}

function burstFigures(histories: readonly History[], { burst }: TurnNotes): Figures {
  if (burst === undefined) return {};
  const [from, to] = burst;
  return {
    burstCallsPerS: growthOf(histories, "burstCalls", { from: from.at, to: to.at }) / seconds(to.at - from.at),
    burstCpuPercent: cpuPercent(from, to),
  };
}

function workFigures(phase: "join" | "load", histories: readonly History[], span: Span): Figures {
  return Object.fromEntries(workNames.map((name) => [`${phase}.${name}`, growthOf(histories, name, span)]));
}

function latencyMs(outcomes: readonly Outcome[], share: number): number {
  const latenciesMs = outcomes.flatMap((outcome) => outcome.latenciesMs);
  return quantile(latenciesMs, share);
}

function seconds(ms: number | undefined): number {
  return (ms ?? Number.NaN) / 1_000;
}
