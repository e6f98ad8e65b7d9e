/**
 * The pause before another try: `firstMs` at first, then twice as long each time, up to `maxMs`.
 * Where many peers may retry together, spread the result with `jittered` or `nearly` of `random.ts`.
 *
 * @param earlierPauses - pauses in a row before this one: 0 for the first
 */
export function backoffMs(earlierPauses: number, firstMs: number, maxMs: number): number {
  return Math.min(maxMs, firstMs * 2 ** earlierPauses);
}
