/** The changes of a shared map, for one reader. */
import { Queue } from "../../../protocol/core/collections/queue.ts";
import { ReaderGate } from "../scheduling/reader-gate.ts";
import type { Schedule } from "../scheduling/schedule.ts";

/** A change of one key. */
export interface Change<Value> {
  /** Name of the map. */
  readonly map: string;
  /** The key that has changed. */
  readonly key: string;
  /** The new value; undefined if the key was deleted or is gone. */
  readonly value: Value | undefined;
  /** The value before; undefined if there was none. */
  readonly before: Value | undefined;
}

type Next<Value> = IteratorResult<Change<Value>, undefined>;

/** Changes as an async iterator. A slow reader gets only the latest change of each key, which bounds the backlog. */
export class Changes<Value> implements AsyncIterableIterator<Change<Value>, undefined, void> {
  readonly #pending = new Map<object, Change<Value>>();
  /**
   * All reads share one iterator. A new iterator for each read would rescan the `Map`'s deleted slots, which takes
   * quadratic time.
   */
  readonly #cursor = this.#pending.entries();
  readonly #end: () => void;
  readonly #schedule: Schedule;
  readonly #gate: ReaderGate;
  /**
   * Changes that the handler queue has not reached. Merging them into `#pending` early would let them overtake
   * messages.
   */
  readonly #gated = new Queue<{ readonly entry: object; readonly change: Change<Value> }>();
  /** Calls of `next` that wait. */
  readonly #waiting: (() => void)[] = [];
  #isEnded = false;

  constructor(end: () => void, schedule: Schedule) {
    this.#end = end;
    this.#schedule = schedule;
    this.#gate = new ReaderGate(schedule, {
      open: (count) => this.#open(count),
      canWake: () => this.#waiting.length > 0 && this.#pending.size > 0,
      wake: () => this.#wake(),
    });
  }

  /** Queues a change. Changes are merged by `entry`, because several peers can have the same presence key. */
  add(entry: object, change: Change<Value>, sender: string, bytes: number): void {
    this.#gated.push({ entry, change });
    this.#gate.add(sender, bytes);
  }

  /** Ends the iterator after the waiting changes. */
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  async next(): Promise<Next<Value>> {
    if (this.#schedule.slices.isOver() && this.#pending.size > 0) await this.#wait();
    while (this.#pending.size === 0 && (!this.#isEnded || this.#gated.size > 0)) await this.#wait();
    if (this.#pending.size === 0) return this.#done();
    const [entry, value] = this.#cursor.next().value!;
    this.#pending.delete(entry);
    this.#gate.markRead();
    return { done: false, value };
  }

  #done(): Promise<Next<Value>> {
    return this.#schedule.pacing.paceUnordered(Promise.resolve({ done: true, value: undefined }));
  }

  #open(count: number): void {
    for (let left = Math.min(count, this.#gated.size); left > 0; left--) {
      const { entry, change } = this.#gated.shift()!;
      const earlier = this.#pending.get(entry);
      this.#pending.set(entry, earlier === undefined ? change : { ...change, before: earlier.before });
    }
  }

  #wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#gate.markWaiting();
    });
  }

  #wake(): void {
    if (this.#waiting.length === 0) return;
    this.#gate.markRead();
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async return(): Promise<Next<Value>> {
    this.#gated.takeAll();
    this.#pending.clear();
    this.#end();
    this.end();
    return this.#done();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
