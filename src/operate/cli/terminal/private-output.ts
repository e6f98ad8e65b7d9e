/** Keeps other users from reading a file to which stdout is redirected. */
import { fchmodSync, fstatSync } from "node:fs";
import type { Output } from "./output.ts";

/**
 * A shell creates the file of `> file` readable for everyone, so call this before printing a secret or a backup. A file
 * that has content keeps its mode, because its owner may have chosen it.
 */
export function makeOutputPrivate(output: Output): void {
  // On Windows, a file has no mode, and its folder decides who may read it.
  if (process.platform === "win32") return;
  const file = fstatSync(process.stdout.fd);
  if (!file.isFile() || file.size > 0) return;
  try {
    // A file that others can't read has not got the usual mode, and its group may be the service's.
    if ((file.mode & 0o004) !== 0) fchmodSync(process.stdout.fd, file.mode & 0o700);
  } catch (error) {
    output.warning(`other users can read the file, whose mode can't be changed: ${(error as Error).message}`);
  }
}
