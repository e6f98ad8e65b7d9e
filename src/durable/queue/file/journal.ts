/** Keeps a replica's state in an append-only log, with group commit and compaction. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { StorageReport } from "../../../peer/api/events/storage-event.ts";
import { fileTrouble } from "../../../peer/storage/file-trouble.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import { Backlog, type Change } from "../model/backlog.ts";
import { compareHistories, type History } from "../model/history.ts";
import { pageMaxBytes, sourceOf } from "../model/pages.ts";
import type { QueueRecord } from "../model/records.ts";
import { Store } from "../model/store.ts";
import { contentOf, isStore } from "../model/store-name.ts";
import { Damage } from "./damage.ts";
import { type DeletedFile, isDispensable, keptFileMessage, unkeptFileMessage } from "./deleted-files.ts";
import { type FileBytes, inPieces } from "./file-bytes.ts";
import { FileReading, type Restored } from "./file-reading.ts";
import { blockOf, headOf, needsStamp, networkBlockOf, newMarker, stampOf, takeBlocks } from "./format.ts";
import { asLocked, goneMessage, type LockedStorage, lockLostMessage, type OwnStorage } from "./locked-storage.ts";
import { orderedSnapshot } from "./ordered-snapshot.ts";
import type { QueueStorage } from "./queue-folder.ts";
import type { Reader } from "./read-turns.ts";
import { type Compactable, SharedSlack, slackMaxBytes, slackMinBytes } from "./slack.ts";
import { UnsavedResults } from "./unsaved-results.ts";
import type { FileOwner } from "./validate.ts";
import { Watchdog } from "./watchdog.ts";

/** The limit for the pages of one write, because they are all encoded in one turn of the event loop. */
const writePagesMax = 8;
const retryFirstMs = 1_000;
const retryMaxMs = 10_000;
/** Checking the lock takes a system call, so between writes the last result is trusted for this long. */
const lockTrustMs = 100;

const changesKeys = ({ type }: QueueRecord): boolean => type === "value" || type === "keys";

/** What a journal needs of its replica. */
export interface JournalOwner extends FileOwner, Reader {
  readonly store: Store;
  /** `position`, `error` or `damagedFiles` has changed. */
  progressed(): void;
  readonly report: StorageReport;
  /** Merges the state that another process has left in the file into the replica's store. */
  absorb(state: Store): void;
}

/** Writes one replica's changes to its file, and rewrites the whole file after a failure. */
export class Journal implements Compactable {
  readonly #writable: Writable<Journal> = this;
  /**
   * The number of appended records that are on disk, or that no longer wait for the disk because of an {@link error}.
   */
  readonly position: number = 0;
  readonly appended: number = 0;
  /** Set from a failed write until the whole state is on disk again. */
  readonly error: HearsayError | undefined;
  /** Whether a store's keys have changes that are only in memory, because of an {@link error}. */
  readonly lacksKeys: boolean = false;
  /** `lost`: this process no longer has the lock. `taken`: the last try to regain the lock has found another owner. */
  readonly lock: "held" | "lost" | "taken" = "held";
  /** How far the queue's clock is ahead of the machine's, according to the last `clock` record. */
  readonly skewMs: number = 0;
  readonly #storage: OwnStorage;
  readonly #locked: LockedStorage | undefined;
  #lockCheckedAt = Number.NEGATIVE_INFINITY;
  readonly #watchdog: Watchdog;
  readonly #owner: JournalOwner;
  readonly #reading: FileReading;
  readonly #damage: Damage;
  readonly #slack: SharedSlack;
  #marker = newMarker();
  readonly #pending = new Backlog();
  /** The pages that have left `#pending`, and may not be on disk. */
  readonly #unconfirmed: QueueRecord[][] = [];
  /** Set while there is an {@link error}. */
  #unsaved: UnsavedResults | undefined;
  #fileBytes = 0;
  /** A history that the file is known to have reached. That of the store may include changes that were never written. */
  #writtenHistory: History = [];
  /**
   * The bytes by which the last snapshot exceeded twice its estimated size. No compaction could free them, so they
   * don't count as slack.
   */
  #misjudgedBytes = 0;
  #isCompactionDue = false;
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
  /**
   * - `current`: changes are appended to the file.
   * - `stale`: the file must be rewritten.
   * - `waiting`: a write has failed, and the file is rewritten after a backoff.
   */
  #state: "current" | "stale" | "waiting" | "closed" = "stale";
  /** Set from {@link keepDeleted} until the file has been set aside. */
  #toKeep: DeletedFile | undefined;
  #writing: Promise<void> | undefined;
  /**
   * Set when {@link open} has succeeded. Until then the store lacks jobs and the lock may not be taken yet, so no other
   * method may write the file or judge its lock.
   */
  #wasRead = false;
  #failures = 0;
  #cancelRetry: (() => void) | undefined;

