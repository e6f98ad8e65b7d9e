// Measures the longest stall of this process's event loop.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const intervalMs = 2;

/** Time spent waiting for a core is the host's fault, so `stallMs` excludes it. */
function readClocks() {
  const [runningNs, runnableNs] = readFileSync("/proc/thread-self/schedstat", "utf8").split(" ");
  return { stallMs: performance.now() - runnableNs / 1e6, cpuMs: runningNs / 1e6 };
}

/**
 * Starts measuring. The returned function stops, and resolves with the longest gap between two timers on each clock.
 */
export function watchStalls() {
  const longest = { stallMs: 0, cpuMs: 0 };
  let last = readClocks();
  const timer = setInterval(() => {
    const now = readClocks();
    for (const clock of Object.keys(longest)) longest[clock] = Math.max(longest[clock], now[clock] - last[clock]);
    last = now;
  }, intervalMs);
  return async () => {
    await sleep(intervalMs);
    clearInterval(timer);
    return longest;
  };
}
