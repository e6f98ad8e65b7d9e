/** Writes files that are never half written, not even after a power loss. */

import { randomBytes } from "node:crypto";
import { existsSync, readlinkSync, realpathSync } from "node:fs";
import { type FileHandle, mkdir, open, readdir, unlink } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { whenUnlocked } from "../net/platform/file-locks.ts";
import { isDenial } from "../net/platform/permissions.ts";
import { warnOnce } from "../net/platform/process-warning.ts";

/**
 * The suffix of a temporary file. Twelve digits without a letter don't match: they are more likely a backup's
 * timestamp.
 */
const draftSuffix = /^\.(?!\d+$)[0-9a-f]{12}$/;
/** As many symbolic links as Linux follows. */
const linksMax = 40;
/** Windows and some network file systems can't open or sync a folder. */
const unsupported: readonly (string | undefined)[] = ["EISDIR", "EPERM", "EACCES", "EINVAL", "ENOTSUP"];

/** A path for a temporary file next to another, which no other process uses. */
export function draftOf(path: string): string {
  return `${path}.dd${randomBytes(5).toString("hex")}`;
}

/**
 * Writes a file that only its owner can read.
 *
 * @param content - a string, or a function that writes into the temporary file
 * @param place - moves the finished file, which is in the same folder, to the path
 * @throws the errors of Node.js
 */
export async function writeWhole(
  path: string,
  content: string | ((draft: FileHandle) => Promise<void>),
  place: (draft: string) => Promise<void>,
): Promise<void> {
  const draft = draftOf(path);
  try {
    const file = await open(draft, "wx", 0o600);
    try {
      await (typeof content === "string" ? file.writeFile(content) : content(file));
      await file.sync().catch(explainSyncFailure);
    } finally {
      await file.close();
    }
    await whenUnlocked(() => place(draft));
  } finally {
    await removeIfPossible(draft);
  }
  await syncFolder(dirname(path));
}

/**
 * Writes all of the bytes. One call of `write` is not enough: a nearly full disk takes only a part, without an error.
 *
 * @param position - default: the file's current position
 * @throws the errors of Node.js
 */
export async function writeAll(file: FileHandle, bytes: Uint8Array, position?: number): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    const at = position === undefined ? null : position + done;
    done += (await file.write(bytes, done, bytes.length - done, at)).bytesWritten;
  }
}

/** An unused path for keeping a damaged file: `<path>.damaged`, or else `<path>.damaged.2`, and so on. */
export function damagedPathOf(path: string): string {
  return unusedPathOf(`${path}.damaged`);
}

/** The path itself if nothing is there, or else `<path>.2`, and so on. */
function unusedPathOf(path: string): string {
  let unused = path;
  for (let number = 2; existsSync(unused); number++) unused = `${path}.${number}`;
  return unused;
}

/** The paths in a file's folder that begin with its own. Errors are left to the read or write that follows. */
async function siblingsOf(path: string): Promise<string[]> {
  const name = basename(path);
  const names = await readdir(dirname(path)).catch((): string[] => []);
  return names.filter((other) => other.startsWith(name)).map((other) => path + other.slice(name.length));
}

/** Creates a folder and those above it, so that they survive a power loss. @throws the errors of Node.js */
export async function createFolder(path: string, mode?: number): Promise<void> {
  const missing: string[] = [];
  for (let one = resolve(path); !existsSync(one) && one !== dirname(one); one = dirname(one)) missing.push(one);
  await mkdir(path, { recursive: true, mode });
  for (const folder of missing) await syncFolder(dirname(folder));
}

/** Deletes a file, so that a power loss can't bring it back. It need not exist. @throws the errors of Node.js */
export async function removeFile(path: string): Promise<void> {
  try {
    await unlink(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    throw error;
  }
  await syncFolder(dirname(path));
}

/** Removes the temporary files that killed processes have left next to a file. */
export async function removeDrafts(path: string, siblings?: readonly string[]): Promise<void> {
  for (const other of siblings ?? (await siblingsOf(path)))
    if (draftSuffix.test(other.slice(path.length))) await removeIfPossible(other);
}

/** The absolute path behind all symbolic links. The file need not exist. */
export function targetOf(path: string): string {
  let target = resolve(path);
  try {
    for (let links = 0; links < linksMax; links++) {
      target = join(realpathSync(dirname(target)), basename(target));
      target = resolve(dirname(target), readlinkSync(target));
    }
  } catch {
    // The path is not a symbolic link, or does not exist yet.
  }
  return target;
}

async function removeIfPossible(draft: string): Promise<void> {
  try {
    await unlink(draft);
  } catch {
    // Usually the temporary file has been renamed. A leftover one is harmless.
  }
}

/** Syncs a folder, because a new file name is not durable until then. */
async function syncFolder(path: string): Promise<void> {
  try {
    const folder = await open(path, "r");
    await folder
      .sync()
      .catch(explainSyncFailure)
      .finally(() => folder.close());
  } catch (error) {
    if (isDenial(error))
      warnOnce(
        `cannot sync the folder ${path}, so a power loss may undo what was just created in it: allow this process to read it`,
      );
    else if (!unsupported.includes((error as NodeJS.ErrnoException).code)) throw error;
  }
}

/** Whether an error of a folder's sync only says that the system has no such thing. */
export function isUnsupportedSync(error: unknown): boolean {
  return unsupported.includes((error as NodeJS.ErrnoException).code);
}

/** Rethrows the error of a sync. No flag of Node.js allows a sync that its permission model forbids. */
export function explainSyncFailure(cause: unknown): never {
  if (!isDenial(cause)) throw cause;
  throw new Error(
    "this runtime's permission model forbids fsync, so nothing can be stored durably: run the process that stores data without --permission",
    { cause },
  );
}
