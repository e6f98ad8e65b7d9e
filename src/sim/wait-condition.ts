/** What `TestNetwork.until` waits for: a promise, or a condition that may be async. */
export class WaitCondition<T> {
  readonly #condition: (() => unknown) | undefined;
  #outcome: PromiseSettledResult<T | undefined> | undefined;
  #isPending = false;

  constructor(what: PromiseLike<T> | (() => unknown)) {
    if (typeof what === "function") this.#condition = what;
    else what.then((value) => this.#fulfill(value), this.#reject);
  }

  get isReached(): boolean {
    return this.#outcome !== undefined;
  }

  /** The start of the error message for a timeout. */
  get failure(): string {
    return this.#condition === undefined ? "promise not settled" : "condition not met";
  }

  /** Evaluates the condition, unless the last evaluation still runs. @returns whether it has returned a promise */
  poll(): boolean {
    const condition = this.#condition;
    if (condition === undefined || this.#isPending || this.isReached) return false;
    const result = condition() as Partial<PromiseLike<unknown>> | undefined;
    if (typeof result?.then !== "function") {
      if (result) this.#fulfill(undefined);
      return false;
    }
    this.#isPending = true;
    result.then((isMet) => {
      this.#isPending = false;
      if (isMet) this.#fulfill(undefined);
    }, this.#reject);
    return true;
  }

  /** The value of the promise. Throws what the promise or the condition has rejected with. */
  result(): T | undefined {
    if (this.#outcome?.status === "rejected") throw this.#outcome.reason;
    return this.#outcome?.value;
  }

  #fulfill(value: T | undefined): void {
    this.#outcome = { status: "fulfilled", value };
  }

  readonly #reject = (reason: unknown): void => {
    this.#outcome = { status: "rejected", reason };
  };
}
