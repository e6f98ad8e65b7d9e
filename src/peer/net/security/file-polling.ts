/** Polls secret and certificate files for changes, because not every file system supports watching. */
import { stat } from "node:fs/promises";
import type { Security } from "./security.ts";

/** The polling interval, in milliseconds. */
const pollIntervalMs = 5_000;

/**
 * Calls `poll` every few seconds, but never twice at the same time. Does not keep the process running. Warns once if
 * every user of this machine can read the secret.
 *
 * @param secretFile - the file with the secret or private key
 * @param poll - must not throw
 * @returns a function that stops the polling
 */
export function pollCredentials(secretFile: string, security: Security, poll: () => Promise<void>): () => void {
  let isExposureReported = false;
  return pollPeriodically(async () => {
    if (!isExposureReported && (await isOpenToAll(secretFile))) {
      isExposureReported = true;
      const message = `every user of this machine can read ${secretFile}: run chmod 600 on it, or set defaultMode in Kubernetes`;
      security.onTrouble?.({ type: "credentials", state: "exposed", message });
    }
    await poll();
  });
}

/** Like {@link pollCredentials}, without the warning. */
export function pollPeriodically(poll: () => Promise<void>): () => void {
  let isPolling = false;
  const timer = setInterval(() => {
    if (isPolling) return;
    isPolling = true;
    void poll().finally(() => {
      isPolling = false;
    });
  }, pollIntervalMs).unref();
  return () => clearInterval(timer);
}

/** Whether a file is world-readable. Group access is common and allowed. False for inline PEM, which has no file. */
async function isOpenToAll(file: string): Promise<boolean> {
  if (process.platform === "win32") return false;
  const found = await stat(file).catch(() => undefined);
  return found !== undefined && (found.mode & 0o004) !== 0;
}
