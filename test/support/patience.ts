import { setTimeout as sleep } from "node:timers/promises";

/**
 * The timeout of any wait in a test with real processes or sockets. It only ends hangs, and is long because other
 * programs may compete for the CPU.
 */
export const patienceMs = 60_000;

/** Waits in real time until the condition is true. The timeout error names `what`. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  what: string | (() => string),
  limitMs = patienceMs,
): Promise<void> {
  const deadline = performance.now() + limitMs;
  while (!(await condition())) {
    if (performance.now() > deadline)
      throw new Error(`not in ${limitMs} ms: ${typeof what === "string" ? what : what()}`);
    await sleep(10);
  }
}

/** Waits in real time for a promise. The timeout error names `what`. */
export async function inTime<Value>(promise: Promise<Value>, what: string): Promise<Value> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`not in ${patienceMs} ms: ${what}`)), patienceMs);
  });
  return Promise.race([promise, limit]).finally(() => clearTimeout(timer));
}
