/** Explains why a process on Windows can't take over the files of a stalled one. */

/**
 * Rethrows an error. Windows renames nothing onto an open file, and may keep the name of a deleted one until it is
 * closed. Its errors then say only "not permitted" or "exists".
 */
export function explainOpenElsewhere(cause: unknown): never {
  const { code } = cause as NodeJS.ErrnoException;
  if (process.platform !== "win32" || (code !== "EPERM" && code !== "EEXIST")) throw cause;
  throw new Error(
    "Windows can't replace it without write access, or while it is open in another process. If that process is stalled, resume or end it",
    { cause },
  );
}
