/** The latest events of a queue. Listeners continue after the last ID that they have seen, with any leader. */

import type { JobListState } from "../types.ts";
import { type EventRecord, recordBytes } from "./records.ts";
import { SortedList } from "./sorted-list.ts";

/**
 * The size limit of the event log. It must be large, because each job causes three or four events, and a burst of adds
 * produces them much faster than a listener in a busy process reads them.
 */
const logMaxBytes = 16_777_216;

/**
 * An event's ID is the queue's time multiplied by this, or the next free number. So a new leader's IDs are higher than
 * the old one's.
 */
export const idsPerMs = 1_000;

/** The head of an {@link EventRecord}. */
export interface EventHead {
  /** A state that a job has entered, or something else that has happened. */
  readonly type:
    | Exclude<JobListState, "doubtful">
    | "added"
    | "progress"
    | "removed"
    | "stalled"
    | "duplicated"
    | "deduplicated"
    | "paused"
    | "resumed"
    | "drained"
    | "custom";
  readonly id?: string;
  readonly key?: string | undefined;
  /** The state that the job has left. */
  readonly from?: JobListState | undefined;
  /** For `added`: the job's label. */
  readonly label?: string | undefined;
  /** For `delayed`: when the job is due, in milliseconds since 1970. */
  readonly dueAt?: number;
  /** For `failed`: the number of attempts, if a claimed job has used all of its attempts. */
  readonly attempts?: number | undefined;
  /** For `completed`: why the job's result could not be stored. */
  readonly lostResult?: string | undefined;
  /**
   * The job's `dedupeKey`, or for `deduplicated` the key that has caused the event. Files of release 0.8 have it only
   * for `deduplicated`.
   */
  readonly dedupeKey?: string;
  /** For `deduplicated`: the names of the job that stays and of the one that is dropped. */
  readonly kept?: string;
  readonly dropped?: string;
  /** For `removed`: the job's priority. */
  readonly priority?: number;
}

/** The latest events at one replica, in order of their IDs. The oldest are dropped to stay within a size. */
export class EventLog {
  readonly #events = new SortedList<EventRecord>((one, other) => one.id - other.id);
  #bytes = 0;
  #lastId = 0;

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#events.size;
  }

  /** 0 before the first event. */
  get lastId(): number {
    return this.#lastId;
  }

  hasAfter(id: number): boolean {
    return this.#events.size > 0 && this.#lastId > id;
  }

  /** The events that follow an ID. The log must not change during the iteration. */
  after(id: number): Iterable<EventRecord> {
    return this.#events.from((event) => event.id > id);
  }

  get(id: number): EventRecord | undefined {
    const event = this.#events.find((one) => one.id >= id);
    return event?.id === id ? event : undefined;
  }

  /** @returns false if the log has the event already, or has only later ones */
  apply(event: EventRecord): boolean {
    const { id } = event;
    if (id > this.#lastId) this.#lastId = id;
    else if (id <= (this.#events.first?.id ?? id) || this.get(id) !== undefined) return false;
    this.#events.add(event);
    this.#bytes += recordBytes(event);
    this.shrink(logMaxBytes);
    return true;
  }

  /** Drops the oldest events until the rest has this size. The latest one stays, so that a listener notices the gap. */
  shrink(maxBytes: number): void {
    while (this.#bytes > maxBytes && this.#events.size > 1) this.#dropFirst();
  }

  /** Drops all but the latest `kept` events. @returns how many were dropped */
  trim(kept: number): number {
    const dropped = Math.max(0, this.#events.size - Math.max(0, kept));
    for (let count = 0; count < dropped; count++) this.#dropFirst();
    return dropped;
  }

  #dropFirst(): void {
    const event = this.#events.first!;
    this.#events.delete(event);
    this.#bytes -= recordBytes(event);
  }
}
