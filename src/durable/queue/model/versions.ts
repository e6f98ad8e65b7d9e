/**
 * The version of a job's state is a term and a counter, packed into one number. So whatever a later leader
 * writes outranks all that an earlier one has written, however often that one has changed the job.
 */

/**
 * The number of versions in each term. A job that changes more often overflows into the next term's range, which is
 * harmless.
 */
const versionsPerTerm = 2 ** 20;

/** The highest term that may be derived from the clock. Versions remain safe integers up to twice this term. */
const clockTermMax = 2 ** 32;

/** The version that follows `previous` in a term. */
export function versionAfter(previous: number, term: number): number {
  return Math.max(previous, term * versionsPerTerm) + 1;
}

/**
 * The term for an election. Replicas that start without the others can't know of their terms, so the term also follows
 * the clock, in seconds. Safety does not depend on the clock.
 *
 * @param highest - the highest term that the candidate knows of
 */
export function termAfter(highest: number, clockMs: number): number {
  return Math.max(highest + 1, Math.min(clockTermMax, Math.floor(clockMs / 1_000)));
}
