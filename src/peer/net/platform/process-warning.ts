/** Warnings about the process itself, which concern all of its peers and seeds. */

/** Avoids repeated warnings: credential files are polled every few seconds, and a process may start many peers. */
const warned = new Set<string>();

/** Emits a process warning, once for each message. */
export function warnOnce(message: string): void {
  if (warned.has(message)) return;
  warned.add(message);
  // `emitWarning` uses `nextTick`, which fake timers may hold back, so emit the event directly. Jest needs no such
  // help: it fakes only a copy of `process`, recognizable by its lack of listeners.
  if ("clock" in process.nextTick && process.listenerCount("warning") > 0) {
    const warning = Object.assign(new Error(message), { name: "HearsayWarning" });
    void Promise.resolve().then(() => process.emit("warning", warning));
  } else process.emitWarning(message, "HearsayWarning");
}

/**
 * Wraps a logging callback of the application. The callback runs within timers and socket events, where an error, such
 * as from a full disk, would be uncaught. Its first error becomes a process warning, and later ones are ignored.
 */
export function guarded<Args extends unknown[]>(
  name: string,
  callback: (...args: Args) => unknown,
): (...args: Args) => void {
  let hasFailed = false;
  const failed = (error: unknown): void => {
    if (!hasFailed) warnOnce(`the callback ${name} failed${error instanceof Error ? `: ${error.message}` : ""}`);
    hasFailed = true;
  };
  return (...args) => {
    try {
      const result = callback(...args);
      if (result instanceof Promise) result.catch(failed);
    } catch (error) {
      failed(error);
    }
  };
}
