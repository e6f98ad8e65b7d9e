/** Polls all peers in rounds. Concurrent readers share one round, and rounds are some seconds apart. */

/** The pause between two rounds. It grows by `restPerPeerMs` for each peer. */
const restMs = 2_000;
const restPerPeerMs = 5;

/** A page waits for slow peers at most this long. A later answer counts in the next round. */
export const roundMaxMs = 2_000;
/** The answer of a peer is used for this long. */
export const freshMs = 20_000;
/** The longest interval over which a rate is computed. A rate over a longer interval would be out of date. */
export const rateMaxMs = 60_000;

/** Caches the latest round of one kind of request. */
export class PollCache<Answer> {
  readonly #peersOf: (answer: Answer) => number;
  #round: Promise<Answer> | undefined;

  /** @param peersOf - the number of peers that a round has asked */
  constructor(peersOf: (answer: Answer) => number) {
    this.#peersOf = peersOf;
  }

  /** The result of the latest round. If that is too old, `ask` begins a new one. */
  read(ask: () => Promise<Answer>): Promise<Answer> {
    if (this.#round === undefined) {
      const end = (pauseMs: number) =>
        setTimeout(() => {
          this.#round = undefined;
        }, pauseMs).unref();
      this.#round = ask();
      this.#round.then(
        (answer) => end(restMs + this.#peersOf(answer) * restPerPeerMs),
        () => end(0),
      );
    }
    return this.#round;
  }
}
