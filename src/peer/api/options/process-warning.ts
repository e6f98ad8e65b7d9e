/** Warnings for code that has no logger to write to. */

/** The warnings emitted so far, so that many peers with the same settings do not repeat them. */
const emitted = new Set<string>();

/** Emits a process warning, unless the same message was emitted before. */
export function warnOnce(message: string, type: string, code: string): void {
  if (emitted.has(message)) return;
  emitted.add(message);
  // `process` may not exist, because the simulator also runs in browsers.
  const runtime = (globalThis as { process?: { emitWarning?(message: string, type: string, code: string): void } })
    .process;
  if (runtime?.emitWarning === undefined) console.warn(message);
  else runtime.emitWarning(message, type, code);
}
