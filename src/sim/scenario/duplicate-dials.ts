/**
 * Lets peers dial their neighbors again.
 *
 * This happens if two peers dial each other at the same moment, or if only one side has noticed the end of a link. The
 * dialed peer sees two links to the same process, and must not count two neighbors.
 *
 * The dialer's core does not know these links. This class answers on them until it closes them.
 */

import type { LinkId } from "../../protocol/core/effects.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import { type Hello, type Message, straightCapability } from "../../protocol/core/model/message.ts";

/** The network operations that a duplicate dial needs. */
export interface DuplicateDialEffects {
  dial(address: Address): LinkId;
  send(link: LinkId, message: Message): void;
  close(link: LinkId): void;
}

/** A second link is closed after this many messages from the other side. */
const messagesMax = 8;

/** The links of a process that its core does not know. */
export class DuplicateDials {
  /** The core's hello, which each second link repeats. Undefined until the core has sent one. */
  hello: Hello | undefined;
  readonly #effects: DuplicateDialEffects;
  /** Number of received messages, by link. */
  readonly #receivedCounts = new Map<LinkId, number>();

  constructor(effects: DuplicateDialEffects) {
    this.#effects = effects;
  }

  dial(addresses: readonly Address[]): void {
    if (this.hello !== undefined)
      for (const address of addresses) this.#receivedCounts.set(this.#effects.dial(address), 0);
  }

  /** Whether a link is one of these second dials, rather than one of the core's. */
  owns(link: LinkId): boolean {
    return this.#receivedCounts.size > 0 && this.#receivedCounts.has(link);
  }

  up(link: LinkId): void {
    // This class does not implement channels, so its hello must not advertise them.
    this.#effects.send(link, { ...this.hello!, capabilities: this.hello!.capabilities & ~straightCapability });
    this.#effects.send(link, { type: "neighbor-request", priority: "high" });
  }

  /** Answers probes, and closes the link after a refusal, a `disconnect` or a few messages. */
  receive(link: LinkId, message: Message): void {
    const received = this.#receivedCounts.get(link)! + 1;
    this.#receivedCounts.set(link, received);
    if (message.type === "probe") this.#effects.send(link, { type: "ack", nonce: message.nonce });
    const isRefused = message.type === "neighbor-reply" && !message.accepted;
    if (received < messagesMax && !isRefused && message.type !== "disconnect") return;
    this.ended(link);
  }

  ended(link: LinkId): void {
    this.#receivedCounts.delete(link);
    this.#effects.close(link);
  }

  gone(link: LinkId): void {
    this.#receivedCounts.delete(link);
  }
}
