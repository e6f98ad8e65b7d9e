/** How adapters send and receive: messages of up to 64 MiB. */

import type { Delivery, EnqueueOptions, Listening, MessageListenOptions, Peer, ReceivedMessage } from "../../index.ts";
import { redactPayload } from "../../peer/api/messages/redaction.ts";
import { type ClaimOptions, dropsLateMessages } from "../../peer/api/subscribe/claim-options.ts";

/** Larger messages are sent in parts. */
const partBytesMax = 900_000;
/**
 * Precedes an undivided message whose first byte is at most 3, because the format reserves those values for the
 * flags of a part. This head means "the first and last part, number 0".
 */
const escapeHead = Uint8Array.of(3, 0);
/** The longest time that `publish` waits for an acknowledgement. */
const confirmMs = 100;
/** Nobody publishes or answers on this topic. */
const barrierTopic = "$adapters/barrier";
/** Longest wait of `roundTrip`. A frozen peer must not hold up a shutdown. */
const roundTripMaxMs = 1_000;
const howToListen = { match: "exact", awaitOnDrain: false, [dropsLateMessages]: true } as const;

/** Sends and receives for one adapter. The peer stays open when it closes. */
export class Messenger {
  readonly #peer: Peer;
  readonly #unconfirmed = new Set<Promise<unknown>>();
  readonly #listeners = new Set<Listening>();
  /** A listener that has ended. It is kept because its `drain` is a way to wait for the peer's handler queue. */
  #barrier: Listening | undefined;
  #stop = new AbortController();
  #lastError: unknown;
  /**
   * Resolves when no message has been acknowledged for `confirmMs`. Until the next message settles, `publish` then does
   * not wait at all.
   */
  #stall: Promise<void> | undefined;

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Aborts at the next {@link close}. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  /**
   * Like `Peer.enqueue`: resolves when the message is queued, so a frozen peer delays nobody. A later failure causes a
   * warning.
   *
   * @throws as a rejection: RangeError above 64 MiB; the errors of `Peer.enqueue`
   */
  async send(topic: string, content: string | Uint8Array, options?: EnqueueOptions): ReturnType<Peer["enqueue"]> {
    const inParts = Buffer.byteLength(content) > partBytesMax;
    const first = typeof content === "string" ? content.charCodeAt(0) : content[0]!;
    const needsHead = !inParts && first <= escapeHead[0]!;
    const payload = needsHead ? Buffer.concat([escapeHead, Buffer.from(content)]) : content;
    const queuing = this.#peer.enqueue(topic, payload, { inParts, ...options });
    const settle = () => {
      this.#unconfirmed.delete(settled);
      this.#stall = undefined;
    };
    const settled: Promise<void> = queuing.then(({ sent }) => sent.catch(this.warn)).then(settle, settle);
    this.#unconfirmed.add(settled);
    return queuing.catch((error) => {
      throw error.code === "too-large" ? Object.assign(new RangeError(error.message), { code: error.code }) : error;
    });
  }

  /**
   * Like {@link send}, but normally resolves only when another peer has the message, as a call to Redis would. While
   * the other peers are frozen, it resolves without an acknowledgement, and the message stays queued.
   */
  async publish(topic: string, content: string | Uint8Array, options?: EnqueueOptions): Promise<void> {
    const { sent } = await this.send(topic, content, options);
    this.#stall ??= new Promise((resolve) => setTimeout(resolve, confirmMs));
    await Promise.race([sent, this.#stall]);
  }

  /** Reports a message that was not sent. Messages that fail together cause one warning. */
  readonly warn = (error: unknown): void => {
    const { code, message } = error as NodeJS.ErrnoException;
    // A peer that is gone no longer needs the message, and an application that closes this peer expects the failure.
    if (code === "gone" || code === "closed" || error === this.#lastError) return;
    this.#lastError = error;
    warn(`a message may not have reached other peers: ${message}`);
  };

  /**
   * Like `Peer.listen`, until {@link close}. `read` parses each message, and returns a function that delivers it. If
   * `read` throws, the message is ignored with a warning, while an error of the returned function counts as an error of
   * the application. A drain waits for that function's promise only if the adapter takes a hold: see `drain.ts`.
   *
   * @param topic - matches exactly by default, because a client may have chosen the name
   */
  listen(
    topic: string,
    read: (content: Buffer, message: ReceivedMessage, delivery: Delivery) => (() => unknown) | undefined,
    options?: Omit<MessageListenOptions, "signal"> & ClaimOptions,
  ): () => void {
    const handle = (message: ReceivedMessage, delivery: Delivery) => {
      let call: (() => unknown) | undefined;
      try {
        const content = contentOf(message);
        call = content && read(content, message, delivery);
      } catch (error) {
        const reason = redactPayload(String(error), message.payload);
        warn(`message ${message.id} on "${message.topic}" can't be read: ${reason}`);
      }
      return call?.();
    };
    const listener = this.#peer.listen(topic, handle, { ...howToListen, ...options });
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      listener();
    };
  }

  /** Resolves when all that the peer has received so far has been handed to its handlers. Listeners stay. */
  async delivered(): Promise<void> {
    // `listen` throws if the peer is closed.
    if (this.#peer.peers().length > 0) this.#barrier ??= this.#peer.listen(barrierTopic, () => {});
    if (this.#barrier !== undefined) await this.#barrier.drain();
  }

  /**
   * Like {@link delivered}, but also waits for messages in flight. It asks all peers on a topic without a responder,
   * and each peer's refusal arrives after that peer's earlier messages.
   */
  async roundTrip(): Promise<void> {
    await Promise.allSettled([this.#peer.ask(barrierTopic, "", { timeoutMs: roundTripMaxMs })]);
    await this.delivered();
  }

  /** Resolves when each message that is queued now is confirmed or has failed. */
  async flush(): Promise<void> {
    await Promise.all(this.#unconfirmed);
  }

  /**
   * Ends all listeners after the messages that the peer has received, and then flushes. The messenger can be used again
   * afterwards. Only `Peer.drain` waits for the promises of handlers, because a handler may await this call.
   */
  async close(): Promise<void> {
    this.#stop.abort();
    this.#stop = new AbortController();
    // Listeners stay in the set until they have drained, so that a second `close` waits for them too.
    const drained = Array.from(this.#listeners, (listener) =>
      listener.drain().then(() => this.#listeners.delete(listener)),
    );
    await Promise.all(drained);
    await this.flush();
  }
}

/** The content without its {@link escapeHead}. Undefined for a message that no adapter has sent. */
function contentOf({ payload, partCount }: ReceivedMessage): Buffer | undefined {
  const first = payload[0];
  if (partCount > 1 || first === undefined || first > escapeHead[0]!) return payload as Buffer;
  return first === escapeHead[0] && payload[1] === escapeHead[1] ? (payload.subarray(2) as Buffer) : undefined;
}

/** Escapes control characters, because topics come from other peers and must not control a terminal. */
function warn(text: string): void {
  const escaped = (character: string): string => `\\x${character.codePointAt(0)!.toString(16).padStart(2, "0")}`;
  process.emitWarning(text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escaped), "HearsayWarning");
}
