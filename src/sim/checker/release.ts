/** Compares the releases that the processes of a soak run. */

/** Whether a release is this version or a later one. Undefined stands for today's code. */
export function isAtLeast(version: string, release: string | undefined): boolean {
  return (release ?? version).localeCompare(version, "en", { numeric: true }) >= 0;
}
