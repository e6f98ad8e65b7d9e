import { setTimeout as sleep } from "node:timers/promises";

/**
 * How long a test with real processes or sockets waits for anything, in milliseconds. It only ends what hangs: other programs may
 * want the processor too.
 */
export const patienceMs = 60_000;

/** Waits in real time until the condition is true. The error at the limit says for `what`. */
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

/** Waits in real time for a promise. The error at the limit says for `what`. */
export async function inTime<Value>(promise: Promise<Value>, what: string): Promise<Value> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error(`not in ${patienceMs} ms: ${what}`)), patienceMs);
  });
  return Promise.race([promise, limit]).finally(() => clearTimeout(timer));
}
