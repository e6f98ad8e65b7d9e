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
