/**
 * Space that is kept for a full disk. Deleting rows takes space at first, and so does storing a job's result. Without a
 * reserve, a full disk would therefore stay full.
 */
import { randomBytes } from "node:crypto";
import { closeSync, openSync, statfsSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { mayReadFreeSpace } from "../../peer/net/platform/permissions.ts";
import { removeFile } from "../../peer/storage/remove-file.ts";
import { isDiskFull } from "./damage.ts";
import { fileMode, writeAt } from "./disk-io.ts";

const mebibyte = 2 ** 20;

/** The reserve grows by no more than this at a time, so that nobody waits long for it. */
const stepBytes = 4 * mebibyte;

/** Where the free space is unknown, only an attempt shows whether the reserve fits. That is made this often. */
const retryIntervalMs = 1_000;

/** It must be enough for a checkpoint, which is due when the database has grown by an eighth, and for some commits. */
const targetBytesOf = (databaseBytes: number): number =>
  Math.min(64, Math.max(1, Math.ceil(databaseBytes / 4 / mebibyte))) * mebibyte;

/** The file `hearsay.reserve`. */
export class Reserve {
  /** Whether the reserve has been released, or there was no space for it. */
  isMissing = false;
  readonly #folder: string;
  readonly #path: string;
  readonly #knowsFreeBytes = mayReadFreeSpace();
  #releasedAt = Number.NEGATIVE_INFINITY;

  constructor(folder: string) {
    this.#folder = folder;
    this.#path = join(folder, "hearsay.reserve");
  }

  /** What an ordinary user can still write to the disk. Infinity if that is unknown. */
  freeBytes(): number {
    if (!this.#knowsFreeBytes) return Number.POSITIVE_INFINITY;
    try {
      const { blocks, bavail, bsize } = statfsSync(this.#folder);
      // Some file systems have no size, and say 0 for everything.
      if (blocks > 0) return bavail * bsize;
    } catch {
      // The file system doesn't tell, or the next write reports what is wrong with it.
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Runs a write that may be repeated. If the disk is full, it gets the reserve. */
  spendOn<Result>(write: () => Result): Result {
    try {
      return write();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.release();
      return write();
    }
  }

  release(): void {
    removeFile(this.#path);
    this.isMissing = true;
    this.#releasedAt = performance.now();
  }

  /** Releases the reserve if less than half of its size is free. */
  releaseIfNeeded(): void {
    if (this.freeBytes() < this.#bytes / 2) this.release();
  }

  /** Releases the reserve, or brings it one step nearer to the size that the database needs. @returns whether steps remain */
  adjust(databaseBytes: number): boolean {
    const [bytes, freeBytes, targetBytes] = [this.#bytes, this.freeBytes(), targetBytesOf(databaseBytes)];
    this.isMissing = bytes === 0;
    if (bytes > 2 * targetBytes) truncateSync(this.#path, targetBytes);
    else if (freeBytes < bytes / 2) this.release();
    else if (bytes < targetBytes && this.#hasRoom(freeBytes + bytes, targetBytes))
      return this.#grow(bytes, Math.min(targetBytes, bytes + stepBytes)) && bytes + stepBytes < targetBytes;
    return false;
  }

  get #bytes(): number {
    return statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** As much again must stay free, or else the reserve would be made and released in turns. */
  #hasRoom(availableBytes: number, targetBytes: number): boolean {
    if (Number.isFinite(availableBytes)) return availableBytes >= 2 * targetBytes;
    return performance.now() - this.#releasedAt >= retryIntervalMs;
  }

  #grow(fromBytes: number, toBytes: number): boolean {
    try {
      const descriptor = openSync(this.#path, "a", fileMode);
      try {
        // A file system that compresses would take no space for zeros.
        writeAt(descriptor, randomBytes(toBytes - fromBytes), fromBytes);
      } finally {
        closeSync(descriptor);
      }
      this.isMissing = false;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      this.release();
    }
    return !this.isMissing;
  }
}
