/** The original's "Message List": the gossip that a peer has seen, by which it recognizes a repeated message. */

import type { Gossip } from "../core/classic.ts";
import { lruSet } from "../core/collections/lru.ts";

/** A message in the list. */
export interface SeenMessage {
  readonly gossip: Gossip;
  /** When the peer first saw it. */
  readonly at: number;
  /** The address or IP that it first came from. Undefined for the peer's own message. */
  readonly from: string | undefined;
}

/** A forgotten text would be relayed again, so `sizeMax` must exceed the number of texts in circulation at once. */
export class MessageList {
  /** By their whole text, oldest first. */
  readonly #messages = new Map<string, SeenMessage>();
  readonly #sizeMax: number;
  #total = 0;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get size(): number {
    return this.#messages.size;
  }

  /** The number of messages that were ever added. */
  get total(): number {
    return this.#total;
  }

  /** Adds a message. Returns false if the list has it already. */
  add(message: SeenMessage): boolean {
    const { text } = message.gossip;
    if (this.#messages.has(text)) return false;
    lruSet(this.#messages, text, message, this.#sizeMax);
    this.#total++;
    return true;
  }

  /** All messages, oldest first. */
  all(): Iterable<SeenMessage> {
    return this.#messages.values();
  }
}
