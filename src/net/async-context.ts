/**
 * Keeps `AsyncLocalStorage` contexts apart. Sockets and timers inherit the context of the call that made them, and a
 * peer uses them for all later calls. A responder would then see the user or the trace of an unrelated request.
 */
import { AsyncResource } from "node:async_hooks";

/** Made when the program loads this module, which is outside of its requests. */
const outside = new AsyncResource("hearsay");

/** Runs code in a context of its own, which belongs to no request. */
export function isolated<Result>(code: () => Result): Result {
  // `enterWith` changes the current resource, so each call needs a new one.
  return outside.runInAsyncScope(() => new AsyncResource("hearsay").runInAsyncScope(code));
}
