/**
 * The `add` calls of one process that have been sent, and whose callers have yet to get an ID.
 *
 * A worker can finish a job before the reply to its `add` arrives, which waits for the copies. A program that looks up
 * an event's ID among those that `add` has returned would then miss the event, so listeners wait for these calls.
 */

import { BusyMap } from "../../../protocol/core/collections/busy-map.ts";
import type { EventHead } from "../model/events.ts";
import { MultiMap } from "../model/multi-map.ts";
import { type JobRecord, keyOf } from "../model/records.ts";

/** One call. */
export interface OpenAdd {
  /** Undefined until the job is sent. */
  job: JobRecord | undefined;
  /** When it was sent, by `schedule.now`. */
  sentAt: number;
  isOver: boolean;
  /** The functions to call when the `add` ends. Undefined unless an event is waiting for this call. */
  onEnd: (() => void)[] | undefined;
}

/** Finds the open calls that may resolve with the ID of an event's job. */
export class OpenAdds {
  readonly #self: string;
  readonly #now: () => number;
  readonly #bySeq = new BusyMap<number, OpenAdd>();
  readonly #byKey = new MultiMap<OpenAdd>();
  readonly #byDedupeKey = new MultiMap<OpenAdd>();

  /** @param self - this process's name as a producer */
  constructor(self: string, now: () => number) {
    this.#self = self;
    this.#now = now;
  }

  /** Follows a call until the promise that its caller gets has settled, which interceptors may delay. */
  track(call: (onSent: (job: JobRecord) => void) => Promise<string>): Promise<string> {
    const add: OpenAdd = { job: undefined, sentAt: 0, isOver: false, onEnd: undefined };
    return call((job) => this.#sent(add, job)).then(
      (id) => {
        this.#end(add);
        return id;
      },
      (error: unknown) => {
        this.#end(add);
        throw error;
      },
    );
  }

  /** The call that has added an event's job, and those that may turn out to be its duplicates. */
  of({ id, key, dedupeKey }: EventHead): OpenAdd[] {
    if (id === undefined || this.#bySeq.size + this.#byKey.size + this.#byDedupeKey.size === 0) return [];
    const { producer, seq } = keyOf(id);
    const own = producer === this.#self ? this.#bySeq.get(seq) : undefined;
    return [...(own ? [own] : []), ...this.#byKey.all(key ?? ""), ...this.#byDedupeKey.all(dedupeKey ?? "")];
  }

  /** Resolves when all of these calls have ended. */
  async ended(adds: Iterable<OpenAdd>): Promise<void> {
    for (const add of adds)
      if (!add.isOver)
        await new Promise<void>((resolve) => {
          add.onEnd ??= [];
          add.onEnd.push(resolve);
        });
  }

  /** An interceptor may repeat a call, and the last job is then the one whose ID the caller gets. */
  #sent(add: OpenAdd, job: JobRecord): void {
    if (add.isOver) return;
    this.#forget(add);
    add.job = job;
    add.sentAt = this.#now();
    this.#bySeq.set(job.seq, add);
    if (job.key) this.#byKey.add(job.key, add);
    if (job.dedupeKey) this.#byDedupeKey.add(job.dedupeKey, add);
  }

  #end(add: OpenAdd): void {
    add.isOver = true;
    this.#forget(add);
    for (const callback of add.onEnd ?? []) callback();
  }

  #forget(add: OpenAdd): void {
    const { job } = add;
    if (job === undefined) return;
    // The number of a refused job is used again, so the entry may belong to a later call by now.
    if (this.#bySeq.get(job.seq) === add) this.#bySeq.delete(job.seq);
    if (job.key) this.#byKey.delete(job.key, add);
    if (job.dedupeKey) this.#byDedupeKey.delete(job.dedupeKey, add);
  }
}
