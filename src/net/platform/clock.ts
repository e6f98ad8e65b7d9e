/**
 * The clock for everything that a core waits for.
 *
 * `performance.now()` stops while a Linux machine sleeps, and `Date.now()` may be set back. So this clock follows
 * `performance.now()`, and adds each forward step of `Date.now()`. To a core, a machine that slept looks like a process
 * that was stopped. Times that people read, such as the time of a message, come from `Date.now()`.
 */

/** Smaller differences between the two clocks are rounding, or time that passed between reading one and the other. */
const stepMinMs = 50;

/** `Date.now()` minus `performance.now()`, when they were last compared. */
let wallAheadMs = Date.now() - performance.now();
/** This clock minus `performance.now()`. */
let aheadMs = wallAheadMs;

/** Integer milliseconds since 1970. Never goes back, so it is ahead of the system's clock after that was set back. */
export function now(): number {
  const elapsedMs = performance.now();
  const stepMs = Date.now() - elapsedMs - wallAheadMs;
  if (Math.abs(stepMs) >= stepMinMs) {
    wallAheadMs += stepMs;
    aheadMs += Math.max(0, stepMs);
  }
  return Math.floor(aheadMs + elapsedMs);
}