  constructor(storage: QueueStorage, owner: JournalOwner) {
    this.#storage = storage;
    this.#locked = asLocked(storage);
    this.#watchdog = new Watchdog(storage, owner.schedule);
    this.#owner = owner;
    this.#reading = new FileReading(storage, owner);
    this.#damage = new Damage(storage, owner.report);
    this.#slack = SharedSlack.of(owner.schedule);
    this.#locked?.listen?.({
      keptOther: (path) => {
        // If the journal was copying its file, it may have read bytes of the replacement, so it writes a new snapshot.
        this.#isCompactionDue = true;
        owner.report(
          "file-replaced",
          `${storage.path} was replaced while it was in use. ${isStore(owner.name) ? "The store keeps its keys" : "The queue keeps its jobs"}, and the other file is now ${path}. To restore a backup, stop all processes first`,
        );
      },
    });
  }

  /** Restores the state and replaces the file. @throws HearsayError `storage` */
  async open(): Promise<void> {
    let isTaken = false;
    try {
      await this.#reading.take(async (content) => {
        isTaken = true;
        const { head, isReusable } = await this.#restore(content, this.#owner.store);
        this.#fileBytes = content.size;
        const copies = isReusable && this.#slackBytes <= slackMinBytes;
        await (copies ? this.#copy(content, head.marker!) : this.#rewrite()).catch((error) => {
          // A full disk does not prevent opening the queue, because running its jobs may be what frees disk space.
          if (error?.code !== "ENOSPC" && error?.code !== "EDQUOT") throw error;
          this.#fail(error);
        });
      });
      this.#damage.refresh();
      this.#writtenHistory = this.#owner.store.history;
      this.#wasRead = true;
      // The backoff after a full disk may have ended already.
      if (this.#state === "stale") this.flush();
    } catch (error) {
      if (isTaken) await this.close();
      throw this.#failure("open", error as Error);
    }
  }

  /** Whether {@link open} waits for its turn, or is making progress. */
  get isOpening(): boolean {
    return !this.#wasRead && this.#reading.isUnderWay;
  }

  /** See `ReplicaStatus.damagedFiles`. */
  get damagedFiles(): readonly string[] | undefined {
    return this.#damage.paths;
  }

  /** The IDs of the jobs that have ended, but are unfinished in the file because of an {@link error}. */
  unsavedResults(): string[] {
    return this.#unsaved?.ids() ?? [];
  }

  /** Forgets the unsaved results so far, because another replica has them in its file. */
  forgetResults(): void {
    this.#unsaved &&= new UnsavedResults(this.#owner.store, []);
  }

  get isWriting(): boolean {
    return this.#writing !== undefined;
  }

  /** Queues a change that the store has applied. A group shares one block, whose checksum makes it atomic. */
  append(change: Change, bytes?: number): void {
    if (!("type" in change) && change.length === 0) return;
    if ("type" in change && change.type === "clock") this.#writable.skewMs = change.skewMs;
    this.#writable.appended += "type" in change ? 1 : change.length;
    if (this.#state !== "waiting") this.#pending.push(change, bytes);
    if (this.error === undefined) return;
    this.#writable.position = this.appended;
    this.#writable.lacksKeys ||= "type" in change ? changesKeys(change) : change.some(changesKeys);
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
    if (!this.#wasRead || this.#state === "closed") return;
    if (this.#locked === undefined || this.lock !== "held" || this.#writing !== undefined) return;
    const { now } = this.#owner.schedule;
    if (now - this.#lockCheckedAt < lockTrustMs) return;
    this.#lockCheckedAt = now;
    if (!this.#locked.isHeld()) this.#fail(new Error(lockLostMessage));
  }

  /**
   * Detects that an operator has moved, replaced or deleted the file between writes. It then sets {@link error}, so
   * that the retry writes the file again.
   */
  checkFile(): void {
    if (this.#state === "current" && this.#writing === undefined && this.#locked?.isGone?.())
      this.#fail(new Error(this.#locked.isHeld() || this.#locked.isFree() ? goneMessage : lockLostMessage));
    if (this.damagedFiles !== undefined && this.#damage.refresh()) this.#owner.progressed();
  }

  /**
   * Sets the file aside before any further change reaches it, because a deletion is about to empty the store. If that
   * fails, the file stays as it is, and the journal has an {@link error}, unless the file {@link isDispensable}.
   */
  keepDeleted(file: DeletedFile): void {
    if (this.#storage.isReadOnly || this.#state === "closed") return;
    this.#toKeep ??= file;
    if (this.#state === "current") this.#state = "stale";
  }

  /** Whether the file must not be deleted, because {@link keepDeleted} has yet to set it aside. */
  get mustKeepFile(): boolean {
    return this.#toKeep !== undefined;
  }

  /** Rewrites the file without its dead records. */
  compact(): void {
    this.#isCompactionDue = true;
    // The flush runs on this peer's own schedule, because the caller may be the journal of another peer.
    this.#owner.schedule.soon(() => this.flush());
  }

  /** Checks the file, and after a failure tries to write it without waiting for the backoff. */
  async repair(): Promise<void> {
    this.checkFile();
    if (this.#state !== "waiting") return;
    this.#retry();
    await this.#writing;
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
    this.flush();
    // `checkFile` skips its check during a write, so the write must end first.
    if (this.#writing !== undefined) await this.#writing;
    this.checkFile();
    if (this.#state === "waiting") this.#retry();
    // Another write may begin between the end of one and this continuation.
    while (this.#writing !== undefined) await this.#writing;
    this.#state = "closed";
    this.#slack.remove(this);
    this.#cancelRetry?.();
    await this.#watchdog.close().catch((error) => this.#reportUnclosed(error));
  }

  #reportUnclosed(error: Error): void {
    this.#owner.report("file-unusable", this.#failure("close", error).message);
  }

  get #hasWork(): boolean {
    if (!this.#wasRead || this.#owner.schedule.isEnded) return false;
    if (this.#state !== "current") return this.#state === "stale";
    return this.#pending.size > 0 || (this.#unsyncedBytes > 0 && this.position < this.#flushedAt) || this.#needsRewrite;
  }

  get #needsRewrite(): boolean {
    return this.#isCompactionDue || this.#slackBytes > slackMaxBytes;
  }

  get #slackBytes(): number {
    return this.#fileBytes - 2 * this.#owner.store.snapshotBytes - this.#misjudgedBytes;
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
    const state = new Store();
    await this.#reading.take(async (content) => {
      try {
        await this.#restore(content, state);
      } catch (error) {
        await this.#storage.close().catch((unclosed) => this.#reportUnclosed(unclosed));
        throw error;
      }
    });
    // If another process had used the file, its history would have advanced. So a file with an older history is a
    // backup that was restored with its whole folder. It is preserved, because the merge drops those of its jobs that
    // have been removed since.
    if (state.hasData && compareHistories(state.history, this.#writtenHistory) < 0) this.#locked?.keepIfOther?.();
    this.#owner.absorb(state);
  }

  async #restore(file: FileBytes, store: Store): Promise<Restored> {
    const { report } = this.#owner;
    const { path } = this.#storage;
    const restored = await this.#reading.restore(file, store);
    const { condition, head, skewMs = this.skewMs } = restored;
    this.#writable.skewMs = skewMs;
    if (this.#locked?.wasEmpty)
      report(
        "file-empty",
        `${path} had no bytes, so any ${contentOf(this.#owner.name)} that it held must come from other replicas`,
      );
    if (condition === "torn") report("file-torn", `${path} ends with an incomplete write, which was discarded`);
    if (condition === "damaged") this.#damage.found(store, head);
    return restored;
  }

  async #writeAll(): Promise<void> {
    do {
      const rewrites = this.#state === "stale" || this.#needsRewrite;
      this.#isOccupied = rewrites || !this.#writesUnsynced || this.#pending.bytes > pageMaxBytes;
      const write = rewrites ? this.#rewrite() : this.#isOccupied ? this.#commit() : this.#writeAndSync();
      await write.catch((error) => this.#fail(error));
      this.#isOccupied = false;
      if (this.error !== undefined && this.#state === "current") this.#recover();
      if (rewrites && this.#damage.refresh()) this.#owner.progressed();
      this.#slack.update(this, this.#state === "current" && !this.#needsRewrite ? this.#slackBytes : 0);
    } while (this.#hasWork);
    this.#writing = undefined;
  }

  /** Encodes the next pending changes. */
  #takeBlocks(): Uint8Array {
    const blocks: Uint8Array[] = [];
    let bytes = 0;
    while (this.#pending.size > 0 && blocks.length < writePagesMax) {
      const page = this.#pending.take(pageMaxBytes);
      this.#unconfirmed.push(page);
      blocks.push(blockOf(page, this.#marker));
      bytes += blocks.at(-1)!.length;
    }
    if (needsStamp(this.#fileBytes, bytes)) blocks.push(stampOf(this.#owner.name, this.#owner.network, this.#marker));
    return blocks.length === 1 ? blocks[0]! : Buffer.concat(blocks);
  }

  #write(): void {
    if (this.#pending.size === 0) return;
    const block = this.#takeBlocks();
    this.#locked!.write!(block);
    if (this.#pending.size === 0) this.#writtenHistory = this.#owner.store.history;
    this.#fileBytes += block.length;
    this.#unsyncedBytes += block.length;
  }

  async #writeAndSync(): Promise<void> {
    this.#write();
    const position = this.appended;
    const pages = this.#unconfirmed.length;
    await this.#sync();
    this.#unconfirmed.splice(0, pages);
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
    const bytes = this.#takeBlocks();
    const position = this.appended - this.#pending.size;
    const history = this.#pending.size === 0 ? this.#owner.store.history : this.#writtenHistory;
    // An `append` may sync only its own bytes, so earlier unsynced writes are synced first.
    if (this.#unsyncedBytes > 0) await this.#sync();
    await this.#watchdog.append(bytes);
    this.#writtenHistory = history;
    this.#unconfirmed.length = 0;
    this.#fileBytes += bytes.length;
    this.#advance(position);
    return bytes;
  }

  async #rewrite(): Promise<void> {
    if (this.lock !== "held") await this.#retake();
    if (this.#damage.isPending) await this.#damage.setAside();
    // A disk that can't be written at all must not cost a dispensable file, so that one waits for the snapshot's end.
    if (this.#toKeep !== undefined && !isDispensable(this.#toKeep)) await this.#setAsideDeleted(this.#toKeep);
    this.#fileBytes = await this.#watchdog.replace(this.#compacted());
    this.#isCompactionDue = false;
    this.#unconfirmed.length = 0;
    this.#state = this.#toKeep === undefined ? "current" : "stale";
    if (this.#unsyncedBytes > 0 && this.error === undefined) this.#advance(this.appended - this.#pending.size);
    this.#unsyncedBytes = 0;
  }

  /** A call that outlasts its timeout still counts when it returns, or a slow disk would be asked again and again. */
  #setAsideDeleted(file: DeletedFile): Promise<void> {
    const { name, report } = this.#owner;
    const storage = this.#storage;
    return this.#watchdog.sync(async () => {
      let message: string | undefined;
      try {
        message = keptFileMessage(name, await (storage.keepDeleted?.(file.kind) ?? storage.setAside()), file);
      } catch (error) {
        // If an operator has removed the file meanwhile, nothing is left to keep.
        if ((error as NodeJS.ErrnoException | undefined)?.code !== "ENOENT") {
          if (!isDispensable(file)) throw error;
          message = unkeptFileMessage(name, storage.path, error as Error);
        }
      }
      this.#toKeep = undefined;
      if (message !== undefined) report("file-set-aside", message);
    }, this.#fileBytes);
  }

  /**
   * Replaces the file with a copy of itself. Its last owner may only be stalled, and must not append to the file in
   * use. A copy is faster than a snapshot.
   */
  async #copy(content: FileBytes, marker: Uint8Array): Promise<void> {
    this.#marker = marker;
    await this.#watchdog.replace(content.chunks());
    this.#state = "current";
  }

  /**
   * The chunks of a compacted file. Between two pages, commits continue in the old file, so a large compaction does not
   * hold up `add`.
   */
  async *#compacted(): AsyncIterable<Uint8Array> {
    const { name, network, store } = this.#owner;
    const { isCleared, history, vote, voters, entries, snapshotBytes } = store;
    const snapshot = sourceOf(orderedSnapshot(store));
    const clock: QueueRecord = { type: "clock", skewMs: this.skewMs };
    // Losing one sector must not resume a paused queue or end its schedules, so these records are written a second time
    // after the jobs.
    const repeated = sourceOf<QueueRecord>(
      store.size === 0 ? [] : [clock, store.pause, ...entries.ofKind("setting"), ...entries.ofKind("schedule")],
    );
    let bytes = 0;
    const committed: Uint8Array[] = [];
    yield Buffer.concat([
      headOf(name, this.#marker),
      networkBlockOf(network, this.#marker),
      blockOf([clock], this.#marker),
    ]);
    while (snapshot.first !== undefined || repeated.first !== undefined) {
      const blocks = takeBlocks(snapshot.first === undefined ? repeated : snapshot, this.#marker);
      bytes += blocks.length;
      yield blocks;
      // The snapshot reads the live store, so a page may reflect only part of a group of records. The pending changes
      // are committed now, so that the new file contains the whole group before it replaces the old file.
      const { appended } = this;
      while (this.#state === "current" && this.#pending.size > 0 && this.position < appended)
        committed.push(await this.#commit());
    }
    if (isCleared) yield blockOf([{ type: "clear" }], this.#marker);
    yield takeBlocks(
      sourceOf<QueueRecord>([vote, { type: "voters", list: voters }, { type: "history", spans: history }]),
      this.#marker,
    );
    this.#misjudgedBytes = Math.max(0, bytes - 2 * snapshotBytes);
    yield* inPieces([stampOf(name, network, this.#marker), blockOf([], this.#marker), ...committed]);
    // A deletion may have emptied the store during this snapshot, so that only the old file still has all jobs.
    if (this.#toKeep !== undefined) await this.#setAsideDeleted(this.#toKeep);
  }

  /**
   * Handles a failed write. The file's tail is then unknown, so nothing more is appended, and the file is rewritten
   * after a backoff.
   */
  #fail(cause: Error): void {
    const error = this.#failure("write", cause);
    this.#writable.error = error;
    this.#state = "waiting";
    const unwritten = [...this.#unconfirmed.splice(0), this.#pending.take(Number.POSITIVE_INFINITY)].flat();
    this.#unsaved ??= new UnsavedResults(this.#owner.store, unwritten);
    this.#writable.lacksKeys ||= unwritten.some(changesKeys);
    this.#writable.position = this.appended;
    const wasHeld = this.lock === "held";
    if (this.#locked?.isHeld() !== false) this.#writable.lock = "held";
    else if (wasHeld) this.#writable.lock = "lost";
    if (this.#owner.schedule.isEnded) return;
    if (this.#failures++ === 0 || (wasHeld && this.lock !== "held")) this.#owner.report("file-unusable", error.message);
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
    this.#writable.error = this.#unsaved = undefined;
    this.#writable.lacksKeys = false;
    this.#writable.lock = "held";
    this.#failures = 0;
    this.#writable.position = this.appended - this.#pending.size;
    this.#owner.report("file-recovered", `${this.#storage.path} can be written again`);
    this.#owner.progressed();
  }

  #failure(action: string, cause: Error): HearsayError {
    return new HearsayError("storage", `cannot ${action} ${this.#storage.path}: ${fileTrouble(cause)}`, { cause });
  }
}
