/** Keeps a replica's state in an append-only log, with group commit and compaction. */
import { HearsayError } from "../../api/errors.js";
import { backoffMs } from "../../core/timing/backoff.js";
import type { Writable } from "../../core/writable.js";
import { fileTrouble } from "../../storage/file-trouble.js";
import { Backlog, type Change } from "../model/backlog.js";
import { pageMaxBytes, sourceOf, takePage } from "../model/pages.js";
import { Store } from "../model/store.js";
import { asBuffer } from "../protocol/codec.js";
import type { QueueStorage } from "../types.js";
import { blockOf, headOf, networkBlockOf, newMarker, readBlocks } from "./format.js";
import { asLocked, type LockedStorage, lockLostMessage } from "./locked-storage.js";
import { type FileOwner, mustFit, mustOwn, validate } from "./validate.js";
import { Watchdog } from "./watchdog.js";

/** The file is compacted when it exceeds twice the state by this much. */
const slackBytes = 4_194_304;
/** Pages in one write, which are encoded in one turn of the event loop. */
const writePagesMax = 8;
const retryFirstMs = 1_000;
const retryMaxMs = 10_000;
/** Checking the lock takes a system call, so between writes it is trusted for this long. */
const lockTrustMs = 100;

/** What a journal needs of its replica. */
export interface JournalOwner extends FileOwner {
  readonly store: Store;
  /** `position` or `error` has changed. */
  progressed(): void;
  report(message: string): void;
  /** Takes in what another process has left in the file. */
  absorb(state: Store): void;
}

/** The log of one replica. */
export class Journal {
  readonly #writable: Writable<Journal> = this;
  /** Number of appended records that are on disk, or that {@link error} has kept from it. */
  readonly position: number = 0;
  readonly appended: number = 0;
  /** Set from a failed write until the whole state is on disk again. */
  readonly error: HearsayError | undefined;
  /** `lost`: the lock is not this process's. `taken`: the last try to regain it has found another owner. */
  readonly lock: "held" | "lost" | "taken" = "held";
  /** The last `clock` record. */
  readonly skewMs: number = 0;
  readonly #storage: QueueStorage;
  readonly #locked: LockedStorage | undefined;
  #lockCheckedAt = Number.NEGATIVE_INFINITY;
  readonly #watchdog: Watchdog;
  readonly #owner: JournalOwner;
  readonly #marker = newMarker();
  #pending = new Backlog();
  #fileBytes = 0;
  /** `stale`: the file must be rewritten. `waiting`: the same, but only after a backoff. `deleted`: at the next change. */
  #state: "current" | "stale" | "waiting" | "deleted" | "closed" = "stale";
  #writing: Promise<void> | undefined;
  #wasRead = false;
  #failures = 0;
  /** Set until a damaged file is set aside, which a full disk can delay: the jobs that were read from it. */
  #recoveredJobs: number | undefined;
  #cancelRetry: (() => void) | undefined;

  constructor(storage: QueueStorage, owner: JournalOwner) {
    this.#storage = storage;
    this.#locked = asLocked(storage);
    this.#watchdog = new Watchdog(storage, owner.schedule);
    this.#owner = owner;
  }

