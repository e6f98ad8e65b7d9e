/** Recognizes the timer functions that test runners install. */

/**
 * Vitest, Jest, Sinon and Bun give their fakes the property `clock`. Those of `node:test` are bound private methods.
 * Other replacements, such as spies and the wrappers of tracers, still run in real time.
 */
export function isFake(timer: unknown): boolean {
  return (
    typeof timer === "function" && ("clock" in timer || /^bound .*#(?:createTimer|setImmediate)$/.test(timer.name))
  );
}
