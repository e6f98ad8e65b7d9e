/** The changes of a shared map, for one reader. */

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

/** A reader that finds this many changes waiting lets other work run before it goes on. */
const burstMax = 1_024;

/** Changes as an async iterator. A slow reader gets only the latest change of each key, which limits their number. */
export class Changes<Value> implements AsyncIterableIterator<Change<Value>, undefined, void> {
  readonly #pending = new Map<object, Change<Value>>();
  /** One cursor serves all reads. A new one would walk over all deleted places of the map again. */
  readonly #cursor = this.#pending.entries();
  readonly #end: () => void;
  readonly #nextTurn: () => Promise<void>;
  /** Calls of `next` that wait. */
  #waiting: (() => void)[] = [];
  #burst = 0;
  #pause: Promise<void> | undefined;
  #isEnded = false;

  constructor(end: () => void, nextTurn: () => Promise<void>) {
    this.#end = end;
    this.#nextTurn = nextTurn;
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
    if (++this.#burst > burstMax) {
      this.#pause ??= this.#nextTurn();
      await this.#pause;
      this.#pause = undefined;
      this.#burst = 0;
    }
    while (this.#pending.size === 0 && !this.#isEnded) {
      this.#burst = 0;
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
    for (const resolve of this.#waiting.splice(0)) resolve();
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
