/** Polls secret and certificate files for changes, because not every file system supports watching. */
import { stat } from "node:fs/promises";
import type { Security } from "./security.js";

/** The polling interval, in milliseconds. */
const lookIntervalMs = 5_000;

/**
 * Calls `poll` every few seconds, but never twice at the same time. Does not keep the process running. Warns once if
 * every user of this machine can read the secret.
 *
 * @param secretFile - the file with the secret or private key
 * @param poll - must not throw
 * @returns a function that ends this
 */
export function lookAgain(secretFile: string, security: Security, look: () => Promise<void>): () => void {
  let isExposureTold = false;
  return repeatLook(async () => {
    if (!isExposureTold && (await isOpenToAll(secretFile))) {
      isExposureTold = true;
      const message = `every user of this machine can read ${secretFile}: run chmod 600 on it, or set defaultMode in Kubernetes`;
      security.onTrouble?.({ type: "credentials", state: "exposed", message });
    }
    await look();
  });
}

/** Like {@link lookAgain}, without the warning. */
export function repeatLook(look: () => Promise<void>): () => void {
  let isLooking = false;
  const timer = setInterval(() => {
    if (isLooking) return;
    isLooking = true;
    void look().finally(() => {
      isLooking = false;
    });
  }, lookIntervalMs).unref();
  return () => clearInterval(timer);
}

/** Whether a file is world-readable. Group access is common and allowed. False for inline PEM, which has no file. */
async function isOpenToAll(file: string): Promise<boolean> {
  if (process.platform === "win32") return false;
  const found = await stat(file).catch(() => undefined);
  return found !== undefined && (found.mode & 0o004) !== 0;
}
