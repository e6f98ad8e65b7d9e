/** Keeps generated credentials out of files such as that of `hearsay up > up.log`, which usually every user can read. */
import { fstatSync } from "node:fs";

/** Whether a standard stream goes to a file that other users may read. On Windows, no mode tells that. */
export function isSharedFile(stream: { readonly fd: number }): boolean {
  if (process.platform === "win32") return false;
  const file = fstatSync(stream.fd);
  return file.isFile() && (file.mode & 0o044) !== 0;
}
