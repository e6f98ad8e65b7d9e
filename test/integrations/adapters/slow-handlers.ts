/** A burst whose handlers need many time slices, so that most of it waits in the receiving peer. */

/** The messages of the burst. */
export const burst: readonly string[] = Array.from({ length: 250 }, (_, index) => `${index}`);

/** Blocks the event loop, as a handler that computes. */
export function compute(forMs = 2): void {
  for (const end = performance.now() + forMs; performance.now() < end;);
}
