/**
 * Keeps the credentials that a command generates from other users. A pipe often ends in a log that they can read, as in
 * `hearsay up | tee up.log`, and the command can't tell. So such a credential goes into a private file instead.
 */
import { fstatSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

/**
 * Whether a credential may be printed on a standard stream: on a terminal, into a private file, or as JSON for the
 * program that reads the stream.
 */
export function mayPrintCredential(
  stream: { readonly fd: number; readonly isTTY?: boolean },
  isJson: boolean,
): boolean {
  if (stream.isTTY) return true;
  // On Windows, no mode tells who can read a file.
  if (process.platform === "win32") return isJson;
  const target = fstatSync(stream.fd);
  return target.isFile() ? (target.mode & 0o044) === 0 : isJson;
}

/**
 * Writes a credential into a file that only this user can read, and that is deleted when the process exits.
 *
 * @returns the path of the file
 * @throws the errors of Node.js
 */
export function saveCredential(name: string, text: string): string {
  const folder = mkdtempSync(resolve(tmpdir(), "hearsay-"));
  const path = join(folder, name);
  process.once("exit", () => {
    try {
      rmSync(folder, { recursive: true });
    } catch {
      // The credential is useless once this process has ended.
    }
  });
  writeFileSync(path, `${text}\n`, { mode: 0o600 });
  return path;
}
