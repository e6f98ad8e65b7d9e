/**
 * Keeps `AsyncLocalStorage` contexts apart. Sockets and timers inherit the context of the call that made them, and a
 * peer uses them for all later calls. A responder would then see the user or the trace of an unrelated request.
 */
import { AsyncResource } from "node:async_hooks";

/** The symbols under which Node.js copies the current stores to a new resource: before version 24, and from then on. */
const storeSymbols = ["kResourceStore", "context_frame"];

/**
 * Belongs to no request. A lazy `import()` loads this module inside of one, and Node.js has no public call that leaves
 * the contexts of all storages, so the inherited stores are removed.
 */
const outside = new AsyncResource("hearsay");
for (const symbol of Object.getOwnPropertySymbols(outside)) {
  if (storeSymbols.includes(symbol.description!)) Reflect.set(outside, symbol, undefined);
}

const options = { triggerAsyncId: outside.asyncId() };
/** `enterWith` changes the current resource, so each call needs a new one. It is made in the one before, while that is clean. */
let unused = outside.runInAsyncScope(() => new AsyncResource("hearsay", options));

/** Runs code in a context of its own, which belongs to no request. */
export function isolated<Result>(code: () => Result): Result {
  return unused.runInAsyncScope(renewAndRun<Result>, undefined, code);
}

function renewAndRun<Result>(code: () => Result): Result {
  unused = new AsyncResource("hearsay", options);
  return code();
}

/** A timer that belongs to no request, and does not keep the process running. */
export function isolatedTimeout(callback: () => void, delayMs: number): NodeJS.Timeout {
  return outside.runInAsyncScope(setTimeout as SetTimeout, undefined, callback, delayMs).unref();
}

type SetTimeout = (callback: () => void, delayMs: number) => NodeJS.Timeout;
