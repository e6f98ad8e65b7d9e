/**
 * Tells which handler the current code belongs to, without slowing down the application.
 *
 * `AsyncLocalStorage` is the most reliable way. But before version 24, Node.js implements it with promise hooks. From
 * the first use of a storage, they make every `await` in the process several times as expensive. On those versions, the
 * handler is looked up in the async stack trace instead. V8 builds that trace on demand, from the chain of promises
 * that wait for the current code. The chain ends at a callback or an Observable, and the handler then stays unknown.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { mayUsePromiseHooks } from "../api/js-runtime.js";

/**
 * Whether `AsyncLocalStorage` uses promise hooks, judged by `_enable`, the method that turns them on. Creating a
 * storage to find out is not safe, because with `--no-async-context-frame` even its constructor turns the hooks on.
 */
const usesPromiseHooks = "_enable" in AsyncLocalStorage.prototype && mayUsePromiseHooks;
const storage = usesPromiseHooks ? undefined : new AsyncLocalStorage<HandlerContext>();

/**
 * The most enclosing contexts that a context remembers. Without a limit, the list would grow forever when handlers keep
 * starting each other.
 */
const lineageMax = 16;

let lastNumber = 0;

/** The context of one call of a handler. */
export class HandlerContext {
  readonly #number = ++lastNumber;
  /**
   * The wrapper functions that appear in the handler's stack traces. They are kept here until a lookup gives them names
   * that identify this context.
   */
  #frames: object[] = [];
  /** The numbers of this context and of its enclosing contexts. Used only with `AsyncLocalStorage`. */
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
    // A stack trace shows only the names of functions. Renaming a function is slow, so it is done only for a lookup.
    for (const context of candidates) {
      for (const frame of context.#frames.splice(0)) {
        Object.defineProperty(frame, "name", { value: `hearsayHandler${context.#number}` });
      }
    }
    return [...wholeStack().matchAll(/\bhearsayHandler(\d+)\b/g)].map(([, number]) => Number(number));
  }
}

/**
 * The current stack trace, with no limit on its depth. Unlike an assignment, `Reflect.set` does not throw if `Error` is
 * frozen.
 */
function wholeStack(): string {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, "stackTraceLimit", Number.POSITIVE_INFINITY);
  const error = new Error();
  Reflect.set(Error, "stackTraceLimit", limit);
  return String(error.stack);
}
