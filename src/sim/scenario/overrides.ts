/**
 * A value with temporary overrides. If several overrides overlap, the latest one counts. When it ends, the most recent
 * override that is still active applies again.
 */
export class Overrides<Value> {
  readonly #apply: (value: Value) => void;
  #otherwise: Value;
  #overrides: { readonly value: Value }[] = [];

  /** @param apply - called when the current value changes, but not for the initial value */
  constructor(otherwise: Value, apply: (value: Value) => void) {
    this.#otherwise = otherwise;
    this.#apply = apply;
  }

  get current(): Value {
    const last = this.#overrides.at(-1);
    return last === undefined ? this.#otherwise : last.value;
  }

  /** Begins an override. Returns the function that ends it, which may be called more than once. */
  begin(value: Value): () => void {
    const override = { value };
    this.#overrides.push(override);
    this.#apply(value);
    return () => {
      const index = this.#overrides.indexOf(override);
      if (index < 0) return;
      const isLast = index === this.#overrides.length - 1;
      this.#overrides.splice(index, 1);
      if (isLast) this.#apply(this.current);
    };
  }

  /** Ends all overrides, and sets the value. */
  replace(otherwise: Value): void {
    this.#overrides = [];
    this.#otherwise = otherwise;
    this.#apply(otherwise);
  }
}
