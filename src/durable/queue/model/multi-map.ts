/** A map in which a key usually has one value, but may have several. */
export class MultiMap<Value> {
  readonly #first = new Map<string, Value>();
  /**
   * The values after a key's first. They are stored separately, because an array for every key would double the memory.
   */
  readonly #others = new Map<string, Value[]>();

  /** The number of keys. */
  get size(): number {
    return this.#first.size;
  }

  first(key: string): Value | undefined {
    return this.#first.get(key);
  }

  /** The values of a key, in a new array. */
  all(key: string): Value[] {
    const first = this.#first.get(key);
    return first === undefined ? [] : [first, ...(this.#others.get(key) ?? [])];
  }

  add(key: string, value: Value): void {
    if (!this.#first.has(key)) this.#first.set(key, value);
    else if (this.#others.has(key)) this.#others.get(key)!.push(value);
    else this.#others.set(key, [value]);
  }

  /** Does nothing if the key does not have this value. */
  delete(key: string, value: Value): void {
    const others = this.#others.get(key);
    if (this.#first.get(key) === value) {
      if (others === undefined) this.#first.delete(key);
      else this.#first.set(key, others.shift()!);
    } else if (others?.includes(value)) others.splice(others.indexOf(value), 1);
    if (others?.length === 0) this.#others.delete(key);
  }
}
