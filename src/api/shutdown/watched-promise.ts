/** A promise that reports when it is awaited. It lets a drain detect tasks that are waiting for the drain itself. */

/**
 * Makes a promise that settles like `source`, and calls `onAwait` whenever code begins to wait for its fulfillment,
 * in that code's async context. `catch` alone does not count, but awaiting its result does.
 */
export function watchedPromise<Value>(source: Promise<Value>, onAwait: () => void): Promise<Value> {
  // `await` bypasses the `then` of a plain promise, but calls that of a subclass.
  class Watched<Own> extends Promise<Own> {
    // biome-ignore lint/suspicious/noThenProperty: it overrides the method of a real promise.
    override then<Fulfilled = Own, Rejected = never>(
      onFulfilled?: ((value: Own) => Fulfilled | PromiseLike<Fulfilled>) | null,
      onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
    ): Promise<Fulfilled | Rejected> {
      if (typeof onFulfilled === "function") onAwait();
      return super.then(onFulfilled, onRejected);
    }
  }
  return new Watched<Value>((resolve, reject) => source.then(resolve, reject));
}
