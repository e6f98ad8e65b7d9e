/**
 * Windows refuses to replace a file, and sometimes to read it, while a virus scanner, an indexer or a backup has it
 * open.
 */
import { setTimeout as sleep } from "node:timers/promises";

const lockCodes: readonly (string | undefined)[] = ["EPERM", "EACCES", "EBUSY"];
/**
 * The timeout for a locked file. Missing permissions have the same error codes, so their error is delayed by this long.
 */
const waitMaxMs = 3_000;
const retryMs = 50;

/**
 * Runs a file operation. On Windows, retries it for up to 3 s while the file seems locked, and then throws its error.
 */
export async function whenUnlocked<Result>(operation: () => Promise<Result>): Promise<Result> {
  for (let waitedMs = 0; ; waitedMs += retryMs) {
    try {
      return await operation();
    } catch (error) {
      const isLocked = process.platform === "win32" && lockCodes.includes((error as NodeJS.ErrnoException).code);
      if (!isLocked || waitedMs >= waitMaxMs) throw error;
    }
    await sleep(retryMs);
  }
}
