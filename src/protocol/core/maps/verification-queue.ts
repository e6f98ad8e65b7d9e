/**
 * Entries that wait for signature verification, which takes far longer than receiving them. So that a small map does
 * not wait for a large one, maps take turns, and those that the application waits for go first.
 */

import { Queue } from "../collections/queue.ts";
import type { Neighbor } from "../model/identity.ts";
import type { Entry } from "../model/message.ts";
import type { Writable } from "../writable.ts";
import { bytesOf } from "./entry.ts";

/** An entry from a neighbor. */
export interface Arrival {
  readonly entry: Entry;
  readonly from: Neighbor;
  /** Whether other neighbors may lack the entry. */
  readonly isNews: boolean;
  /** Whether the entry arrived before the end of the initial sync. */
  readonly isEarly: boolean;
}

interface MapQueue {
  readonly name: string;
  readonly arrivals: Queue<Arrival>;
  early: number;
}

/** Limit for queued changes. Further ones are dropped, and anti-entropy fetches them later. */
const newsMaxBytes = 67_108_864;
/** Limit for the queue during the initial sync. A copy of maps within their limits is smaller. */
const allMaxBytes = 2 ** 32;

/**
 * Queues unverified entries, in arrival order per map.
 *
 * Specification: docs/internals/protocol/maps.md, "Initial sync".
 */
export class VerificationQueue {
  readonly #writable: Writable<VerificationQueue> = this;
  readonly size: number = 0;
  /** Number of queued entries that are {@link Arrival.isEarly}. */
  readonly early: number = 0;
  readonly #queues = new Map<string, MapQueue>();
  readonly #wanted = new Set<MapQueue>();
  #turns = this.#queues.values();
  #bytes = 0;

  add(arrival: Arrival): void {
    if (this.#bytes > (arrival.isEarly ? allMaxBytes : newsMaxBytes)) return;
    const name = `${arrival.entry.kind} ${arrival.entry.map}`;
    const queue = this.#queues.getOrInsertComputed(name, () => ({ name, arrivals: new Queue(), early: 0 }));
    queue.arrivals.push(arrival);
    this.#tally(queue, arrival, 1);
  }

  /** Whether a map has unverified entries from the initial sync. If so, they get priority from now on. */
  prioritize(kind: Entry["kind"], map: string): boolean {
    const queue = this.#queues.get(`${kind} ${map}`);
    if (queue === undefined || queue.early === 0) return false;
    this.#wanted.add(queue);
    return true;
  }

  /** Takes the next entry. There must be one. */
  take(): Arrival {
    const queue = this.#nextQueue();
    const arrival = queue.arrivals.shift()!;
    this.#tally(queue, arrival, -1);
    if (this.#wanted.delete(queue) && queue.early > 0) this.#wanted.add(queue);
    if (queue.arrivals.size === 0) this.#queues.delete(queue.name);
    return arrival;
  }

  /** The queued entries. Those that are taken during the iteration may be left out. */
  *all(): Iterable<Entry> {
    for (const { arrivals } of [...this.#queues.values()]) for (const { entry } of arrivals.toArray()) yield entry;
  }

  #nextQueue(): MapQueue {
    const queue = this.#wanted.values().next().value ?? this.#turns.next().value;
    if (queue !== undefined) return queue;
    this.#turns = this.#queues.values();
    return this.#turns.next().value!;
  }

  #tally(queue: MapQueue, { entry, isEarly }: Arrival, sign: 1 | -1): void {
    this.#writable.size += sign;
    this.#bytes += sign * bytesOf(entry);
    if (!isEarly) return;
    queue.early += sign;
    this.#writable.early += sign;
  }
}
