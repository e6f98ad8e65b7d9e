/** Checks of the limits that apply to all workers together. */
import { type Violation, violation } from "../common/checks/violation.ts";
import { type HandlerRun, type History, isBefore, type LineOf } from "../common/history.ts";
import { earlinessMs } from "./clocks.ts";
import { lagBeforeMs, mayHaveDiverged, mayHaveForgotten, transitMs } from "./conditions.ts";
import { jobsOf } from "./jobs.ts";
import { isConfigured } from "./knowledge.ts";
import { sentFromMs } from "./model/intervals.ts";
import { isSingleServer } from "./model/periods.ts";

function endOf({ ended, process }: HandlerRun): LineOf | undefined {
  return ended ?? process.killed ?? process.closed ?? process.exited;
}

/**
 * No more jobs run than `concurrency` allows, also across a failover. Each side of a partition has its own limit, and
 * the history does not show the sides. So during a possible split, only the runs within one process are counted.
 */
export function* globalConcurrency(history: History): Iterable<Violation> {
  const { settings, claims } = history.plan.features ?? {};
  const limit = settings?.concurrency;
  if (limit === undefined) return;
  // A claim has no abort signal, so its handler goes on when the job is removed, or finishes across a partition.
  const removed = jobsOf(history).filter(({ removes, displacers }) => claims && removes.length + displacers.length > 0);
  let running: HandlerRun[] = [];
  for (const run of history.runs.values()) {
    const { began, process } = run;
    if (removed.some(({ id }) => id === began.job)) continue;
    running = [...running.filter((one) => isBefore(began, endOf(one))), run];
    if (running.length <= limit || !isConfigured(history, began)) continue;
    const isSplit = mayHaveDiverged(history, began.at - lagBeforeMs(history, began), began.at);
    const side = isSplit ? running.filter((one) => one.process === process && !claims) : running;
    if (side.length > limit)
      yield violation("limits hold", `${side.length} jobs run with a concurrency of ${limit}`, side[0]!.began, began);
  }
}

/**
 * No window of the rate limit has too many starts. The history does not show where windows begin, because a start that
 * reaches no handler may open one. So this checks that each series of starts spans as many whole windows as it needs.
 * Each side of a partition has its own limit, so starts during an outage are not checked.
 */
export function* rateLimitHolds(history: History): Iterable<Violation> {
  const limit = history.plan.features?.settings.rateLimit;
  if (limit === undefined) return;
  const starts = [...history.runs.values()]
    .filter(({ began }) => isConfigured(history, began))
    .map((run) => ({ began: run.began, sentMs: sentFromMs(history, run) }));
  for (const [index, { began: first }] of starts.entries()) {
    let fromMs = first.at;
    for (const [earlier, { began: last, sentMs }] of starts.slice(index).entries()) {
      fromMs = Math.min(fromMs, sentMs);
      const count = earlier + 1;
      const shortMs = (Math.ceil((count + 1) / limit.max) - 2) * limit.perMs - (last.at - fromMs);
      if (shortMs <= 0 || shortMs <= earlinessMs(history, fromMs, last.at)) continue;
      if (!isSingleServer(history, first, last) && mayHaveForgotten(history, first, last.at)) break;
      yield violation("limits hold", `${count} jobs started in ${last.at - first.at} ms`, first, last);
      return;
    }
  }
}

/**
 * Whether a limit may have kept a job waiting for this whole time, which must be longer than a window.
 *
 * @param heldSlots - the jobs that paused workers may have been given
 */
export function mayBeLimited(history: History, fromMs: number, toMs: number, heldSlots: number): boolean {
  const { concurrency, rateLimit } = history.plan.features?.settings ?? {};
  const sinceMs = fromMs - transitMs(history);
  const runs = [...history.runs.values()].filter((run) => run.began.at <= toMs && (endOf(run)?.at ?? toMs) >= sinceMs);
  if (concurrency !== undefined && runs.length + heldSlots >= concurrency) return true;
  return rateLimit !== undefined && runs.filter(({ began }) => began.at >= sinceMs).length >= rateLimit.max;
}
