/** The warning about a bug that the core or a queue has survived. */

/**
 * Creates a peer's `brokenInvariant`. It warns once for each invariant, because the bug may recur with every timer.
 */
export function bugWarning(warn: (message: string) => void): (invariant: string) => void {
  const reported = new Set<string>();
  return (invariant: string): void => {
    if (reported.has(invariant)) return;
    reported.add(invariant);
    // A logger is application code, and must not run within an input of the core.
    queueMicrotask(() => warn(`broken invariant: ${invariant}. This is a bug in Hearsay; the peer keeps running`));
  };
}
