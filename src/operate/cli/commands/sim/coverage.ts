/** Summarizes how fast the messages of a run reached the peers. */
import type { Coverage } from "../../../../sim/scenario/run.ts";

/** How far and how fast the messages of a run spread. */
export interface CoverageSummary {
  readonly messages: number;
  /** Number of possible deliveries: the sum, over all messages, of the peers that were running at the time. */
  readonly possible: number;
  readonly reached: number;
  /** Milliseconds until half, 99 % and all of the reached peers had a message. Medians over the messages. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly lastMs: number;
  readonly lastHop: number;
  /** Share of all deliveries that were done after each step. The steps are equally long. */
  readonly curve: readonly number[];
  /** Duration of the curve in milliseconds. */
  readonly curveMs: number;
}

/** Summarizes the messages of a run. `steps` is the number of points of the curve. */
export function summaryOf(coverage: readonly Coverage[], steps: number): CoverageSummary {
  const ascending = (a: number, b: number) => a - b;
  const all = coverage.flatMap(({ reachedMs }) => reachedMs).sort(ascending);
  const possible = coverage.reduce((sum, { peers }) => sum + peers, 0);
  const curveMs = Math.max(1, at(all, 0.995));
  const points: number[] = [];
  let done = 0;
  for (let step = 1; step <= steps; step++) {
    while (done < all.length && all[done]! <= (curveMs * step) / steps) done++;
    points.push(possible === 0 ? 0 : done / possible);
  }
  const medianOf = (value: (one: Coverage) => number) => at(coverage.map(value).sort(ascending), 0.5);
  return {
    messages: coverage.length,
    possible,
    reached: all.length,
    p50Ms: medianOf(({ reachedMs }) => at(reachedMs, 0.5)),
    p99Ms: medianOf(({ reachedMs }) => at(reachedMs, 0.99)),
    lastMs: medianOf(({ reachedMs }) => reachedMs.at(-1) ?? 0),
    lastHop: medianOf(({ lastHop }) => lastHop),
    curve: points,
    curveMs,
  };
}

function at(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0;
}
