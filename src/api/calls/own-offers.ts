/**
 * Tells callers which requests and jobs this peer takes, in a network without a complete topic table. Each caller
 * keeps one request open, which is answered at the next change: see `offer-watch.ts`.
 */

import type { PeerId } from "../../core/model/identity.js";
import type { OfferList } from "./control.js";
import type { InboundCall } from "./inbound-call.js";

/** The offers of one peer, and the peers that watch them. */
export class OwnOffers {
  /** The pending request of each watcher. Undefined between a reply and that watcher's next request. */
  readonly #watchers = new Map<PeerId, InboundCall | undefined>();
  readonly #list: () => Omit<OfferList, "version">;
  readonly #reply: (question: InboundCall, list: OfferList) => void;
  #version = 1;

  constructor(list: () => Omit<OfferList, "version">, reply: (question: InboundCall, list: OfferList) => void) {
    this.#list = list;
    this.#reply = reply;
  }

  /**
   * Whether all watchers have confirmed the last change by polling again. Messages keep their order, so the requests
   * that the watchers sent earlier have arrived too.
   *
   * @param isWatching - false for a caller that has switched back to the topic table, and no longer polls
   */
  areKnown(isWatching: (id: PeerId) => boolean): boolean {
    return [...this.#watchers].every(([id, question]) => question !== undefined || !isWatching(id));
  }

  /** Handles a watcher's request. If it already has the current version, the reply waits for the next change. */
  asked(question: InboundCall, version: number): void {
    if (version === this.#version) this.#watchers.set(question.origin, question);
    else this.#tell(question);
  }

  changed(): void {
    this.#version++;
    for (const question of this.#watchers.values()) if (question !== undefined) this.#tell(question);
  }

  /**
   * Forgets a watcher that has died or left. A watcher that was wrongly declared dead gets its reply when it returns,
   * and then polls again.
   */
  forget(id: PeerId, epoch: number, mayReturn: boolean): void {
    const question = this.#watchers.get(id);
    if (question !== undefined && question.epoch > epoch) return;
    if (question !== undefined && mayReturn) this.#tell(question);
    this.#watchers.delete(id);
  }

  #tell(question: InboundCall): void {
    this.#watchers.set(question.origin, undefined);
    this.#reply(question, { version: this.#version, ...this.#list() });
  }
}
