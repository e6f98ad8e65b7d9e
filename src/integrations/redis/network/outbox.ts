/**
 * The messages of clients, from `PUBLISH` until the peer hands them back to its own listeners. They wait in the peer's
 * own queue, `Peer.enqueue`.
 */

import type { Peer, ReceivedMessage } from "../../../index.ts";
import { inBursts } from "../../../peer/api/outbound/sender.ts";
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { reservedPrefix } from "./wrapping.ts";

/** The part of a client that the outbox uses. */
export interface Publisher {
  /** Called when the peer has rejected one of this client's messages. */
  refused(error: Error): void;
}

interface Entry {
  readonly topic: string;
  readonly payload: Buffer;
  readonly burst: Burst;
}

/** Messages that the peer takes together, or one that it refuses. */
interface Burst {
  readonly queued: Promise<unknown>;
  bytes: number;
  state: "waiting" | "taken" | "refused";
}

/** Limit for the bytes that wait for capacity in the peer's queue. One transaction may exceed it. */
const waitingMaxBytes = 67_108_864;
/** The bytes charged for a waiting message in addition to its payload. */
const overheadBytes = 1_024;
/** No client waits for an acknowledgement, and asking for one costs a packet and keeps the message in memory. */
const howToPublish = { inParts: true, ack: false, [inBursts]: true } as const;

/**
 * The topic for an empty message whose acknowledgement confirms all earlier messages, because a peer receives a
 * publisher's messages in order.
 */
const barrierTopic = `${reservedPrefix}barrier`;
/** Longest wait for that acknowledgement. Docker kills a container ten seconds after SIGTERM. */
const barrierLimitMs = 2_000;

/** The outbox of one peer. */
export class Outbox {
  readonly #peer: Peer;
  /** The published messages that the peer has not yet echoed to this server. */
  readonly #echoes = new Queue<Entry>();
  #last: Burst | undefined;
  /** The last burst that another peer is known to have. */
  #confirmed: Burst | undefined;
  #waitingBytes = 0;
  #allEnded: Promise<void> = Promise.resolve();

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Whether messages are waiting for capacity in the peer's queue. Every message does so briefly. */
  get isBehind(): boolean {
    return this.#waitingBytes > 0;
  }

  /** Whether no client may publish until {@link queued} resolves. */
  get isFull(): boolean {
    return this.#waitingBytes > waitingMaxBytes;
  }

  /** Resolves when the peer has taken or refused all that was added so far. */
  queued(): Promise<void> {
    return this.#allEnded;
  }

  /**
   * Waits until another peer has all messages that were added so far.
   *
   * @returns the reason, if that could not be confirmed
   */
  async confirm(): Promise<string | undefined> {
    const last = this.#last;
    if (last === this.#confirmed) return undefined;
    await this.queued();
    try {
      await this.#peer.publish(barrierTopic, "", { signal: AbortSignal.timeout(barrierLimitMs) });
      this.#confirmed = last;
      return undefined;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const others = this.#peer.peers({ where: { isSelf: false } });
      // No warning is needed if the peer is closed, because it has flushed its messages, or if all others have left.
      if (code === "closed" || (others.length > 0 && others.every(({ status }) => status === "left"))) return undefined;
      return code === "aborted" ? `no other peer has confirmed them within ${barrierLimitMs} ms` : message;
    }
  }

  add(publisher: Publisher, topic: string, payload: Buffer): void {
    const queued = this.#peer.enqueue(topic, payload, howToPublish);
    const burst = queued === this.#last?.queued ? this.#last : this.#begin(queued, publisher);
    this.#echoes.push({ topic, payload, burst });
    if (burst.state !== "waiting") return;
    burst.bytes += payload.length + overheadBytes;
    this.#waitingBytes += payload.length + overheadBytes;
  }

  /**
   * Whether a message from this peer was published by a Redis client rather than by the application. Clients' messages
   * come back in order. If the application has published identical bytes, confusing the two is harmless.
   */
  takeEcho({ topic, payload }: ReceivedMessage): boolean {
    while (this.#echoes.first?.burst.state === "refused") this.#echoes.shift();
    const entry = this.#echoes.first;
    if (entry?.topic !== topic || !entry.payload.equals(payload)) return false;
    this.#echoes.shift();
    return true;
  }

  #begin(queued: Promise<unknown>, publisher: Publisher): Burst {
    const burst: Burst = { queued, bytes: 0, state: "waiting" };
    const end = (state: Burst["state"]): void => {
      burst.state = state;
      this.#waitingBytes -= burst.bytes;
    };
    const ended = queued.then(
      () => end("taken"),
      (error: Error) => {
        end("refused");
        while (this.#echoes.first?.burst.state === "refused") this.#echoes.shift();
        publisher.refused(error);
      },
    );
    this.#last = burst;
    this.#allEnded = this.#waitingBytes > 0 ? this.#allEnded.then(() => ended) : ended;
    return burst;
  }
}
