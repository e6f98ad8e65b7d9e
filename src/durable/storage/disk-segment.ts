/** Appends to a segment of the log on a real disk, so that a sync costs as little as possible. */
import { closeSync, fdatasync } from "node:fs";
import { isDiskFull } from "./damage.ts";
import { syncFile, writeAt } from "./disk-io.ts";
import { ignoreFailure, type WritableFile } from "./files.ts";
import type { Reserve } from "./reserve.ts";

/**
 * A sync that makes a file longer also has to commit the file system's journal. So small writes go into zeros that were
 * written ahead of them. Large ones would only be written twice. Old segments are not used again for this, because a
 * fenced holder may still write to them.
 */
const zeros = new Uint8Array(256 * 1_024);
const smallWriteMaxBytes = 16 * 1_024;

/**
 * The thread pool lets this thread work during a sync, but the way there and back takes time. A lone caller has no
 * other work, and its sync covers few bytes. So such a sync blocks, as long as the disk has been quick.
 */
const blockingMaxBytes = 2_048;
const blockingMaxMs = 2;

/** The segment that is being written. */
export class DiskSegment implements WritableFile {
  readonly #descriptor: number;
  readonly #reserve: Reserve;
  #size: number;
  #filledSize: number;
  #unsyncedBytes = 0;
  #lastSyncMs = 0;
  #isSyncing = false;
  #isClosed = false;

  constructor(descriptor: number, size: number, reserve: Reserve) {
    this.#descriptor = descriptor;
    this.#size = this.#filledSize = size;
    this.#reserve = reserve;
  }

  append(bytes: Uint8Array): void {
    this.#reserve.spendOn(() => writeAt(this.#descriptor, bytes, this.#size));
    this.#size += bytes.length;
    this.#unsyncedBytes += bytes.length;
    if (this.#size > this.#filledSize && this.#unsyncedBytes <= smallWriteMaxBytes) this.#fillAhead();
  }

  sync(done: (error?: Error) => void): void {
    const isBlocking = this.#unsyncedBytes <= blockingMaxBytes && this.#lastSyncMs <= blockingMaxMs;
    const startedAt = performance.now();
    const end = (error?: Error | null): void => {
      this.#lastSyncMs = performance.now() - startedAt;
      this.#isSyncing = false;
      if (this.#isClosed) ignoreFailure(() => closeSync(this.#descriptor));
      done(error ?? undefined);
    };
    this.#unsyncedBytes = 0;
    this.#isSyncing = true;
    let failure: Error | undefined;
    try {
      if (!isBlocking) return void fdatasync(this.#descriptor, end);
      syncFile(this.#descriptor);
    } catch (error) {
      failure = error as Error;
    }
    end(failure);
  }

  syncNow(): void {
    this.#unsyncedBytes = 0;
    syncFile(this.#descriptor);
  }

  close(): void {
    this.#isClosed = true;
    // The number of the descriptor could be given to another file before the thread pool uses it.
    if (!this.#isSyncing) closeSync(this.#descriptor);
  }

  /** The zeros are no more than the records, so that a log that has almost nothing stays small. */
  #fillAhead(): void {
    if (this.#reserve.isMissing) return;
    const ahead = zeros.subarray(0, this.#size);
    this.#filledSize = this.#size + ahead.length;
    try {
      writeAt(this.#descriptor, ahead, this.#size);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
  }
}
