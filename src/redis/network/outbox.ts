/**
 * The messages of clients, from `PUBLISH` until the peer hands them back to its own listeners. They wait in the peer's
 * own queue, `Peer.enqueue`. Only the rest of a command that would overfill that queue waits here.
 */
import { Queue } from "../../core/queue.js";
import type { Peer, ReceivedMessage } from "../../index.js";
import { reservedPrefix } from "./wrapping.js";

/** A client, as far as publishing goes. */
export interface Publisher {
  /** The peer has not taken one of its messages. */
  refused(error: Error): void;
}

interface Entry {
  readonly publisher: Publisher;
  readonly topic: string;
  readonly payload: Buffer;
  isRefused: boolean;
}

/** Limit for what waits for room in the peer's queue. The peer refuses at 256 MiB, which one transaction can exceed. */
const waitingMaxBytes = 67_108_864;
/** What a waiting message counts beside its payload. */
const overheadBytes = 1_024;
/** No client waits for an acknowledgement, and asking for one costs a packet and keeps the message in memory. */
const howToPublish = { inParts: true, ack: false } as const;

/** An empty message whose acknowledgement stands for all earlier ones: a peer gets a publisher's messages in order. */
const barrierTopic = `${reservedPrefix}barrier`;
/** Longest wait for that acknowledgement. Docker kills a container ten seconds after SIGTERM. */
const barrierLimitMs = 2_000;

/** The outbox of one peer. */
export class Outbox {
  readonly #peer: Peer;
  readonly #unoffered = new Queue<Entry>();
  /** Those that the peer was offered, and has not handed back. */
  readonly #echoes = new Queue<Entry>();
  /** All that was ever added, offered to the peer, and taken or refused by it. */
  #addedBytes = 0;
  #offeredBytes = 0;
  #takenBytes = 0;
  #confirmedBytes = 0;
  readonly #waiters = new Queue<{ readonly addedBytes: number; resolve(): void }>();

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** Whether messages wait for room in the peer's queue. For a moment, every message does. */
  get isBehind(): boolean {
    return this.#addedBytes > this.#takenBytes;
  }

  /** Whether no client may publish until {@link queued} resolves. */
  get isFull(): boolean {
    return this.#addedBytes - this.#takenBytes > waitingMaxBytes;
  }

  /** Resolves when the peer has taken or refused all that was added so far. */
  queued(): Promise<void> {
    if (!this.isBehind) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push({ addedBytes: this.#addedBytes, resolve }));
  }

  /** Waits until another peer has all that was added so far. @returns the reason if that is not sure */
  async confirm(): Promise<string | undefined> {
    const addedBytes = this.#addedBytes;
    if (addedBytes === this.#confirmedBytes) return undefined;
    await this.queued();
    try {
      await this.#peer.publish(barrierTopic, "", { signal: AbortSignal.timeout(barrierLimitMs) });
      this.#confirmedBytes = addedBytes;
      return undefined;
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const others = this.#peer.peers({ where: { isSelf: false } });
      // A closed peer has done its own flush. And peers that have left miss nothing.
      if (code === "closed" || (others.length > 0 && others.every(({ status }) => status === "left"))) return undefined;
      return code === "aborted" ? `no other peer has confirmed them within ${barrierLimitMs} ms` : message;
    }
  }

  add(publisher: Publisher, topic: string, payload: Buffer): void {
    this.#unoffered.push({ publisher, topic, payload, isRefused: false });
    this.#addedBytes += payload.length + overheadBytes;
    this.#offer();
  }

  /**
   * Whether a message of this peer is one of its clients', and not one of its own program. Those come back in order.
   * If the program has published the very same bytes, it does not matter which is which.
   */
  takeEcho({ topic, payload }: ReceivedMessage): boolean {
    const entry = this.#echoes.first;
    if (entry?.topic !== topic || !entry.payload.equals(payload)) return false;
    do this.#echoes.shift();
    while (this.#echoes.first?.isRefused);
    return true;
  }

  #offer(): void {
    while (this.#unoffered.size > 0 && this.#offeredBytes - this.#takenBytes <= waitingMaxBytes) {
      const entry = this.#unoffered.shift()!;
      this.#echoes.push(entry);
      this.#offeredBytes += entry.payload.length + overheadBytes;
      this.#peer.enqueue(entry.topic, entry.payload, howToPublish).then(
        () => this.#taken(entry),
        (error: Error) => {
          entry.isRefused = true;
          while (this.#echoes.first?.isRefused) this.#echoes.shift();
          entry.publisher.refused(error);
          this.#taken(entry);
        },
      );
    }
  }

  #taken({ payload }: Entry): void {
    this.#takenBytes += payload.length + overheadBytes;
    this.#offer();
    while (this.#waiters.first !== undefined && this.#waiters.first.addedBytes <= this.#takenBytes) {
      this.#waiters.shift()!.resolve();
    }
  }
}
