/**
 * Keeps `AsyncLocalStorage` contexts apart. Sockets and timers inherit the context of the call that made them, and a
 * peer uses them for all later calls. A responder would then see the user or the trace of an unrelated request.
 */
import { AsyncResource } from "node:async_hooks";

/** The symbols under which Node.js copies the current stores to a new resource: before version 24, and from then on. */
const storeSymbols = ["kResourceStore", "context_frame"];

/** Where Deno keeps the current stores. Its resources hide their copy. */
interface DenoCore {
  getAsyncContext?(): unknown;
  setAsyncContext?(context: unknown): void;
}

/**
 * Creates an async resource that belongs to no request. A lazy `import()` may load this module inside a request's
 * context, and no runtime has a public call that exits the contexts of all storages. So the inherited stores are
 * removed by hand.
 */
function resourceWithoutStores(): AsyncResource {
  const { Deno } = globalThis as { Deno?: { readonly internal: symbol; readonly [key: symbol]: { core?: DenoCore } } };
  const core = Deno?.[Deno.internal]?.core;
  const context = core?.getAsyncContext?.();
  core?.setAsyncContext?.(undefined);
  const resource = new AsyncResource("hearsay");
  core?.setAsyncContext?.(context);
  for (const symbol of Object.getOwnPropertySymbols(resource)) {
    if (storeSymbols.includes(symbol.description!)) Reflect.set(resource, symbol, undefined);
  }
  return resource;
}

const outside = resourceWithoutStores();
const options = { triggerAsyncId: outside.asyncId() };
/**
 * `enterWith` modifies the current resource, so each call needs a fresh one. It is created before the previous call's
 * code runs, so that it inherits no stores.
 */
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
