/** How early the wrong clocks of a plan's machines can make a job start. */
import type { History, LineOf } from "../common/history.ts";
import { steadyReplicas, transitMs } from "./conditions.ts";

const roundingMs = 2;

/** The largest difference between the correct clocks of two possible leaders, plus rounding. */
export function skewMs({ plan }: History): number {
  const clocks = plan.slots.flatMap(({ store, clockAheadMs = 0 }) => (store ? clockAheadMs : []));
  return Math.max(...clocks) - Math.min(...clocks) + roundingMs;
}

/**
 * By how much clock errors may shorten a wait between two times. A lone replica can't tell a step forward from a sleep,
 * so the steps of its clock count. The exception is a replica that restarted with its clock behind: it has made up for
 * that error at its start, so the later correction must not shorten a wait.
 */
export function earlinessMs(history: History, fromMs: number, toMs: number): number {
  let totalMs = skewMs(history);
  for (const { at, outage } of history.outages) {
    if (!("byMs" in outage)) continue;
    const endMs = at + outage.forMs;
    if (at > toMs || endMs + transitMs(history) < fromMs) continue;
    if (outage.do === "clock" && history.plan.slots[outage.slot]!.store === undefined) continue;
    const hasWitness = steadyReplicas(history, at, endMs).some(({ spawned }) => spawned.slot !== outage.slot);
    const hasRestarted = history.processes.some(
      ({ spawned }) => spawned.slot === outage.slot && at <= spawned.at && spawned.at < endMs,
    );
    const isNoticed = outage.do === "clock" && (hasWitness || (hasRestarted && outage.byMs < 0 && fromMs < at));
    if (!isNoticed) totalMs += Math.abs(outage.byMs);
  }
  return totalMs;
}

/** When the run of a schedule was due, in the history's time. That depends on whose clock the queue has followed. */
export function dueTimesOf(
  history: History,
  { at, peer, due }: LineOf<"began">,
): { earliestMs: number; latestMs: number } {
  const { plan, processes, outages } = history;
  const clocks = plan.slots.flatMap(({ store, clockAheadMs = 0 }) => (store ? clockAheadMs : []));
  const dueMs = at - due!.agoMs + (processes[peer - 1]!.slot.clockAheadMs ?? 0);
  let [errorMs, skippedMs] = [roundingMs, 0];
  for (const { outage } of outages.filter((line) => line.at <= at)) {
    if (outage.do === "clock") errorMs += Math.abs(outage.byMs);
    else if (outage.do === "skip") skippedMs += outage.byMs;
  }
  // A follower learns the time from a request, so the queue's clock can fall behind with a failover.
  return {
    earliestMs: dueMs - Math.max(...clocks) - errorMs,
    latestMs: dueMs - Math.min(...clocks) + errorMs + skippedMs + transitMs(history),
  };
}
