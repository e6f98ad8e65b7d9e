/**
 * The lock of a data directory. Node.js has no `flock`, and a lock file that is deleted and created again has a race:
 * two processes find its owner dead, and the slower one deletes the lock of the faster one.
 *
 * So the lock is one empty file that is only ever renamed, to `holder/<generation>.<holder>`. Of all processes that
 * have read the same name, only one can rename it. That needs no space either, so it works on a full disk.
 *
 * The fence renames that folder to `hearsay.lock`, which it may do between any two steps of another process.
 */

import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, renameSync, rmdirSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { DirectoryLock } from "../../api/data-directory.ts";
import { removeFile } from "../remove-file.ts";
import { layoutOf, removeIfPossible } from "./layout.ts";

const free = "free";
const lockName = /^([0-9a-f]{16})\.(.*)$/s;
const holderName = /^[0-9a-f]{32}-[0-9a-z]+$/;

const nameOf = ({ generation, holder = free }: DirectoryLock): string => `${generation}.${holder}`;
const holderIn = (name: string): string => lockName.exec(name)![2]!;
const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

function folderOf(directory: string): string {
  const { lock, olderLock } = layoutOf(directory);
  const isFenced = existsSync(lock) || statSync(olderLock, { throwIfNoEntry: false })?.isFile();
  return isFenced ? lock : olderLock;
}

/** Whether the lock is still as {@link lockFileOf} has named it. */
export function isLockAt(lockFile: string): boolean {
  return existsSync(lockFile) || existsSync(join(layoutOf(dirname(dirname(lockFile))).lock, basename(lockFile)));
}

/** Whether a text has the form of `processName`, and so can be a part of the lock's file name. */
export function isHolderName(text: string): boolean {
  return holderName.test(text);
}

/** The path of the lock, if it is as given. */
export function lockFileOf(directory: string, lock: DirectoryLock): string {
  return join(folderOf(directory), nameOf(lock));
}

/** Reads the lock, and creates it if the directory has none. @throws the errors of Node.js */
export function readLock(directory: string): DirectoryLock {
  const lock = findLock(directory);
  if (lock !== undefined) return lock;
  const failure = createLock(directory);
  const created = findLock(directory);
  if (created !== undefined) return created;
  throw failure ?? new Error("it is being deleted");
}

/** @returns false if the lock has changed since it was read. @throws the errors of Node.js */
export function passLock(directory: string, lock: DirectoryLock, holder: string | undefined): boolean {
  const folder = folderOf(directory);
  try {
    renameSync(join(folder, nameOf(lock)), join(folder, nameOf({ ...lock, holder })));
    return true;
  } catch (error) {
    if (folder !== folderOf(directory)) return passLock(directory, lock, holder);
    if (codeOf(error) === "ENOENT") return false;
    throw error;
  }
}

/**
 * A backup that is restored over the directory adds a second lock. All processes then use the first by name, and
 * remove the others. A listing during a rename may show both names, so only other generations are removed.
 *
 * In a directory of release 0.9, any text may stand for the holder. Such a name counts if there is no proper
 * one. No process answers to it, so the lock is then taken like that of a holder that has ended.
 */
function findLock(directory: string): DirectoryLock | undefined {
  const folder = folderOf(directory);
  let names: string[];
  try {
    names = readdirSync(folder).filter((name) => lockName.test(name));
  } catch (error) {
    if (folder !== folderOf(directory)) return findLock(directory);
    if (codeOf(error) === "ENOENT") return undefined;
    throw error;
  }
  const proper = names.filter((name) => holderIn(name) === free || isHolderName(holderIn(name)));
  const [first, ...others] = (proper.length > 0 ? proper : names).sort();
  if (first === undefined) return undefined;
  const [, generation, holder] = lockName.exec(first)!;
  for (const other of others) if (!other.startsWith(generation!)) removeFile(join(folder, other));
  return { generation: generation!, holder: holder === free ? undefined : holder };
}

/**
 * Creates the lock by renaming a prepared folder. A folder can't be renamed onto a non-empty one, so only one process
 * succeeds.
 *
 * @returns the error, if this process has not succeeded
 */
function createLock(directory: string): unknown {
  const generation = randomBytes(8).toString("hex");
  const folder = folderOf(directory);
  const draft = `${folder}.${generation}`;
  const file = join(draft, nameOf({ generation, holder: undefined }));
  try {
    mkdirSync(draft, { recursive: true, mode: 0o700 });
    writeFileSync(file, "", { mode: 0o600 });
    // Windows does not even replace an empty folder.
    if (process.platform === "win32") removeIfEmpty(folder);
    renameSync(draft, folder);
    return undefined;
  } catch (error) {
    removeIfPossible(file);
    removeIfEmpty(draft);
    return error;
  }
}

function removeIfEmpty(folder: string): void {
  try {
    rmdirSync(folder);
  } catch {
    // It is missing, or another process has created the lock.
  }
}
