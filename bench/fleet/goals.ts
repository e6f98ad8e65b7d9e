/** Upper bounds for Hearsay's figures. */
import type { FigureName } from "./measured.ts";
import { hasVictim, type ScenarioName } from "./scenarios.ts";

/** A maximum for a figure, or for its ratio to that of NATS. */
export interface Goal {
  readonly max: number;
  readonly of: "value" | "timesNats";
}

/** What a goal depends on. */
export interface Setting {
  readonly scenario: ScenarioName;
  readonly peers: number;
  /** Times have goals only under the default load. */
  readonly isDefaultLoad: boolean;
}

interface SteadyGoals {
  readonly joinS: number;
  readonly earlyP99Ms?: number;
  readonly p50TimesNats?: number;
  readonly cpuTimesNats?: number;
}

/** The goals by number of processes. The times assume that all processes share two cores. */
const steadyGoals: Readonly<Record<number, SteadyGoals>> = {
  16: { joinS: 2, earlyP99Ms: 150 },
  32: { joinS: 3, earlyP99Ms: 500, p50TimesNats: 2, cpuTimesNats: 2.5 },
  64: { joinS: 7, earlyP99Ms: 2_000, p50TimesNats: 2, cpuTimesNats: 3 },
};
/** The goals of bursts and deaths hold up to this size. */
const disturbedPeersMax = 64;

/** Undefined if the figure has no goal in this setting. */
export function goalOf(figure: FigureName, { scenario, peers, isDefaultLoad }: Setting): Goal | undefined {
  const goal = (max: number | undefined, of: Goal["of"] = "value") => (max === undefined ? undefined : { max, of });
  if (figure === "gaveUp" || figure === "falselyDead") return goal(0);
  if (figure === "failed" || figure === "missing") return hasVictim(scenario) ? undefined : goal(0);
  if (!isDefaultLoad) return undefined;
  if (scenario !== "steady") {
    if (peers > disturbedPeersMax) return undefined;
    if (figure === "knownDeadS") return goal(scenario.startsWith("kill") ? 1.5 : 6);
    return figure === "calmS" && scenario === "burst" ? goal(10) : undefined;
  }
  // Two processes may dial each other at the same moment, and a join dials contacts that it does not keep.
  if (figure === "dialsPerPair") return peers === 24 || peers === 32 ? goal(1.5) : undefined;
  const steady = steadyGoals[peers];
  if (figure === "joinS") return goal(steady?.[figure]);
  if (figure === "lateCpuPercent") return goal(steady?.cpuTimesNats, "timesNats");
  if (figure.endsWith(".lateP50Ms")) return goal(steady?.p50TimesNats, "timesNats");
  return figure.endsWith(".earlyP99Ms") ? goal(steady?.earlyP99Ms) : undefined;
}
