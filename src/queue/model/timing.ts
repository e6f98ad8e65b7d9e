/** When the runs of a schedule are due. */
import { Cron } from "croner";

/** An interval counts on the queue's clock. A cron expression names times of day, so it uses the leader's machine's. */
export type Timing = { readonly everyMs: number } | { readonly cron: string; readonly timeZone: string };

/** The clocks of two leaders may differ by this much without repeating a run. */
const skewMaxMs = 300_000;

/**
 * The first due time after both `previous` and `now`. So the runs that an outage has missed are not made up.
 *
 * After a clock was set back, `previous` may be far in the future, and a cron schedule would be silent until then. So
 * the times before it are due by the new clock.
 *
 * @returns undefined if there is none
 * @throws Error if the cron expression or the time zone is invalid
 */
export function nextDueAt(timing: Timing, previous: number, now: number): number | undefined {
  const after = Math.max(previous, now);
  if ("everyMs" in timing) return previous + timing.everyMs * (Math.floor((after - previous) / timing.everyMs) + 1);
  const cron = new Cron(timing.cron, { timezone: timing.timeZone });
  const sooner = previous - now > skewMaxMs ? cron.nextRun(new Date(now))?.getTime() : undefined;
  return sooner !== undefined && sooner < previous ? sooner : cron.nextRun(new Date(after))?.getTime();
}
