/** Compares the releases that the processes of a soak run. */

/** Whether `release` is `version` or later. An undefined release stands for today's code. */
export function isAtLeast(version: string, release: string | undefined): boolean {
  // Checks ask this millions of times, and a comparison by locale is slow.
  return release === undefined || release.localeCompare(version, "en", { numeric: true }) >= 0;
}
