/** Deletes files on every platform. */
import { unlinkSync } from "node:fs";

/**
 * Deletes a file, if it exists. On Windows, `rmSync` of Node.js 23.0 to 24.13.0 silently does nothing if the path is not
 * ASCII (nodejs/node#61067).
 *
 * @throws the errors of Node.js
 */
export function removeFile(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
