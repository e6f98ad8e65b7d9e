/**
 * Takes a data directory from format 1 to format 2, which no process of release 2.0 can use. Such a process would find no
 * queue files there, and serve empty queues.
 *
 * A new process of 2.0 refuses the format. A running one has read the format only at its start, but needs the folder
 * `holder` to take the lock. So the lock moves to another folder, and a file takes the old one's place.
 *
 * Specification: docs/internals/protocol/formats.md, "The upgrade from format 1".
 */
import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { draftOf, isUnsupportedSync } from "../whole-file.ts";
import { isOfOlderRelease, listProcesses, readEntry } from "./entries.ts";
import { fencedFormat, layoutOf, removeIfPossible } from "./layout.ts";

/** The subfolder to which the files of earlier releases move. */
export const oldFolderName = "hearsay.old";

/** An older process that is just starting can create its folder again, but only once. */
const blockAttemptsMax = 8;

/**
 * Fences a directory, or completes that after a crash. Only the holder may call it. It blocks.
 *
 * @throws Error if an older process is listed in the directory; the errors of Node.js
 */
export function fence(directory: string): void {
  const { manifest, lock, olderLock, processes } = layoutOf(directory);
  const text = readFileSync(manifest, "utf8");
  const stored = JSON.parse(text);
  if (stored.format !== fencedFormat) {
    replaceDurably(manifest, `${JSON.stringify({ ...stored, format: fencedFormat })}\n`, directory);
    // A process lists itself after it has read the format. One that is not listed yet finds the file below instead.
    const older = listProcesses(processes)
      .map((name) => readEntry(processes, name))
      .find(isOfOlderRelease);
    if (older !== undefined) {
      replaceDurably(manifest, text, directory);
      throw new Error(`process ${older.pid} of an earlier release uses it: stop that process`);
    }
  }
  const isBlocked = (): boolean => statSync(olderLock, { throwIfNoEntry: false })?.isFile() === true;
  if (isBlocked()) return;
  if (!existsSync(lock) && existsSync(olderLock)) renameSync(olderLock, lock);
  for (let attempt = 1; !isBlocked(); attempt++) {
    try {
      if (existsSync(olderLock)) discard(olderLock);
      writeFileSync(olderLock, "This file keeps releases of Hearsay before 3.0 out of the directory.\n", {
        flag: "wx",
        mode: 0o600,
      });
    } catch (error) {
      if (attempt === blockAttemptsMax) throw error;
    }
  }
  syncFolder(directory);
}

/**
 * Whether the directory's replica has ever had data. A directory may lack a database because nothing was ever stored in
 * it, or because someone has deleted it. Only in the first case may it begin a deployment.
 */
export function hasStored(directory: string): boolean {
  return existsSync(layoutOf(directory).stored);
}

/** Records durably what {@link hasStored} reads. @throws the errors of Node.js */
export function markStored(directory: string): void {
  writeFileSync(layoutOf(directory).stored, "", { mode: 0o600 });
  syncFolder(directory);
}

/** A rename takes the lock from its owner in one step. */
function discard(folder: string): void {
  const discarded = `${folder}.${randomBytes(8).toString("hex")}`;
  renameSync(folder, discarded);
  rmSync(discarded, { recursive: true, force: true });
}

function replaceDurably(path: string, content: string, folder: string): void {
  const draft = draftOf(path);
  try {
    writeFileSync(draft, content, { mode: 0o600, flush: true });
    renameSync(draft, path);
  } finally {
    removeIfPossible(draft);
  }
  syncFolder(folder);
}

function syncFolder(path: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    fsyncSync(descriptor);
  } catch (error) {
    if (!isUnsupportedSync(error)) throw error;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}
