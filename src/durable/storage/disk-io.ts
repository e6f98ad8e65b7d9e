/** The system calls of storage on a real disk. They block, because they run in a thread of their own. */
import { closeSync, fdatasyncSync, fsyncSync, openSync, readSync, writeSync } from "node:fs";
import { isDenial } from "../../peer/net/platform/permissions.ts";
import { explainSyncFailure } from "../../peer/storage/whole-file.ts";

/** Windows and some network file systems can't open or sync a folder. */
const unsupported: readonly (string | undefined)[] = ["EISDIR", "EPERM", "EACCES", "EINVAL", "ENOTSUP"];

/** Like all files of a data directory, ours are only for their owner. */
export const fileMode = 0o600;

/** Creates a file that must not exist yet. */
export function createFile(path: string): number {
  return openSync(path, "wx", fileMode);
}

/** Opens a file. @returns nothing if it is missing */
export function openIfPresent(path: string, flags: string): number | undefined {
  try {
    return openSync(path, flags);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Fills `target` from a file. @returns the part that was filled, which is all of it unless the file ends */
export function readInto(descriptor: number, target: Buffer, offset: number): Buffer {
  let done = 0;
  for (let count = -1; count !== 0 && done < target.length; done += count)
    count = readSync(descriptor, target, done, target.length - done, offset + done);
  return target.subarray(0, done);
}

/** One call of `write` is not enough: a nearly full disk takes only a part, without an error. */
export function writeAt(descriptor: number, bytes: Uint8Array, offset: number): void {
  for (let done = 0; done < bytes.length;)
    done += writeSync(descriptor, bytes, done, bytes.length - done, offset + done);
}

/** Makes a file's bytes and its size durable. */
export function syncFile(descriptor: number): void {
  try {
    fdatasyncSync(descriptor);
  } catch (error) {
    explainSyncFailure(error);
  }
}

/** Makes the names in a folder durable. */
export function syncFolder(path: string): void {
  try {
    const descriptor = openSync(path, "r");
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    if (isDenial(error) || !unsupported.includes((error as NodeJS.ErrnoException).code)) throw error;
  }
}
