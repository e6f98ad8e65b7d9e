/**
 * Tells callers which requests and jobs this peer takes, in a network without a complete topic table. Each caller
 * keeps one request open, which is answered at the next change: see `offer-watch.ts`.
 */

import type { PeerId } from "../../core/model/identity.js";
import type { OfferList } from "./control.js";
import type { InboundCall } from "./inbound-call.js";

/** The offers of one peer, and the peers that watch them. */
export class OwnOffers {
  /** The open question of each watcher. Undefined from its answer until its next one. */
  readonly #watchers = new Map<PeerId, InboundCall | undefined>();
  readonly #list: () => Omit<OfferList, "version">;
  readonly #reply: (question: InboundCall, list: OfferList) => void;
  #version = 1;

  constructor(list: () => Omit<OfferList, "version">, reply: (question: InboundCall, list: OfferList) => void) {
    this.#list = list;
    this.#reply = reply;
  }

  /**
   * Whether all watchers know the last change. Messages keep their order, so their earlier requests have come too.
   *
   * @param isWatching - false for a caller that reads the table of topics again, and asks no further questions
   */
  areKnown(isWatching: (id: PeerId) => boolean): boolean {
    return [...this.#watchers].every(([id, question]) => question !== undefined || !isWatching(id));
  }

  /** A peer knows this version, and asks for the next. */
  asked(question: InboundCall, version: number): void {
    if (version === this.#version) this.#watchers.set(question.origin, question);
    else this.#tell(question);
  }

  changed(): void {
    this.#version++;
    for (const question of this.#watchers.values()) if (question !== undefined) this.#tell(question);
  }

  /** A watcher has died or left. One that was only taken for dead gets its answer when it is back, and asks again. */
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
