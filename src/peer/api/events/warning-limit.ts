/** Limits the warnings about failing handlers, because an outage can fail every job of every queue. */

const windowMs = 60_000;
const warningsMax = 5;

/** Within one time window, admits one warning for each subject, and five in all. */
export class WarningLimit {
  #endAt = Number.NEGATIVE_INFINITY;
  readonly #subjects = new Set<string>();
  /** The warnings that were dropped since the last admitted one. */
  #omitted = 0;

  /**
   * @param describe - called only if the warning is admitted, because hiding a payload in an error is expensive
   * @returns the text to print, or undefined if the limit is exhausted
   */
  admit(subject: string, now: number, describe: () => string): string | undefined {
    if (this.#endAt <= now) {
      this.#endAt = now + windowMs;
      this.#subjects.clear();
    }
    if (this.#subjects.has(subject) || this.#subjects.size >= warningsMax) {
      this.#omitted++;
      return undefined;
    }
    this.#subjects.add(subject);
    const omitted = this.#omitted;
    this.#omitted = 0;
    return describe() + (omitted === 0 ? "" : ` (${omitted} more since the last such warning)`);
  }
}
