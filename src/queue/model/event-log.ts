/** The latest events of a queue. Listeners continue after the last ID that they have seen, with any leader. */

import type { JobListState } from "../types.js";
import { type EventRecord, recordBytes } from "./records.js";
import { SortedList } from "./sorted-list.js";

/** A job has three or four events, and a burst of adds is much faster than a listener in a busy process. */
const logMaxBytes = 16_777_216;

/** An ID is the queue's time multiplied by this, or more if that is taken. So a new leader's IDs are higher. */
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
  /** The job's state before. */
  readonly from?: JobListState | undefined;
  /** Of `added`. */
  readonly label?: string | undefined;
  /** Of `delayed`, in milliseconds since 1970. */
  readonly dueAt?: number;
  /** Of `failed`, if a claimed job has used all of them. */
  readonly attempts?: number | undefined;
  /** Of `deduplicated`: the key, and the names of the job that stays and of the one that does not. */
  readonly dedupeKey?: string;
  readonly kept?: string;
  readonly dropped?: string;
  /** Of `removed`. */
  readonly priority?: number;
}

/** The events at one replica. */
export class EventLog {
  readonly #events = new SortedList<EventRecord>((one, other) => one.id - other.id);
  #bytes = 0;
  #lastId = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** 0 before the first event. */
  get lastId(): number {
    return this.#lastId;
  }

  hasAfter(id: number): boolean {
    return this.#events.size > 0 && this.#lastId > id;
  }

  /** The log must not change during the iteration. */
  after(id: number): Iterable<EventRecord> {
    return this.#events.from((event) => event.id > id);
  }

  get(id: number): EventRecord | undefined {
    const event = this.#events.find((one) => one.id >= id);
    return event?.id === id ? event : undefined;
  }

  /** @returns false if it has the event, or if that is older than all that it has */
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

  /** Keeps this many events. @returns how many it has dropped */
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
