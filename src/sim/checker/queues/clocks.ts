/** The clocks of a plan's machines, and how early they can make a job. */
import { areCurrent } from "../checks/conditions.js";
import type { History } from "../history.js";
import type { Outage } from "../plan.js";

/** How far the clock of a slot's machine is ahead of the run's while these outages are in effect. */
export function clockAheadMsOf({ plan, outages }: History, slot: number, current: readonly Outage[]): number {
  let aheadMs = plan.slots[slot]!.clockAheadMs ?? 0;
  for (const { outage } of outages) if (outage.do === "skip") aheadMs += outage.byMs;
  for (const outage of current) if (outage.do === "clock" && outage.slot === slot) aheadMs += outage.byMs;
  return aheadMs;
}

/** The largest difference between the correct clocks of two possible leaders, plus rounding. */
export function skewMs({ plan }: History): number {
  const clocks = plan.slots.flatMap(({ store, clockAheadMs = 0 }) => (store ? clockAheadMs : []));
  return Math.max(...clocks) - Math.min(...clocks) + 2;
}

/**
 * How much a wait between two times may fall short. A process can't tell a step forward from a sleep, so each such step
 * of a replica counts. The exception is the correction of a clock that was already behind when the process started: the
 * queue has made up for that, and must not do so twice.
 */
export function earlinessMs(history: History, fromMs: number, toMs: number): number {
  let totalMs = skewMs(history);
  for (const { at, outage } of history.outages) {
    if (!("byMs" in outage) || at > toMs) continue;
    if (outage.do === "clock" && history.plan.slots[outage.slot]!.store === undefined) continue;
    const endMs = at + outage.forMs;
    const hasStartedBehind = history.processes.some(
      ({ spawned }) => spawned.slot === outage.slot && at <= spawned.at && spawned.at < endMs,
    );
    const isMadeUpFor = outage.byMs < 0 && fromMs < at && hasStartedBehind && areCurrent(...history.processes);
    if (!isMadeUpFor && fromMs <= endMs + stepDelayMs) totalMs += Math.abs(outage.byMs);
  }
  return totalMs;
}

/** A real process learns of a step from a message, which may wait behind its handlers. */
const stepDelayMs = 1_000;
