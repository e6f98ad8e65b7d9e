/** Keeps components under a given load while their timers stay punctual, so that the load is the only difference. */
import type { LocalLoad } from "../../../src/protocol/core/timing/local-load.ts";
import type { Timers } from "../../../src/protocol/core/timing/timers.ts";

export type Load = "calm" | "busy" | "overloaded";

/** The effect lasts for at least a second. */
export function impose(state: Load, load: LocalLoad, now: number): void {
  Object.assign(load, { lagMs: state === "calm" ? 0 : 40 });
  load.timerFired(now, load.lagMs);
  if (state === "overloaded") load.penalize(now);
}

/** Runs the timers, and calls `everyMs` in each millisecond. @returns the number of wakeups */
export function runUnder(state: Load, timers: Timers, from: number, until: number, everyMs = (_now: number) => {}) {
  let wakeups = 0;
  for (let now = from; now < until; now++) {
    impose(state, timers.load, now);
    everyMs(now);
    if (timers.next > now) continue;
    timers.run(now);
    wakeups++;
  }
  return wakeups;
}
