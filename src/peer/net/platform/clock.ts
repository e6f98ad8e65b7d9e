/**
 * The clock for everything that a core waits for.
 *
 * `performance.now()` stops while a Linux machine sleeps, and `Date.now()` may be set back. So this clock follows
 * `performance.now()`, and adds each forward step of `Date.now()`. To a core, a machine that slept looks like a process
 * that was stopped. Times that people read, such as the time of a message, come from `Date.now()`.
 */

/** Smaller differences between the two clocks are rounding, or time that passed between reading one and the other. */
const stepMinMs = 50;
/**
 * The largest measurement error that a comparison of the clocks may have. The errors of two comparisons must not add up
 * to what looks like a clock step.
 */
const comparisonMaxMs = 10;
/**
 * Limits the attempts at a comparison, because an application's tests may replace `performance.now()` with a clock that
 * jumps at every reading.
 */
const triesMax = 10;

/**
 * `Date.now()` minus `performance.now()`. A process can be preempted between two readings, and that time would look
 * like a step. So a comparison counts only if `performance.now()` has hardly moved during it.
 */
function compareClocks(): number {
  for (let tries = 1; ; tries++) {
    const beforeMs = performance.now();
    const differenceMs = Date.now() - beforeMs;
    if (performance.now() - beforeMs < comparisonMaxMs || tries === triesMax) return differenceMs;
  }
}

/** The result of the last comparison. */
let wallAheadMs = compareClocks();
/** This clock minus `performance.now()`. */
let aheadMs = wallAheadMs;

function followStep(): void {
  const stepMs = compareClocks() - wallAheadMs;
  if (Math.abs(stepMs) < stepMinMs) return;
  wallAheadMs += stepMs;
  aheadMs += Math.max(0, stepMs);
}

/**
 * The time in whole milliseconds since 1970. It never goes back, so it stays ahead of a system clock that was set back.
 */
export function now(): number {
  const elapsedMs = performance.now();
  if (Math.abs(Date.now() - elapsedMs - wallAheadMs) >= stepMinMs) followStep();
  return Math.floor(aheadMs + elapsedMs);
}
