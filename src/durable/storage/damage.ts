/** SQLite has no checksums, and a flipped bit would give a wrong answer in silence. So rows and entries carry their own. */
import { crc32 } from "node:zlib";

/** Stored bytes are not what was written. The replica stops, and is refilled or set aside. */
export class DamageError extends Error {
  override readonly name = "DamageError";
}

/** Another process has taken the files, or they were deleted. */
export class FencedError extends Error {
  override readonly name = "FencedError";
}

/** A received snapshot is incomplete, or not what was sent. The receiver's own storage is intact. */
export class BadSnapshotError extends Error {
  override readonly name = "BadSnapshotError";
}

/** Whether an error is a {@link DamageError}, or says that SQLite has found a database corrupt. */
export function isDamage(error: unknown): boolean {
  if (error instanceof DamageError) return true;
  // Deno gives some errors no `errcode`, and SQLite has no code of its own for a bad number in its header.
  const { code, message } = (error ?? {}) as NodeJS.ErrnoException;
  // No safe integer is refused like this, and we store no others. It is thrown before the row's checksum can be checked.
  if (code === "ERR_OUT_OF_RANGE") return /too large to be represented as a JavaScript number/.test(message);
  const texts =
    /^(?:database disk image is malformed|malformed database schema|file is not a database|unsupported file format)/;
  return code === "ERR_SQLITE_ERROR" && texts.test(message);
}

/** Whether an error of the file system or of SQLite says that the disk is full. */
export function isDiskFull(error: unknown): boolean {
  const { code, message } = (error ?? {}) as NodeJS.ErrnoException;
  return code === "ENOSPC" || code === "EDQUOT" || (code === "ERR_SQLITE_ERROR" && /disk is full/.test(message));
}

/** Throws a {@link FencedError} unless this process holds the files. */
export function mustHold(files: { readonly path: string; isHeld(): boolean }): void {
  if (!files.isHeld()) throw fencedError(files.path);
}

/** The error for files that this process no longer holds. */
export function fencedError(path: string): FencedError {
  return new FencedError(`another process has taken over the files${path && ` in ${path}`}, or they were deleted`);
}

/** The checksum of a row's columns. */
export function checksumOf(...columns: readonly (string | number | Uint8Array | null)[]): number {
  let sum = 0;
  let text = "";
  for (const column of columns) {
    if (column instanceof Uint8Array) {
      sum = crc32(column, sum);
      text += `${column.length},`;
    } else text += `${column},`;
  }
  return crc32(text, sum);
}
