/** The changes of a shared map, for one reader. */
import type { HandlerSlices } from "../handler-slices.js";

/** A change of one key. */
export interface Change<Value> {
  /** Name of the map. */
  readonly map: string;
  readonly key: string;
  /** The new value; undefined if the key was deleted or is gone. */
  readonly value: Value | undefined;
  /** The value before; undefined if there was none. */
  readonly before: Value | undefined;
}

/** Changes as an async iterator. A slow reader gets only the latest change of each key, which limits their number. */
export class Changes<Value> implements AsyncIterableIterator<Change<Value>, undefined, void> {
  readonly #pending = new Map<object, Change<Value>>();
  /** One cursor serves all reads. A new one would walk over all deleted places of the map again. */
  readonly #cursor = this.#pending.entries();
  readonly #end: () => void;
  readonly #slices: HandlerSlices;
  /** Calls of `next` that wait. */
  #waiting: (() => void)[] = [];
  #isEnded = false;

  constructor(end: () => void, slices: HandlerSlices) {
    this.#end = end;
    this.#slices = slices;
  }

  /** Adds a change. `place`: identifies the entry, because presence may have one key at several peers. */
  add(place: object, change: Change<Value>): void {
    const earlier = this.#pending.get(place);
    this.#pending.set(place, earlier === undefined ? change : { ...change, before: earlier.before });
    this.#wake();
  }

  /** Ends the iterator after the waiting changes. */
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  async next(): Promise<IteratorResult<Change<Value>, undefined>> {
    if (this.#slices.isOver()) await new Promise<void>((resolve) => this.#slices.run(resolve));
    while (this.#pending.size === 0 && !this.#isEnded) {
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve);
      });
    }
    if (this.#pending.size === 0) return { done: true, value: undefined };
    const [place, value] = this.#cursor.next().value!;
    this.#pending.delete(place);
    return { done: false, value };
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) {
      if (!this.#slices.tryResume(resolve, undefined)) this.#slices.run(resolve);
    }
  }

  async return(): Promise<IteratorResult<Change<Value>, undefined>> {
    this.#pending.clear();
    this.#end();
    this.end();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
