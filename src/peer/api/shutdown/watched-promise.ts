/** A promise that reports when it is awaited. It lets a drain detect tasks that are waiting for the drain itself. */

/**
 * Makes a promise that settles like `source`, and calls `onAwait` whenever code awaits it, returns it from an async
 * function or calls its `then`. `catch` alone does not count, but awaiting its result does.
 */
export function watchedPromise<Value>(source: Promise<Value>, onAwait: () => void): Promise<Value> {
  class Watched<Own> extends Promise<Own> {
    override catch<Rejected = never>(
      onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
    ): Promise<Own | Rejected> {
      return super.then(undefined, onRejected);
    }
  }
  // `await` bypasses the `then` of a plain promise, but uses the `then` of a subclass. The call comes only in a later
  // microtask, but the property is read at once. So a getter runs while the awaiting code is still on the stack.
  // biome-ignore lint/suspicious/noThenProperty: it overrides the method of a real promise.
  Object.defineProperty(Watched.prototype, "then", {
    get() {
      onAwait();
      return Promise.prototype.then;
    },
  });
  return new Watched<Value>((resolve, reject) => source.then(resolve, reject));
}
