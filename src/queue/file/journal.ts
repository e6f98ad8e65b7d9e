/** Keeps a replica's state in an append-only log, with group commit and compaction. */

import { HearsayError } from "../../api/errors.js";
import { backoffMs } from "../../core/timing/backoff.js";
import type { Writable } from "../../core/writable.js";
import { fileTrouble } from "../../storage/file-trouble.js";
import { Backlog, type Change } from "../model/backlog.js";
import { pageMaxBytes, sourceOf, takePage } from "../model/pages.js";
import type { QueueRecord } from "../model/records.js";
import { Store } from "../model/store.js";
import { asBuffer } from "../protocol/codec.js";
import type { QueueStorage } from "../types.js";
import {
  blockOf,
  type FileCondition,
  headOf,
  isCurrentFile,
  markerOf,
  networkBlockOf,
  newMarker,
  readBlocks,
} from "./format.js";
import { asLocked, goneMessage, type LockedStorage, lockLostMessage } from "./locked-storage.js";
import { type FileOwner, mustFit, mustOwn, validate } from "./validate.js";
import { Watchdog } from "./watchdog.js";

/** The file is compacted when it exceeds twice the state by this much. */
const slackBytes = 4_194_304;
/** The limit for the pages of one write, because they are all encoded in one turn of the event loop. */
const writePagesMax = 8;
const retryFirstMs = 1_000;
const retryMaxMs = 10_000;
/** Checking the lock takes a system call, so between writes the last result is trusted for this long. */
const lockTrustMs = 100;

/** What a journal needs of its replica. */
export interface JournalOwner extends FileOwner {
  readonly store: Store;
  /** `position` or `error` has changed. */
  progressed(): void;
  report(message: string): void;
  /** Merges the state that another process has left in the file into the replica's store. */
  absorb(state: Store): void;
}

/** Writes one replica's changes to its file, and rewrites the whole file after a failure. */
export class Journal {
  readonly #writable: Writable<Journal> = this;
  /**
   * The number of appended records that are on disk, or that no longer wait for the disk because of an {@link error}.
   */
  readonly position: number = 0;
  readonly appended: number = 0;
  /** Set from a failed write until the whole state is on disk again. */
  readonly error: HearsayError | undefined;
  /** `lost`: this process no longer has the lock. `taken`: the last try to regain the lock has found another owner. */
  readonly lock: "held" | "lost" | "taken" = "held";
  /** How far the queue's clock is ahead of the machine's, according to the last `clock` record. */
  readonly skewMs: number = 0;
  readonly #storage: QueueStorage;
  readonly #locked: LockedStorage | undefined;
  #lockCheckedAt = Number.NEGATIVE_INFINITY;
  readonly #watchdog: Watchdog;
  readonly #owner: JournalOwner;
  #marker = newMarker();
  #pending = new Backlog();
  #fileBytes = 0;
  /** The bytes that are in the file, but may not be on disk. */
  #unsyncedBytes = 0;
  /** The {@link position} that the last {@link flush} has asked for. */
  #flushedAt = 0;
  /**
   * Set once {@link writeUnsynced} is used. An asynchronous `append` would block it, so commits then also write
   * synchronously, and sync afterwards.
   */
  #writesUnsynced = false;
  /** Whether an `append` or a rewrite is under way, which no other write may overtake. */
  #isOccupied = false;
  /** Set from the deletion of the file until it is opened again. */
  #released: Promise<void> | undefined;
  /**
   * - `current`: changes are appended to the file.
   * - `stale`: the file must be rewritten.
   * - `waiting`: a write has failed, and the file is rewritten after a backoff.
   * - `deleted`: the next change creates the file again.
   */
  #state: "current" | "stale" | "waiting" | "deleted" | "closed" = "stale";
  #writing: Promise<void> | undefined;
  #wasRead = false;
  #failures = 0;
  /**
   * The number of jobs that were read from a damaged file. Set until that file is set aside, which a full disk can
   * delay.
   */
  #recoveredJobs: number | undefined;
  #cancelRetry: (() => void) | undefined;

  constructor(storage: QueueStorage, owner: JournalOwner) {
    this.#storage = storage;
    this.#locked = asLocked(storage);
    this.#watchdog = new Watchdog(storage, owner.schedule);
    this.#owner = owner;
  }

