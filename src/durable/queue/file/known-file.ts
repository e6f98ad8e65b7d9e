/**
 * Tells whether a path still leads to the file that this process has left there. The lock keeps out other replicas, but
 * not an operator or a backup tool that moves, replaces or overwrites the file.
 *
 * A difference counts as a failed write. The other file then gets a second name, and the journal rewrites its own.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";

/** The number of leading bytes that are compared, which is enough to include the file's random marker. */
const sampleBytes = 18;

/** What is at the path: the known file, none, or one that this process has not written. */
export type Found = "same" | "none" | "other";

/** The inode, size and first bytes of a file. */
export class KnownFile {
  readonly #path: string;
  readonly #inode: bigint;
  readonly #sample: Buffer | undefined;
  /** The bounds of the file's expected size. They differ during a write, and after a failed one. */
  #minBytes: number;
  #maxBytes: number;
  /** The file's time of change when its first bytes were last compared. */
  #comparedAt: bigint | undefined;

  /**
   * @param bytes - how many this process has just read or written
   * @param mayGrow - whether the file's last owner may still append to it
   * @throws the errors of Node.js
   */
  constructor(path: string, bytes: number, mayGrow = false) {
    this.#path = path;
    this.#inode = statSync(path, { bigint: true }).ino;
    this.#minBytes = bytes;
    this.#maxBytes = mayGrow ? Number.POSITIVE_INFINITY : bytes;
    this.#sample = sampleOf(path, Math.min(bytes, sampleBytes));
  }

  beginAppend(bytes: number): void {
    this.#maxBytes += bytes;
  }

  endAppend(bytes: number): void {
    this.#minBytes += bytes;
  }

  /**
   * Checks which file is at the path. A new timestamp is no proof of a different file, because `touch` and `chmod` also
   * change timestamps.
   *
   * @param isThorough - also detects that a file of the same size was copied over the known file. This is too slow to
   *   do for each write
   * @throws the errors of Node.js
   */
  find(isThorough: boolean): Found {
    const stats = statSync(this.#path, { bigint: true, throwIfNoEntry: false });
    if (stats === undefined) return "none";
    if (stats.ino !== this.#inode || stats.size < this.#minBytes || stats.size > this.#maxBytes) return "other";
    if (!isThorough || this.#sample === undefined || stats.ctimeNs === this.#comparedAt) return "same";
    if (sampleOf(this.#path, this.#sample.length)?.equals(this.#sample) === false) return "other";
    this.#comparedAt = stats.ctimeNs;
    return "same";
  }
}

function sampleOf(path: string, bytes: number): Buffer | undefined {
  try {
    const sample = Buffer.alloc(bytes);
    const descriptor = openSync(path, "r");
    try {
      return sample.subarray(0, readSync(descriptor, sample));
    } finally {
      closeSync(descriptor);
    }
  } catch {
    // A bad sector or a lack of descriptors says nothing about who has written the file.
    return undefined;
  }
}
