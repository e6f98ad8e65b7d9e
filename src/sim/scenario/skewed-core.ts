/**
 * A peer's core on a machine with a wrong clock. The clock is behind or ahead at the start, or jumps ahead later. It
 * never goes back while the process runs, because drivers prevent that.
 */

import type { Core, Dialect, DownReason, LinkId } from "../../protocol/core/effects.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { Message } from "../../protocol/core/model/message.ts";
import type { PeerCore } from "../../protocol/core/peer-core.ts";
import type { AckTiming } from "../../protocol/core/timing/ack-delay.ts";
import type { AnyMessage } from "../virtual-peer.ts";
import type { DuplicateDials } from "./duplicate-dials.ts";

/** Adds the skew to the time of each input of a core. */
export class SkewedCore implements Core<AnyMessage> {
  readonly core: PeerCore;
  /** Added to the time of the network. It may only grow. */
  aheadMs: number;
  readonly #gone: (link: LinkId) => void;
  readonly #others: DuplicateDials | undefined;

  /**
   * @param gone - called for each link of the core that has ended
   * @param others - gets the events of the duplicate dials, which the core must not see
   */
  constructor(core: PeerCore, aheadMs = 0, gone: (link: LinkId) => void = () => {}, others?: DuplicateDials) {
    this.core = core;
    this.#others = others;
    this.aheadMs = aheadMs;
    this.#gone = gone;
  }

  get nextWake(): number {
    return this.core.nextWake - this.aheadMs;
  }

  linkUp(now: number, link: LinkId, remote: Address, dialect: Dialect): void {
    if (this.#others?.owns(link)) this.#others.up(link);
    else this.core.linkUp(now + this.aheadMs, link, remote, dialect);
  }

  linkEnded(now: number, link: LinkId): void {
    if (this.#others?.owns(link)) this.#others.ended(link);
    else this.core.linkEnded(now + this.aheadMs, link);
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    if (this.#others?.owns(link)) {
      this.#others.gone(link);
      return;
    }
    this.#gone(link);
    this.core.linkDown(now + this.aheadMs, link, reason);
  }

  receive(now: number, link: LinkId, message: AnyMessage): void {
    if (this.#others?.owns(link)) this.#others.receive(link, message as Message);
    else this.core.receive(now + this.aheadMs, link, message);
  }

  fragmentAcked(now: number, link: LinkId, timing: AckTiming): void {
    this.core.fragmentAcked(now + this.aheadMs, link, timing);
  }

  receiving(now: number, link: LinkId): void {
    if (!this.#others?.owns(link)) this.core.receiving(now + this.aheadMs, link);
  }

  congested(now: number, link: LinkId, isCongested: boolean): void {
    if (!this.#others?.owns(link)) this.core.congested(now + this.aheadMs, link, isCongested);
  }

  wake(now: number): void {
    this.core.wake(now + this.aheadMs);
  }
}
