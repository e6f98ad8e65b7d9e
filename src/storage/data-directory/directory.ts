/** A data directory on a real disk, from the start of a peer to its end. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { DataDirectory, DirectoryLock, ProcessListener } from "../../api/data-directory.js";
import type { StorageReport } from "../../api/events/storage-event.js";
import { createOnce, directoryError, layoutOf, prepareDirectory } from "./layout.js";
import { passLock, readLock } from "./lock.js";
import { Newcomers } from "./newcomers.js";
import { listProcesses, type ProcessEntry, readEntry, removeProcess, runningOf, writeEntry } from "./processes.js";
import { connectTo, ProcessSocket, socketNameOf } from "./sockets.js";

/** File systems can't be watched reliably, and nothing that a check finds is urgent. */
const checkIntervalMs = 2_000;

/** What a directory needs of its peer. */
export interface DirectoryUser {
  readonly network: string;
  /** The generated secret, if the peer uses it. */
  readonly secret: string | undefined;
  /** The peer's entry. Its address and its secrets may change while it runs. */
  entry(): ProcessEntry;
  /** Whether the peer knows a process as a member of its network. */
  knows(process: string): boolean;
  isLinkedTo(process: string): boolean;
  /** Gets the running processes that the peer does not know, after each check. */
  meet(strangers: readonly ProcessEntry[]): void;
  connect(process: ProcessEntry): void;
  readonly report: StorageReport;
}

/** See {@link DataDirectory}. */
export class DiskDirectory implements DataDirectory {
  readonly path: string;
  readonly self: string;
  readonly newcomers: Newcomers;
  readonly #folder: string;
  readonly #user: DirectoryUser;
  readonly #listeners: (() => void)[] = [];
  restores = 0;
  /** The processes that this one has found at its start, and can't reach. */
  readonly unreachable: string[] = [];
  /** The entry as it was last written, in JSON. */
  #written = "";
  #socket: ProcessSocket | undefined;
  #timer: NodeJS.Timeout | undefined;
  #onAsk: (() => void) | undefined;
  #isClosed = false;
  #restoring: Promise<void> | undefined;
  /** The failure of the last check, which is reported once. */
  #failure: string | undefined;

  constructor(path: string, self: string, user: DirectoryUser) {
    this.path = path;
    this.self = self;
    this.#folder = layoutOf(path).processes;
    this.#user = user;
    this.newcomers = new Newcomers(this.#folder, {
      knows: (name) => name === self || user.knows(name),
      isLinkedTo: (name) => name === self || user.isLinkedTo(name),
      isHolder: () => this.#isHolder(),
      connect: (entry) => this.#isClosed || user.connect(entry),
    });
  }

  /** Creates the socket of this process. @throws HearsayError `storage` as a rejection */
  async listen(): Promise<void> {
    try {
      this.#socket = await ProcessSocket.listen(this.#folder, this.self, {
        isHolder: () => this.#isHolder(),
        onAsk: () => this.#onAsk?.(),
      });
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const isUnsupported = code === "ENOTSUP" || code === "EOPNOTSUPP" || code === "EINVAL";
      throw directoryError(
        this.path,
        isUnsupported ? new Error("its file system has no Unix sockets: use a local disk or a volume") : error,
      );
    }
  }

  /**
   * Lists this process, and then reads the list. So of two processes that start together, at least one finds the other.
   *
   * @returns the other processes
   * @throws HearsayError `storage`
   */
  enter(): ProcessEntry[] {
    try {
      this.#writeEntry();
      this.#checkLater();
      return this.#others().flatMap((name) => readEntry(this.#folder, name) ?? []);
    } catch (error) {
      throw directoryError(this.path, error);
    }
  }

  readLock(): DirectoryLock {
    return readLock(this.path);
  }

  passLock(lock: DirectoryLock, to: string | undefined): boolean {
    return passLock(this.path, lock, to);
  }

  maxPauseMsOf(process: string): number | undefined {
    return readEntry(this.#folder, process)?.maxPauseMs;
  }

  connect(process: string, listener: ProcessListener): () => void {
    return connectTo(this.#folder, process, listener);
  }

  askForLock(holder: string): () => void {
    return connectTo(this.#folder, holder, { asker: this.self, onClose() {} });
  }

  get askers(): readonly string[] {
    return this.#socket?.askers ?? [];
  }

  onAsk(listener: () => void): void {
    this.#onAsk = listener;
  }

  disconnectAll(): void {
    this.#socket?.disconnectAll();
  }

  async restore(): Promise<void> {
    // The next check reports a failure.
    await this.#stayListed().catch(() => {});
  }

  get hasUnreachableElders(): boolean {
    return this.unreachable.some((name) => this.maxPauseMsOf(name) !== undefined);
  }

  pauseBeforeJob(): Promise<void> | undefined {
    return this.newcomers.pause();
  }

  onCheck(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** To the others, the process has ended. If it still has the lock, they take it. */
  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#socket?.close();
    removeProcess(this.#folder, this.self);
  }

  #isHolder(): boolean {
    try {
      return this.readLock().holder === this.self;
    } catch {
      // The other process reads the lock again at its next check.
      return true;
    }
  }

  #writeEntry(): void {
    const entry = this.#user.entry();
    writeEntry(this.#folder, entry);
    this.#written = JSON.stringify(entry);
  }

  #others(): string[] {
    return listProcesses(this.#folder).filter((name) => name !== this.self);
  }

  #checkLater(): void {
    this.#timer = setTimeout(async () => {
      await this.#check();
      if (this.#isClosed) return;
      this.#checkLater();
      for (const listener of this.#listeners) listener();
    }, checkIntervalMs);
    this.#timer.unref?.();
  }

  async #check(): Promise<void> {
    const user = this.#user;
    try {
      await this.#stayListed();
      if (!this.#isClosed && JSON.stringify(user.entry()) !== this.#written) this.#writeEntry();
      const strangers = await runningOf(
        this.#folder,
        this.#others().filter((name) => !user.knows(name)),
      );
      this.#failure = undefined;
      if (!this.#isClosed) user.meet(strangers);
    } catch (error) {
      const { message } = directoryError(this.path, error);
      if (message !== this.#failure && !this.#isClosed) user.report("directory-unusable", message);
      this.#failure = message;
    }
  }

  get isListed(): boolean {
    const hasSocket = process.platform === "win32" || existsSync(join(this.#folder, socketNameOf(this.self)));
    return hasSocket && existsSync(join(this.#folder, `${this.self}.json`));
  }

  async #stayListed(): Promise<void> {
    if (this.#restoring === undefined && !this.#isClosed && !this.isListed) {
      const before = this.#socket;
      // A process whose connection ends connects again, and would take this one for ended while it has no socket.
      this.#restoring = this.#restore().finally(() => {
        before?.disconnectAll();
        this.#restoring = undefined;
        // A `close` during the restore has missed the new socket and entry.
        if (this.#isClosed) this.close();
      });
    }
    await this.#restoring;
  }

  /** The jobs are still in the holder's memory, and it needs a directory to write them to. */
  async #restore(): Promise<void> {
    const { network, secret, report } = this.#user;
    this.#socket?.stopListening();
    removeProcess(this.#folder, this.self);
    await prepareDirectory(this.path, network);
    if (secret !== undefined) await createOnce(layoutOf(this.path).secret, `${secret}\n`);
    await this.listen();
    this.#writeEntry();
    this.restores++;
    report(
      "directory-deleted",
      `the data directory ${this.path} was deleted while in use, or a part of it. It has been created again`,
    );
  }
}
