/**
 * Deadlines for a step of a handshake, which {@link LocalLoad} extends while this process stalls or is overloaded.
 *
 * An overloaded process can't tell whether the other side is silent, has sent bytes that are still unread, or is
 * competing for the same CPU cores. If it closed the connection, the other side would dial again, and add to the load.
 */
import type { LocalLoad } from "../../../protocol/core/timing/local-load.ts";

/** Overload extends a timeout up to this. It outlasts a burst of load, and still frees the socket of a dead remote. */
export const handshakeMaxMs = 30_000;

/**
 * Deadlines of items that all have the same timeout, so the oldest always expires first.
 *
 * Specification: docs/internals/protocol/timing.md, "Local load".
 */
export class HandshakeDeadlines<Item> {
  readonly #timeoutMs: number;
  readonly #maxMs: number;
  readonly #load: LocalLoad;
  /** When each item's timeout started, oldest first. */
  readonly #startedAt = new Map<Item, number>();

  /** @param maxMs - the longest timeout under overload. Stalls of this process count toward neither timeout */
  constructor(timeoutMs: number, load: LocalLoad, maxMs: number = handshakeMaxMs) {
    this.#timeoutMs = timeoutMs;
    this.#maxMs = Math.max(timeoutMs, maxMs);
    this.#load = load;
  }

  get size(): number {
    return this.#startedAt.size;
  }

  /** The item that has waited longest. */
  get first(): Item | undefined {
    return this.#startedAt.keys().next().value;
  }

  /** When to call {@link takeDue}; `Infinity` if nothing waits. */
  get next(): number {
    for (const since of this.#startedAt.values()) {
      return Math.min(this.#load.deadline(since, this.#timeoutMs), this.#load.after(since, this.#maxMs));
    }
    return Number.POSITIVE_INFINITY;
  }

  start(item: Item, now: number): void {
    this.#startedAt.delete(item);
    this.#startedAt.set(item, now);
  }

  /** Cancels an item's deadline, if it has one. */
  stop(item: Item): void {
    this.#startedAt.delete(item);
  }

  /** Removes and returns the items that have timed out. */
  takeDue(now: number): Item[] {
    const due: Item[] = [];
    for (const item of this.#startedAt.keys()) {
      if (this.next > now) break;
      this.#startedAt.delete(item);
      due.push(item);
    }
    return due;
  }
}
