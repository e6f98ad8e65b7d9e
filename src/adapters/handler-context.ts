/**
 * Tells which handler the current code belongs to, without slowing down the application.
 *
 * `AsyncLocalStorage` knows that best. But before version 24, Node.js implements it with promise hooks, which make each
 * `await` of the process several times as expensive from the storage's first use on. There, the handler is looked up
 * in the async stack trace instead. V8 builds that on demand, from the chain of promises that wait for the current
 * code. It ends at a callback or an Observable, and the handler then stays unknown.
 */
import { AsyncLocalStorage } from "node:async_hooks";

/**
 * `_enable` is the method that turns on the hooks. Bun has it too, but no hooks. A storage can't be made and tried,
 * because with `--no-async-context-frame` even its constructor turns them on.
 */
const usesPromiseHooks = "_enable" in AsyncLocalStorage.prototype && process.versions.bun === undefined;
const storage = usesPromiseHooks ? undefined : new AsyncLocalStorage<HandlerContext>();

/** Handlers that keep starting each other would otherwise remember ever more callers. */
const lineageMax = 16;

let lastNumber = 0;

/** The context of one call of a handler. */
export class HandlerContext {
  readonly #number = ++lastNumber;
  /** The functions that are on the stack while the handler runs and while it waits, until they are named. */
  #frames: object[] = [];
  /** The numbers of this context and of those that its handler was called in. Only for a storage. */
  #lineage: readonly number[] = [];

  /** Calls a handler in this context. Its result is awaited there too. A synchronous error is thrown, not rejected. */
  run<Result>(handler: () => Result): Promise<Awaited<Result>> {
    const wait = async (result: Result): Promise<Awaited<Result>> => await result;
    const call = (): Promise<Awaited<Result>> => wait(handler());
    if (storage !== undefined) {
      this.#lineage = [this.#number, ...HandlerContext.#storedLineage().slice(0, lineageMax)];
      return storage.run(this, call);
    }
    this.#frames = [call, wait];
    return call();
  }

  /** Finds the contexts that the current code belongs to. It is slow without a storage, so call it rarely. */
  static current<Context extends HandlerContext>(candidates: readonly Context[]): Context[] {
    const numbers =
      storage === undefined ? HandlerContext.#numbersOnStack(candidates) : HandlerContext.#storedLineage();
    return candidates.filter((context) => numbers.includes(context.#number));
  }

  static #storedLineage(): readonly number[] {
    const context = storage?.getStore();
    return context === undefined ? [] : context.#lineage;
  }

  static #numbersOnStack(candidates: readonly HandlerContext[]): number[] {
    // A stack trace shows only the names of functions. Naming them is slow, so it waits until here.
    for (const context of candidates) {
      for (const frame of context.#frames.splice(0)) {
        Object.defineProperty(frame, "name", { value: `hearsayHandler${context.#number}` });
      }
    }
    return [...wholeStack().matchAll(/\bhearsayHandler(\d+)\b/g)].map(([, number]) => Number(number));
  }
}

/** `Reflect.set` does not throw if `Error` is frozen. */
function wholeStack(): string {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", Number.POSITIVE_INFINITY);
  const error = new Error();
  Reflect.set(Error, "stackTraceLimit", limit);
  return String(error.stack);
}
