/** What the checks of a store know about the faults of a run. */
import type { CallRecord, History, LineOf } from "../common/history.ts";
import { outagesOf, overlaps, type Span } from "../directories/conditions.ts";
import { isMachinePlan } from "../machines/plan.ts";
import type { KeyCall } from "./plan.ts";

/** A finished run. */
export interface StoreRun {
  readonly history: History;
  /**
   * The times in which the store may have had two copies, or whose writes a recovery may have lost. They are the only
   * excuse from the safety checks. `machines/excuses.ts` lists their causes, and the other is a deleted directory.
   */
  readonly splits: readonly Span[];
  /** Those of the splits that apply to some keys, if that depends on the keys. */
  readonly splitsFor?: (keys: readonly string[]) => readonly Span[];
  /** See `Deployment.secondStartMs`. */
  readonly secondStartMs?: number | undefined;
}

/** A call of a store. */
export type KeyCallRecord = CallRecord & { readonly plan: KeyCall };

/** The calls of these kinds, in the order of their starts. */
export function callsOf({ calls }: History, ...kinds: readonly KeyCall["kind"][]): KeyCallRecord[] {
  return [...calls.values()].filter(({ plan }) => kinds.includes(plan.kind));
}

/** The result of a call, unless it has none, or a split may have undone it. */
export function resultOf({ splits }: StoreRun, { called, settled }: CallRecord): LineOf<"settled"> | undefined {
  return settled?.code === "resolved" && !overlaps(splits, [called.at, settled.at]) ? settled : undefined;
}

/** When a clock first became wrong, or all clocks skipped some time. */
export function firstClockFaultMs({ outages }: History): number {
  return outages.find(({ outage }) => "byMs" in outage)?.at ?? Number.POSITIVE_INFINITY;
}

/**
 * When the store's clock may first have become wrong, which it then stays. An operator's plans give a wrong clock to only
 * one machine, so two others outvote it if there are three.
 */
export function firstWrongTimeMs(history: History): number {
  const { plan, outages } = history;
  const isOutvoted =
    isMachinePlan(plan) && (plan.machines >= 3 || plan.operations.every((one) => one.do !== "clock-jump"));
  if (!isOutvoted) return firstClockFaultMs(history);
  return outages.find(({ outage }) => outage.do === "skip")?.at ?? Number.POSITIVE_INFINITY;
}

/** Each outage with its recovery, and each moment at which a process, a holder or a leader has changed. */
export function disturbancesOf(history: History): Span[] {
  const isChange = (line: LineOf): boolean =>
    ["spawned", "ready", "ending", "exited"].includes(line.event) ||
    (line.event === "disk" && line.did === "pass") ||
    // A drain closes its replica at some time between `ending` and `exited`.
    (line.event === "storage" && line.text.includes("loses the majority")) ||
    (line.event === "note" && line.peer > 0);
  return [
    ...outagesOf(history, "partition", "cut", "full-disk", "freeze", "delete"),
    ...history.outages.flatMap(({ at, outage }): Span[] => [at, at + outage.forMs].map((atMs) => [atMs, atMs])),
    ...history.lines.filter(isChange).map(({ at }): Span => [at, at]),
  ];
}
