/** Warns the application once if its process has stalled for longer than other peers tolerate. */
import type { PeerConfig } from "../protocol/core/config.ts";

/** @returns a function that takes the length of each pause */
export function pauseWarning(
  { links, directory }: PeerConfig,
  maxPauseMs: () => number,
  warn: (message: string) => void,
): (forMs: number) => void {
  // The first probe may come at the very beginning of the pause.
  const detectionMs = links.probeTimeoutMs + directory.checkTimeoutMs + directory.silentGraceMs;
  let hasWarned = false;
  return (forMs) => {
    const allowedMs = Math.max(maxPauseMs(), detectionMs);
    if (hasWarned || forMs <= allowedMs) return;
    hasWarned = true;
    warn(
      `the event loop of this process stalled for ${Math.round(forMs)} ms, and other peers may declare it dead after ${allowedMs} ms. ` +
        "Move long computations to a worker thread, or raise the option maxPauseMs",
    );
  };
}
