/** What a closing peer waits for before it leaves. */
import type { PeerInbox } from "./inbox.js";
import type { PeerRunner } from "./runner.js";

/** Without a limit of the caller: the longest wait for responders, and for each further acknowledgement. */
const patienceMs = 500;

/** The waits of one call of `close`. They share the caller's time limit. */
export class LastWork {
  readonly #runner: PeerRunner;
  readonly #inbox: PeerInbox;
  #leftMs: number | undefined;

  constructor(runner: PeerRunner, inbox: PeerInbox, limitMs: number | undefined) {
    this.#runner = runner;
    this.#inbox = inbox;
    this.#leftMs = limitMs;
  }

  /** Number of messages and answers that wait for an acknowledgement. Readers are asked for theirs. */
  get unconfirmed(): number {
    const { publications, requests, isEnded } = this.#inbox;
    if (isEnded) return 0;
    return publications.size + requests.unconfirmed + this.#runner.call((core, now) => core.straight.drain(now));
  }

  async finishResponders(): Promise<void> {
    await this.#settle(() => this.#inbox.requests.responders.running === 0, patienceMs);
  }

  /** Flushes of maps have a time limit of their own. */
  flushMaps(): Promise<void> {
    return this.#inbox.maps.close((isDone) => this.#settle(isDone, Number.POSITIVE_INFINITY));
  }

  async flushMessages(): Promise<void> {
    // A waiting batch that goes out raises the number, so any change is progress.
    for (let before = 0; this.unconfirmed > 0 && this.unconfirmed !== before; ) {
      before = this.unconfirmed;
      await this.#settle(() => this.unconfirmed !== before, patienceMs);
    }
  }

  /** @returns whether the time was used up */
  async #settle(isDone: () => boolean, defaultMs: number): Promise<boolean> {
    const limitMs = this.#leftMs ?? defaultMs;
    const waitedMs = await this.#runner.settle(() => this.#inbox.isEnded || isDone(), limitMs);
    if (this.#leftMs !== undefined) this.#leftMs -= waitedMs;
    return waitedMs >= limitMs;
  }
}
