/**
 * The kernel's receive buffers of processes whose event loop stalls.
 *
 * A stalled process does not read, so each of its connections takes only one buffer of data. The rest waits at the
 * sender, and arrives too late for the next turn of the event loop. Acks for one window of the sender are then spread
 * over several turns, which looks much like a slow link.
 */
import type { Endpoint, LinkEnd, SimEvent } from "./link-ends.ts";

/**
 * The first and the largest size of a receive buffer, which are the defaults of `tcp_rmem` on Linux. The kernel is slow
 * to grow the buffer of a reader that stalls, so a buffer doubles only once it has been full in several turns.
 */
export const receiveBuffer = { firstBytes: 131_072, maxBytes: 6_291_456, turnsBeforeGrowth: 4 } as const;

/** The buffer of one connection, in one direction. */
interface ReceiveBuffer<Message> {
  capacityBytes: number;
  usedBytes: number;
  fullTurns: number;
  /** Data that did not fit into the buffer, in order. */
  readonly waiting: SimEvent<Message>[];
}

/** All receive buffers of a network. Only processes that are reported to {@link turned} have any. */
export class ReceiveBuffers<Message> {
  readonly #launch: (sender: LinkEnd<Message>, event: SimEvent<Message>) => void;
  /** For each stalled process, the senders that have data in its receive buffers. */
  readonly #stalled = new Map<Endpoint<Message> | undefined, Set<LinkEnd<Message>>>();
  readonly #buffers = new WeakMap<LinkEnd<Message>, ReceiveBuffer<Message>>();
  #waitingCount = 0;

  /** @param launch - sends an event for which the receiver has capacity */
  constructor(launch: (sender: LinkEnd<Message>, event: SimEvent<Message>) => void) {
    this.#launch = launch;
  }

  /** Whether any data waits at its sender. */
  get hasWaiting(): boolean {
    return this.#waitingCount > 0;
  }

  /** Sends an event. If the receiver's buffer is full, the event waits until the receiver reads its sockets. */
  send(sender: LinkEnd<Message>, event: SimEvent<Message>): void {
    const senders = this.#stalled.get(sender.there);
    if (senders === undefined) {
      this.#launch(sender, event);
      return;
    }
    const buffer = this.#buffers.get(sender) ?? {
      capacityBytes: receiveBuffer.firstBytes,
      usedBytes: 0,
      fullTurns: 0,
      waiting: [],
    };
    this.#buffers.set(sender, buffer);
    senders.add(sender);
    buffer.waiting.push(event);
    this.#waitingCount++;
    this.#fill(sender, buffer, buffer.capacityBytes);
  }

  /**
   * Reports that a process has read its sockets, or has ended.
   * @param isStalled - whether it stalls from now on
   */
  turned(receiver: Endpoint<Message>, isStalled: boolean): void {
    const senders = this.#stalled.get(receiver) ?? new Set();
    if (isStalled) this.#stalled.set(receiver, senders);
    else this.#stalled.delete(receiver);
    for (const sender of senders) {
      const buffer = this.#buffers.get(sender)!;
      if (buffer.waiting.length > 0 && ++buffer.fullTurns >= receiveBuffer.turnsBeforeGrowth)
        buffer.capacityBytes = Math.min(receiveBuffer.maxBytes, 2 * buffer.capacityBytes);
      buffer.usedBytes = 0;
      this.#fill(sender, buffer, isStalled ? buffer.capacityBytes : Number.POSITIVE_INFINITY);
      if (!isStalled) buffer.usedBytes = 0;
      if (buffer.usedBytes === 0) senders.delete(sender);
    }
  }

  /** Removes the waiting data of one sender, and returns it in order. */
  takeBack(sender: LinkEnd<Message>): SimEvent<Message>[] {
    const events = this.#buffers.get(sender)?.waiting.splice(0) ?? [];
    this.#waitingCount -= events.length;
    return events;
  }

  #fill(sender: LinkEnd<Message>, buffer: ReceiveBuffer<Message>, limitBytes: number): void {
    while (buffer.waiting.length > 0 && buffer.usedBytes < limitBytes) {
      const event = buffer.waiting.shift()!;
      this.#waitingCount--;
      buffer.usedBytes += event.bytes;
      this.#launch(sender, event);
    }
  }
}
