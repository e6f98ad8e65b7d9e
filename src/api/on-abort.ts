/**
 * Lets many calls wait for one `AbortSignal`. A signal walks through its listeners whenever one is added, and warns
 * from the eleventh on. So all calls share one listener.
 */
const waiting = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls back when the signal fires. @returns a function that ends the wait */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const callbacks = waiting.get(signal) ?? new Set();
  if (callbacks.size === 0) {
    waiting.set(signal, callbacks);
    signal.addEventListener("abort", fire, { once: true });
  }
  callbacks.add(callback);
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener("abort", fire);
  };
}

function fire(this: AbortSignal): void {
  const callbacks = waiting.get(this) ?? [];
  waiting.delete(this);
  for (const callback of callbacks) callback();
}
