/**
 * Counts refused commands, and logs each kind once. The log matters because frameworks often swallow the error reply,
 * and then fail silently.
 */

/** Limit for the kinds that are logged. Redis has some 250 commands, and a client can invent any number. */
const loggedMax = 1_000;

/** The refused commands of one peer. */
export class Refusals {
  count = 0;
  readonly #logged = new Set<string>();

  /**
   * @param what - the command and the reason, without the client's data
   * @param warn - returns false if the line was dropped by the log's rate limit. It is then tried again at the next
   *   refusal
   */
  add(what: string, client: string, warn: (line: string) => boolean): void {
    this.count++;
    if (this.#logged.has(what) || this.#logged.size >= loggedMax) return;
    if (warn(`refused ${what} (from the Redis client ${client}; repeats are only counted)`)) this.#logged.add(what);
  }
}