  /** Restores the state and rewrites the file. @throws HearsayError `storage` */
  async open(): Promise<void> {
    const content = await this.#take().catch((error) => Promise.reject(this.#failure("open", error)));
    try {
      await this.#restore(content, this.#owner.store);
      await this.#rewrite().catch((error) => {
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

  /** Starts to write the queued records. Those that come during a write share the next one. */
  flush(): void {
    if (this.#hasWork) this.#writing ??= this.#writeAll();
  }

  /** Fails if another process has taken the file. A write finds that out by itself. */
  checkLock(): void {
    if (this.#locked === undefined || this.lock !== "held" || this.#writing !== undefined) return;
    const { now } = this.#owner.schedule;
    if (now - this.#lockCheckedAt < lockTrustMs) return;
    this.#lockCheckedAt = now;
    if (!this.#locked.isHeld()) this.#fail(new Error(lockLostMessage));
  }

  /** Fails if the file is gone, so that it is written again. */
  checkFile(): void {
    if (this.#state === "current" && this.#writing === undefined && this.#locked?.isDeleted?.())
      this.#fail(new Error("it was deleted or replaced"));
  }

  /** Deletes the file of a queue that has nothing to keep, unless it is being written. */
  deleteFile(): void {
    if (this.#state !== "current" || this.#writing !== undefined || this.#pending.size > 0) return;
    try {
      this.#locked?.delete?.();
      this.#state = "deleted";
    } catch {
      // Windows can't delete an open file, and a write reports any other cause.
    }
  }

  /** Writes the whole state, because the store has changed without `append`. A failure sets {@link error}. */
  async rewrite(): Promise<void> {
    if (this.#state === "current") this.#retry();
    await this.#writing;
  }

  /** Writes what is left, with a last try after a failure, unless the process counts as killed. */
  async close(): Promise<void> {
    if (this.#state === "closed") return;
    // A file that was refused must stay as it is.
    if (this.#wasRead) this.flush();
    // Only the end of that write may show that the file is gone.
    if (this.#writing !== undefined) await this.#writing;
    this.checkFile();
    if (this.#state === "waiting") this.#retry();
    if (this.#writing !== undefined) await this.#writing;
    this.#state = "closed";
    this.#cancelRetry?.();
    await this.#watchdog.close().catch((error) => this.#owner.report(this.#failure("close", error).message));
  }

  get #hasWork(): boolean {
    if (this.#owner.schedule.isEnded) return false;
    return this.#state === "stale" || (this.#state === "current" && (this.#pending.size > 0 || this.#needsRewrite));
  }

  get #needsRewrite(): boolean {
    return this.#fileBytes > 2 * this.#owner.store.snapshotBytes + slackBytes;
  }

  /** Taking the lock stops the process that has it, so a file that this one would refuse is refused before. */
  async #take(): Promise<Buffer> {
    const preview = await this.#locked?.peek();
    if (preview !== undefined) await validate(asBuffer(preview), this.#owner);
    return asBuffer(await this.#storage.open());
  }

  /** The other process may have added and finished jobs, so the file is read again before it is rewritten. */
  async #retake(): Promise<void> {
    this.#writable.lock = this.#locked!.isFree() ? "lost" : "taken";
    if (this.lock === "taken") throw new Error(lockLostMessage);
    const content = await this.#take();
    const state = new Store();
    try {
      await this.#restore(content, state);
    } catch (error) {
      await this.#storage.close();
      throw error;
    }
    this.#owner.absorb(state);
  }

  async #restore(file: Buffer, store: Store): Promise<void> {
    const { schedule, report } = this.#owner;
    const { path } = this.#storage;
    mustOwn(file, this.#owner);
    const blocks = readBlocks(file);
    let block = blocks.next();
    for (; !block.done; block = blocks.next()) {
      for (const record of block.value) {
        if (record.type === "clock") this.#writable.skewMs = record.skewMs;
        else store.apply(record);
      }
      await schedule.slices.turnIfOver();
    }
    mustFit(store, this.#owner);
    if (this.#locked?.wasEmpty) report(`${path} had no bytes, so any jobs that it held must come from other replicas`);
    if (block.value === "torn") report(`${path} ends with an incomplete write, which was discarded`);
    if (block.value !== "damaged") return;
    store.markIncomplete();
    this.#recoveredJobs = store.size;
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
      const write = this.#state === "stale" || this.#needsRewrite ? this.#rewrite() : this.#commit();
      await write.catch((error) => this.#fail(error));
      if (this.error !== undefined && this.#state === "current") this.#recover();
    } while (this.#hasWork);
    this.#writing = undefined;
  }

  /** @returns the bytes that it has appended */
  async #commit(): Promise<Uint8Array> {
    const blocks: Uint8Array[] = [];
    while (this.#pending.size > 0 && blocks.length < writePagesMax)
      blocks.push(blockOf(this.#pending.take(pageMaxBytes), this.#marker));
    const bytes = blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks);
    const position = this.appended - this.#pending.size;
    await this.#watchdog.append(bytes);
    this.#fileBytes += bytes.length;
    this.#writable.position = position;
    this.#owner.progressed();
    return bytes;
  }

  async #rewrite(): Promise<void> {
    if (this.lock !== "held") await this.#retake();
    if (this.#recoveredJobs !== undefined) await this.#setAside();
    this.#fileBytes = await this.#watchdog.replace(this.#compacted());
    this.#state = "current";
  }

  /** Commits continue in the old file between two pages, so a large compaction does not hold up `add`. */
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

  /** After a failed sync, the file's tail is unknown. So nothing is appended to it again. */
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
