/** Helpers for promises that an `AbortSignal` cancels. */
import { abortError, rejectionWithCaller } from "../errors.ts";

/** The functions that settle a promise. Only the first call has an effect. */
export interface Wait<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: unknown) => void;
}

type CleanUp = () => void;

/**
 * Waits until `begin` or its callbacks end the wait, or the signal fires.
 *
 * @param begin - starts the work, unless the signal has fired. The functions that it returns are called once, when the
 *   wait ends for any reason
 * @throws HearsayError as a rejection: `aborted`
 */
export function abortable<Value = void>(
  signal: AbortSignal | undefined,
  begin: (wait: Wait<Value>) => CleanUp | CleanUp[] | undefined,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(abortError(signal));
    let cleanUps: CleanUp[] = [];
    let isOver = false;
    const end = () => {
      isOver = true;
      for (const cleanUp of cleanUps.splice(0)) cleanUp();
    };
    const wait: Wait<Value> = {
      resolve(value) {
        resolve(value);
        end();
      },
      reject(error) {
        resolve(rejectionWithCaller(error));
        end();
      },
    };
    cleanUps = cleanUps.concat(begin(wait) ?? []);
    if (isOver) end();
    else cleanUps.push(onAbort(signal, () => wait.reject(abortError(signal!))));
  });
}

/**
 * Adding a listener to a signal takes linear time, and Node.js warns of more than ten listeners. So all waits on a
 * signal share one listener, which calls these callbacks.
 */
const waiting = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls back when the signal fires, or at once if it has fired. @returns a function that ends the wait */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) callback();
  if (!signal || signal.aborted) return () => {};
  const callbacks = waiting.getOrInsertComputed(signal, () => new Set());
  if (callbacks.size === 0) signal.addEventListener("abort", fire, { once: true });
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
