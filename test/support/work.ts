/** Counts work instead of measuring time, so that a test of complexity gives the same result on any host. */

/** A method, and what one call of it costs. */
export type Meter = readonly [owner: object, method: PropertyKey, cost: (self, args, result) => number];

/**
 * The summed cost of the calls that `run` makes synchronously. Vitest's spies would keep each of millions of calls.
 *
 * @param limit - throws as soon as the sum exceeds this, because quadratic work could take minutes to finish
 */
export function countWork(meters: readonly Meter[], limit: number, run: () => void): number {
  let sum = 0;
  const originals = meters.map(([owner, method, cost]) => {
    const original = owner[method];
    owner[method] = function (...args) {
      const result = original.apply(this, args);
      sum += cost(this, args, result);
      if (sum > limit) throw new Error(`${String(method)} has brought the work to ${sum}, of at most ${limit}`);
      return result;
    };
    return original;
  });
  try {
    run();
  } finally {
    for (const [index, [owner, method]] of meters.entries()) owner[method] = originals[index];
  }
  return sum;
}
