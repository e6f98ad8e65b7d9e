/** Collects a replica's effects, and holds each message back until the changes before it are durable (§3.8). */
import { Queue } from "../../protocol/core/collections/queue.ts";
import type { Effect } from "./host.ts";
import type { Message } from "./messages.ts";
import type { ReplicaId } from "./types.ts";

/** The effects that the host has not taken yet, and the messages that wait for a sync. */
export class Outbox {
  /** Messages of this replica to itself. Its own vote and its own log count like any other: once they are durable. */
  readonly loopback = new Queue<Message>();
  readonly #self: ReplicaId;
  #effects: Effect[] = [];
  /** The numbers of three syncs: `#synced` ≤ `#requested` ≤ `#needed` ≤ `#requested` + 1. */
  #synced = 0;
  #requested = 0;
  #needed = 0;
  /** In the order of their syncs. */
  readonly #held = new Queue<{ readonly sync: number; readonly message: Message }>();

  constructor(self: ReplicaId) {
    this.#self = self;
  }

  emit(effect: Effect): void {
    this.#effects.push(effect);
  }

  /**
   * Makes later messages wait for a sync that has not begun yet. All calls before the next `take` share it.
   *
   * @returns its number
   */
  requireSync(): number {
    this.#needed = this.#requested + 1;
    return this.#needed;
  }

  hasSynced(number: number): boolean {
    return this.#synced >= number;
  }

  /**
   * Sends a vote or the answer to a leader, after a sync of its own. It needs that even if nothing has changed, because
   * a sync also checks the directory.
   *
   * Say that replica 2 stalls, and another process takes over its directory and votes for replica 3, which then commits
   * a write. If the stalled process woke up and acknowledged an empty AppendEntries of the old leader 1, then 1 would
   * count a majority, and serve a stale read.
   */
  sendPromise(message: Message): void {
    this.requireSync();
    this.send(message);
  }

  /** Sends once all syncs that were required so far have ended. */
  send(message: Message): void {
    if (this.hasSynced(this.#needed)) this.sendNow(message);
    else this.#held.push({ sync: this.#needed, message });
  }

  /** Sends a message that says nothing about this replica's disk. */
  sendNow(message: Message): void {
    if (message.to === this.#self) this.loopback.push(message);
    else this.emit({ type: "send", message });
  }

  synced(number: number): void {
    if (!(number <= this.#requested)) throw new RangeError(`sync ${number} was never requested`);
    this.#synced = Math.max(this.#synced, number);
    while (this.#held.first !== undefined && this.#held.first.sync <= number) this.sendNow(this.#held.shift()!.message);
  }

  /** The sync comes last, so that a host that blocks for it has sent its messages. */
  take(): Effect[] {
    if (this.#requested < this.#needed) this.emit({ type: "sync", number: ++this.#requested });
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
