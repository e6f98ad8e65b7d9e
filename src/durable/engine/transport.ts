/**
 * Carries the messages between replicas in the peer's internal calls.
 *
 * Raft's messages go one way, whereas each call has an answer. So an answer is held back for a moment, and carries the next
 * messages in the other direction. An AppendEntries and its reply then cost one call, and reach a leader whose peer is
 * closing and takes no more calls. A message that exceeds a peer's payload limit travels in fragments.
 */
import type { ExtensionHooks } from "../../peer/api/extension.ts";

/** How long an answer waits for something to carry. A reply that takes longer becomes a call of its own. */
const holdMs = 100;
const callTimeoutMs = 30_000;
/** Of a fragment: the number of its message, the message's length, and its own offset and length. */
const headBytes = 16;
/** What a payload leaves for the topic and the call's own head. */
const spareBytes = 1_024;
/** Beyond this, the oldest unfinished message of a peer is dropped. A fragment of it was lost, and Raft repeats it. */
const partialMax = 16;

const nothing = new Uint8Array();

interface Link {
  readonly outbox: Uint8Array[];
  /** The answer that is being held back. */
  answer: ((bytes: Uint8Array) => void) | undefined;
  /** Whether that answer has seen the timer ring. */
  isAnswerOld: boolean;
  readonly partial: Map<number, { readonly bytes: Buffer; missing: number }>;
}

/** What a transport needs of its host. */
export interface TransportOwner {
  /** The bytes are valid only during the call. */
  receive(from: string, bytes: Uint8Array): void;
  /** The payload limit of another peer, if it has announced one. */
  maxPayloadBytesOf(peer: string): number | undefined;
}

/** The messages of one replica. Any of them may be lost or reordered. */
export class Transport {
  readonly #hooks: ExtensionHooks;
  readonly #topic: string;
  readonly #owner: TransportOwner;
  readonly #links = new Map<string, Link>();
  readonly #flushSoon: () => void;
  readonly #stopAnswering: () => void;
  #cancelHold: (() => void) | undefined;
  #lastMessage: number;
  #isEnded = false;

  constructor(hooks: ExtensionHooks, topic: string, owner: TransportOwner) {
    this.#hooks = hooks;
    this.#topic = topic;
    this.#owner = owner;
    // A receiver may still have a part of a message from this peer's previous replica, so the numbers must not repeat.
    this.#lastMessage = (hooks.schedule.clockMs() * 1_024) >>> 0;
    this.#flushSoon = hooks.schedule.once(() => this.#flush());
    this.#stopAnswering = hooks.answer(topic, ({ origin, payload }) => {
      this.#take(origin, payload);
      return new Promise((resolve) => this.#hold(this.#linkTo(origin), hooks.schedule.resuming(resolve)));
    });
  }

  /** The bytes must not change afterwards. */
  send(to: string, bytes: Uint8Array): void {
    this.#linkTo(to).outbox.push(bytes);
    this.#flushSoon();
  }

  /** Forgets the peers that run no replica any more. */
  keepOnly(isKnown: (peer: string) => boolean): void {
    for (const [peer, { outbox, answer }] of this.#links)
      if (outbox.length === 0 && answer === undefined && !isKnown(peer)) this.#links.delete(peer);
  }

  end(): void {
    this.#flush();
    this.#isEnded = true;
    this.#stopAnswering();
    this.#cancelHold?.();
    for (const { answer } of this.#links.values()) answer?.(nothing);
    this.#links.clear();
  }

  #linkTo(peer: string): Link {
    let link = this.#links.get(peer);
    if (link === undefined) {
      link = { outbox: [], answer: undefined, isAnswerOld: false, partial: new Map() };
      this.#links.set(peer, link);
    }
    return link;
  }

  #hold(link: Link, answer: (bytes: Uint8Array) => void): void {
    link.answer?.(nothing);
    link.answer = answer;
    link.isAnswerOld = false;
    this.#watchHolds();
  }

  /** A timer for each call would cost more than the call, so one timer looks at all of them. */
  #watchHolds(): void {
    this.#cancelHold ??= this.#hooks.schedule.after(holdMs / 2, () => {
      this.#cancelHold = undefined;
      for (const link of this.#links.values()) {
        if (link.answer === undefined) continue;
        if (link.isAnswerOld) {
          link.answer(nothing);
          link.answer = undefined;
        } else {
          link.isAnswerOld = true;
          this.#watchHolds();
        }
      }
    });
  }

  #flush(): void {
    const hooks = this.#hooks;
    for (const [peer, link] of this.#links) {
      if (link.outbox.length === 0) continue;
      const limit = Math.min(hooks.maxPayloadBytes, this.#owner.maxPayloadBytesOf(peer) ?? hooks.maxPayloadBytes);
      for (const payload of this.#pack(link.outbox.splice(0), limit - spareBytes)) {
        if (link.answer !== undefined) link.answer(payload);
        else
          void hooks
            .ask(peer, this.#topic, payload, callTimeoutMs)
            .then((answer) => answer && this.#take(peer, answer));
        link.answer = undefined;
      }
    }
  }

  #pack(messages: readonly Uint8Array[], maxBytes: number): Uint8Array[] {
    const payloads: Uint8Array[] = [];
    let parts: Uint8Array[] = [];
    let bytes = 0;
    for (const message of messages) {
      this.#lastMessage = (this.#lastMessage + 1) >>> 0;
      for (let offset = 0; offset < message.length;) {
        const length = Math.min(message.length - offset, maxBytes - headBytes);
        if (bytes + headBytes + length > maxBytes) {
          payloads.push(Buffer.concat(parts));
          [parts, bytes] = [[], 0];
        }
        const head = Buffer.allocUnsafe(headBytes);
        head.writeUInt32BE(this.#lastMessage, 0);
        head.writeUInt32BE(message.length, 4);
        head.writeUInt32BE(offset, 8);
        head.writeUInt32BE(length, 12);
        parts.push(head, message.subarray(offset, offset + length));
        bytes += headBytes + length;
        offset += length;
      }
    }
    payloads.push(Buffer.concat(parts));
    return payloads;
  }

  #take(from: string, payload: Buffer): void {
    for (let start = 0; start < payload.length && !this.#isEnded;) {
      const [number, total] = [payload.readUInt32BE(start), payload.readUInt32BE(start + 4)];
      const fragment = payload.subarray(start + headBytes, start + headBytes + payload.readUInt32BE(start + 12));
      if (fragment.length === total) this.#owner.receive(from, fragment);
      else this.#takeFragment(from, number, total, payload.readUInt32BE(start + 8), fragment);
      start += headBytes + fragment.length;
    }
  }

  #takeFragment(from: string, number: number, total: number, offset: number, fragment: Uint8Array): void {
    const { partial } = this.#linkTo(from);
    const message = partial.get(number) ?? { bytes: Buffer.allocUnsafe(total), missing: total };
    partial.set(number, message);
    if (partial.size > partialMax) partial.delete(partial.keys().next().value!);
    message.bytes.set(fragment, offset);
    message.missing -= fragment.length;
    if (message.missing > 0) return;
    partial.delete(number);
    this.#owner.receive(from, message.bytes);
  }
}
