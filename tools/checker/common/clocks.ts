/** The clocks of a plan's machines, which both back ends set alike. */
import type { History } from "./history.ts";
import type { Outage } from "./plan.ts";

/** How far the clock of a slot's machine is ahead of the run's while these outages are in effect. */
export function clockAheadMsOf({ plan, outages }: History, slot: number, current: readonly Outage[]): number {
  let aheadMs = plan.slots[slot]!.clockAheadMs ?? 0;
  for (const { outage } of outages) if (outage.do === "skip") aheadMs += outage.byMs;
  for (const outage of current) if (outage.do === "clock" && outage.slot === slot) aheadMs += outage.byMs;
  return aheadMs;
}