  /** Restores the state and replaces the file. @throws HearsayError `storage` */
  async open(): Promise<void> {
    const content = await this.#take().catch((error) => Promise.reject(this.#failure("open", error)));
    try {
      const isReusable = await this.#restore(content, this.#owner.store);
      this.#fileBytes = content.length;
      await (isReusable && !this.#needsRewrite ? this.#copy(content) : this.#rewrite()).catch((error) => {
        // Working off the backlog may be what frees the disk.
        if (error?.code !== "ENOSPC" && error?.code !== "EDQUOT") throw error;
        this.#fail(error);
      });
      this.#wasRead = true;
    } catch (error) {
      await this.close();
      throw this.#failure("open", error as Error);
    }
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  /** Queues a change that the store has applied. A group shares one block, whose checksum makes it atomic. */
  append(change: Change, bytes?: number): void {
    if (!("type" in change) && change.length === 0) return;
    const isClock = "type" in change && change.type === "clock";
    if (isClock) this.#writable.skewMs = change.skewMs;
    if (isClock && this.#state === "deleted") return;
    if (this.#state === "deleted") this.#state = "stale";
    this.#writable.appended += "type" in change ? 1 : change.length;
    if (this.#state !== "waiting") this.#pending.push(change, bytes);
    if (this.error !== undefined) this.#writable.position = this.appended;
  }

  /** Starts to write the queued records. Records that arrive during a write share the next write. */
  flush(): void {
    this.#flushedAt = this.appended;
    if (this.#hasWork) this.#writing ??= this.#writeAll();
  }

  /**
   * Writes the queued records so that they survive the end of this process, without waiting for the disk.
   *
   * @returns false if only {@link flush} can write them now
   */
  writeUnsynced(): boolean {
    if (this.#locked?.write === undefined || this.#state !== "current" || this.error !== undefined) return false;
    this.#writesUnsynced = true;
    if (this.#isOccupied || this.#pending.bytes > pageMaxBytes || this.#owner.schedule.isEnded) return false;
    try {
      this.#write();
      return true;
    } catch (error) {
      this.#fail(error as Error);
      return false;
    }
  }

  /**
   * Sets {@link error} if another process has taken the file. A write checks the lock by itself, so this is for the
   * time between writes.
   */
  checkLock(): void {
    if (this.#locked === undefined || this.lock !== "held" || this.#writing !== undefined) return;
    if (this.#released !== undefined) return;
    const { now } = this.#owner.schedule;
    if (now - this.#lockCheckedAt < lockTrustMs) return;
    this.#lockCheckedAt = now;
    if (!this.#locked.isHeld()) this.#fail(new Error(lockLostMessage));
  }

  /** Sets {@link error} if the file has been deleted, so that the retry writes it again. */
  checkFile(): void {
    if (this.#state === "current" && this.#writing === undefined && this.#locked?.isDeleted?.())
      this.#fail(new Error(goneMessage));
  }

  /**
   * Deletes and closes the file of a queue that has nothing to keep. It does nothing while changes are being written.
   */
  deleteFile(): void {
    if (this.#state !== "current" || this.#writing !== undefined || this.position < this.appended) return;
    try {
      if (this.#locked?.delete === undefined) return;
      this.#locked.delete();
      this.#state = "deleted";
      this.#released = this.#storage.close().catch((error) => this.#reportUnclosed(error));
    } catch {
      // Windows can't delete an open file, and a write reports any other cause.
    }
  }

  /** Writes the whole state, because the store has changed without `append`. A failure sets {@link error}. */
  async rewrite(): Promise<void> {
    if (this.#state === "current") this.#retry();
    await this.#writing;
  }

  /**
   * Writes the remaining changes and closes the file. After a failed write it tries once more, unless the process
   * counts as killed.
   */
  async close(): Promise<void> {
    if (this.#state === "closed") return;
    // A file that was refused must stay as it is.
    if (this.#wasRead) this.flush();
    // `checkFile` skips its check during a write, so the write must end first.
    if (this.#writing !== undefined) await this.#writing;
    this.checkFile();
    if (this.#state === "waiting") this.#retry();
    if (this.#writing !== undefined) await this.#writing;
    this.#state = "closed";
    this.#cancelRetry?.();
    await this.#watchdog.close().catch((error) => this.#reportUnclosed(error));
  }

  #reportUnclosed(error: Error): void {
    this.#owner.report(this.#failure("close", error).message);
  }

  get #hasWork(): boolean {
    if (this.#owner.schedule.isEnded) return false;
    if (this.#state !== "current") return this.#state === "stale";
    return this.#pending.size > 0 || (this.#unsyncedBytes > 0 && this.position < this.#flushedAt) || this.#needsRewrite;
  }

  get #needsRewrite(): boolean {
    return this.#fileBytes > 2 * this.#owner.store.snapshotBytes + slackBytes;
  }

  /**
   * Opens the file. Taking its lock stops the process that has it, so an unusable file is refused before the lock is
   * taken.
   */
  async #take(): Promise<Buffer> {
    const preview = await this.#locked?.peek();
    if (preview !== undefined) await validate(asBuffer(preview), this.#owner);
    return asBuffer(await this.#storage.open());
  }

  /**
   * Regains a lost lock. The other process may have added and finished jobs, so the file is read again before it is
   * rewritten.
   */
  async #retake(): Promise<void> {
    this.#writable.lock = this.#locked!.isFree() ? "lost" : "taken";
    if (this.lock === "taken") throw new Error(lockLostMessage);
    await this.#reopen();
  }

  async #reopen(): Promise<void> {
    await this.#released;
    this.#released = undefined;
    const content = await this.#take();
    const state = new Store();
    try {
      await this.#restore(content, state);
    } catch (error) {
      await this.#storage.close().catch((unclosed) => this.#reportUnclosed(unclosed));
      throw error;
    }
    this.#owner.absorb(state);
  }

  /** @returns whether this release could have written the file just as it is */
  async #restore(file: Buffer, store: Store): Promise<boolean> {
    const { schedule, report } = this.#owner;
    const { path } = this.#storage;
    mustOwn(file, this.#owner);
    let condition = "intact" as FileCondition;
    let { skewMs } = this;
    function* blocks(): Iterable<readonly QueueRecord[]> {
      const source = readBlocks(file);
      let block = source.next();
      for (; !block.done; block = source.next()) {
        for (const record of block.value) if (record.type === "clock") skewMs = record.skewMs;
        yield block.value;
      }
      condition = block.value;
    }
    for (const _ of store.load(blocks())) {
      // A busy queue has a block for each job, and an `await` would take longer than that block.
      const turn = schedule.slices.turnIfOver();
      if (turn !== undefined) await turn;
    }
    this.#writable.skewMs = skewMs;
    mustFit(store, this.#owner);
    if (this.#locked?.wasEmpty) report(`${path} had no bytes, so any jobs that it held must come from other replicas`);
    if (condition === "torn") report(`${path} ends with an incomplete write, which was discarded`);
    if (condition !== "damaged") return condition === "intact" && isCurrentFile(file, this.#owner.network);
    store.markIncomplete();
    this.#recoveredJobs = store.size;
    return false;
  }

  async #setAside(): Promise<void> {
    const { report } = this.#owner;
    const { path } = this.#storage;
    const aside = await this.#storage.setAside();
    const recovered = this.#recoveredJobs;
    this.#recoveredJobs = undefined;
    report(
      `${path} is damaged, and was set aside as ${aside}. ${recovered} jobs were recovered from it; any others must come from other replicas`,
    );
  }

  async #writeAll(): Promise<void> {
    do {
      const rewrites = this.#state === "stale" || this.#needsRewrite;
      this.#isOccupied = rewrites || !this.#writesUnsynced || this.#pending.bytes > pageMaxBytes;
      const write = rewrites ? this.#rewrite() : this.#isOccupied ? this.#commit() : this.#writeAndSync();
      await write.catch((error) => this.#fail(error));
      this.#isOccupied = false;
      if (this.error !== undefined && this.#state === "current") this.#recover();
    } while (this.#hasWork);
    this.#writing = undefined;
  }

  #write(): void {
    if (this.#pending.size === 0) return;
    const block = blockOf(this.#pending.take(pageMaxBytes), this.#marker);
    this.#locked!.write!(block);
    this.#fileBytes += block.length;
    this.#unsyncedBytes += block.length;
  }

  async #writeAndSync(): Promise<void> {
    this.#write();
    const position = this.appended;
    await this.#sync();
    this.#advance(position);
  }

  async #sync(): Promise<void> {
    const bytes = this.#unsyncedBytes;
    this.#unsyncedBytes = 0;
    await this.#watchdog.sync(() => this.#locked!.sync!(), bytes);
  }

  /**
   * An unsynced write may have failed meanwhile and moved {@link position} further, so the position never goes back.
   */
  #advance(position: number): void {
    this.#writable.position = Math.max(this.position, position);
    this.#owner.progressed();
  }

  /** Appends and syncs the next pending changes. @returns the appended bytes */
  async #commit(): Promise<Uint8Array> {
    const blocks: Uint8Array[] = [];
    while (this.#pending.size > 0 && blocks.length < writePagesMax)
      blocks.push(blockOf(this.#pending.take(pageMaxBytes), this.#marker));
    const bytes = blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks);
    const position = this.appended - this.#pending.size;
    // An `append` need not sync more than its own bytes.
    if (this.#unsyncedBytes > 0) await this.#sync();
    await this.#watchdog.append(bytes);
    this.#fileBytes += bytes.length;
    this.#advance(position);
    return bytes;
  }

  async #rewrite(): Promise<void> {
    if (this.lock !== "held") await this.#retake();
    else if (this.#released !== undefined) await this.#reopen();
    if (this.#recoveredJobs !== undefined) await this.#setAside();
    this.#fileBytes = await this.#watchdog.replace(this.#compacted());
    this.#state = "current";
    if (this.#unsyncedBytes > 0 && this.error === undefined) this.#advance(this.appended - this.#pending.size);
    this.#unsyncedBytes = 0;
  }

  /**
   * Replaces the file with a copy of itself. Its last owner may only be stalled, and must not append to the file in
   * use. A copy is faster than a snapshot.
   */
  async #copy(content: Buffer): Promise<void> {
    this.#marker = markerOf(content);
    async function* chunks(): AsyncIterable<Uint8Array> {
      yield content;
    }
    await this.#watchdog.replace(chunks());
    this.#state = "current";
  }

  /**
   * The chunks of a compacted file. Between two pages, commits continue in the old file, so a large compaction does not
   * hold up `add`.
   */
  async *#compacted(): AsyncIterable<Uint8Array> {
    const { name, network, store } = this.#owner;
    const { isCleared, history, vote } = store;
    const snapshot = sourceOf(store.snapshot());
    const committed: Uint8Array[] = [];
    yield Buffer.concat([
      headOf(name, this.#marker),
      networkBlockOf(network, this.#marker),
      blockOf([{ type: "clock", skewMs: this.skewMs }], this.#marker),
    ]);
    while (snapshot.first !== undefined) {
      yield blockOf(takePage(snapshot, pageMaxBytes), this.#marker);
      // A page may show part of a group, so the new file must not take the old one's place without the rest.
      const { appended } = this;
      while (this.#state === "current" && this.#pending.size > 0 && this.position < appended)
        committed.push(await this.#commit());
    }
    if (isCleared) yield blockOf([{ type: "clear" }], this.#marker);
    yield blockOf([vote, { type: "history", spans: history }], this.#marker);
    yield Buffer.concat([blockOf([], this.#marker), ...committed]);
  }

  /**
   * Handles a failed write. The file's tail is then unknown, so nothing more is appended, and the file is rewritten
   * after a backoff.
   */
  #fail(cause: Error): void {
    const error = this.#failure("write", cause);
    this.#writable.error = error;
    this.#state = "waiting";
    this.#pending = new Backlog();
    this.#writable.position = this.appended;
    const wasHeld = this.lock === "held";
    if (this.#locked?.isHeld() !== false) this.#writable.lock = "held";
    else if (wasHeld) this.#writable.lock = "lost";
    if (this.#owner.schedule.isEnded) return;
    if (this.#failures++ === 0 || (wasHeld && this.lock !== "held")) this.#owner.report(error.message);
    const pauseMs = this.lock === "held" ? backoffMs(this.#failures - 1, retryFirstMs, retryMaxMs) : retryFirstMs;
    this.#cancelRetry?.();
    this.#cancelRetry = this.#owner.schedule.after(pauseMs, () => this.#retry());
    this.#owner.progressed();
  }

  #retry(): void {
    this.#cancelRetry?.();
    this.#state = "stale";
    this.flush();
  }

  #recover(): void {
    this.#writable.error = undefined;
    this.#writable.lock = "held";
    this.#failures = 0;
    this.#writable.position = this.appended - this.#pending.size;
    this.#owner.report(`${this.#storage.path} can be written again`);
    this.#owner.progressed();
  }

  #failure(action: string, cause: Error): HearsayError {
    return new HearsayError("storage", `cannot ${action} ${this.#storage.path}: ${fileTrouble(cause)}`, { cause });
  }
}
