/** A data directory on a real disk, from the start of a peer to its end. */

import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type {
  DataDirectory,
  DirectoryLock,
  DirectoryProfile,
  PipeTaker,
  ProcessListener,
} from "../../api/data-directory.ts";
import { HearsayError } from "../../api/errors.ts";
import type { StorageReport } from "../../api/events/storage-event.ts";
import type { MapFolder, MapFolderUser } from "../../api/maps/map-folder.ts";
import { fileTrouble } from "../file-trouble.ts";
import { isOfOlderRelease, type ProcessEntry } from "./entries.ts";
import { hasStored } from "./fence.ts";
import { createOnce, directoryError, isDataDirectory, layoutOf, prepareDirectory } from "./layout.ts";
import { Listing } from "./listing.ts";
import { isHolderName, passLock, readLock } from "./lock.ts";
import { MapFiles } from "./map-files.ts";
import { Newcomers } from "./newcomers.ts";
import type { ProcessList } from "./processes.ts";
import type { ProfileKeeper } from "./profile.ts";
import { readRetiring, writeRetiring } from "./retiring.ts";
import { socketNameOf } from "./sockets.ts";

/**
 * The directory is polled at this interval, because file systems can't be watched reliably. Nothing that a check finds
 * is urgent.
 */
const checkIntervalMs = 2_000;

/** What a directory needs of its peer. */
export interface DirectoryUser {
  readonly network: string;
  /** The generated secret, if the peer uses it. */
  readonly secret: string | undefined;
  readonly profileKeeper: ProfileKeeper;
  /** False if the peer advertises an address, where a proxy may accept its connections. */
  readonly isDialedDirectly: boolean;
  /** The peer's entry. Its address and its secrets may change while it runs. */
  entry(): ProcessEntry;
  /** Whether the peer knows a process as a member of its network. */
  knows(process: string): boolean;
  isLinkedTo(process: string): boolean;
  /** See {@link DataDirectory.hasUnmetElders}. */
  hasUnmetElders(): boolean;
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
  readonly #list: ProcessList;
  readonly #closing = new AbortController();
  readonly #user: DirectoryUser;
  readonly #listeners: (() => void)[] = [];
  readonly #profileListeners = new Set<() => void>();
  restores = 0;
  /** The processes that this one has found at its start, and can't reach. */
  readonly unreachable: string[] = [];
  #listing: Listing | undefined;
  #timer: NodeJS.Timeout | undefined;
  #onAsk: (() => void) | undefined;
  #takePipe: PipeTaker | undefined;
  #restoring: Promise<void> | undefined;
  /** The failure of the last check, which is reported once. */
  #failure: string | undefined;

  constructor(list: ProcessList, self: string, user: DirectoryUser) {
    this.path = list.directory;
    this.self = self;
    this.#list = list;
    this.#user = user;
    this.newcomers = new Newcomers(list, {
      knows: (name) => name === self || user.knows(name),
      isLinkedTo: (name) => name === self || user.isLinkedTo(name),
      isHolder: () => this.#isHolder(),
      connect: (entry) => this.#isClosed || user.connect(entry),
    });
  }

  /** Creates the socket of this process. @throws HearsayError `storage` as a rejection */
  async listen(): Promise<void> {
    try {
      const owner = {
        isHolder: () => this.#isHolder(),
        mayAsk: (name: string) => this.#mayHold(name),
        onAsk: () => this.#onAsk?.(),
        takePipe: this.#takePipe,
      };
      this.#listing = new Listing(this.#list, this.self, owner, this.#user.report);
      await this.#listing.listen();
    } catch (error) {
      throw directoryError(this.path, error);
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
      this.#listing!.update(this.#user.entry());
      this.#checkLater();
      const others = this.#list.entries().filter(({ name }) => name !== this.self);
      return others;
    } catch (error) {
      throw directoryError(this.path, error);
    }
  }

  get profile(): DirectoryProfile {
    return this.#user.profileKeeper.profile;
  }

  onProfileChange(listener: () => void): () => void {
    this.#profileListeners.add(listener);
    return () => void this.#profileListeners.delete(listener);
  }

  /** A file that is unreadable or was cut short must not weaken the guarantee, so it counts as 2. */
  readCopies(): 1 | 2 | undefined {
    const path = layoutOf(this.path).copies;
    try {
      return readFileSync(path, "utf8").trim() === "1" ? 1 : 2;
    } catch {
      return existsSync(path) ? 2 : undefined;
    }
  }

  /** This write needs no sync, because each start derives the value again from the voters. */
  writeCopies(copies: 1 | 2): void {
    writeFileSync(layoutOf(this.path).copies, `${copies}\n`, { mode: 0o600 });
  }

  hasQueueFiles(): boolean {
    return readdirSync(this.path).some((file) =>
      /\.(?:queue|keys)$|^hearsay(?:\.\d+)?\.(?:db|raft|aside|old|stored)$/.test(file),
    );
  }

  hasStored(): boolean {
    return hasStored(this.path);
  }

  olderProcesses(): number[] {
    return this.listed().flatMap((entry) => (isOfOlderRelease(entry) ? entry.pid : []));
  }

  listed(): ProcessEntry[] {
    try {
      return this.#list.entries();
    } catch {
      // The next check reports a directory that can't be read, and the fence looks again.
      return [];
    }
  }

  readRetiring(): boolean {
    return readRetiring(this.path);
  }

  writeRetiring(isRetiring: boolean): Promise<void> {
    return writeRetiring(this.path, isRetiring);
  }

  openMaps(user: MapFolderUser): MapFolder {
    return new MapFiles(this.path, user);
  }

  readLock(): DirectoryLock {
    return readLock(this.path);
  }

  readId(): string {
    return this.readLock().generation;
  }

  passLock(lock: DirectoryLock, to: string | undefined): boolean {
    return passLock(this.path, lock, to);
  }

  maxPauseMsOf(process: string): number | undefined {
    return this.#list.entryOf(process)?.maxPauseMs;
  }

  connect(process: string, listener: ProcessListener): () => void {
    return this.#list.connect(process, listener);
  }

  askForLock(holder: string): () => void {
    return this.#list.connect(holder, { onClose() {} }, this.self);
  }

  get askers(): readonly string[] {
    return this.#listing?.socket.askers ?? [];
  }

  onAsk(listener: () => void): void {
    this.#onAsk = listener;
  }

  openPipe(holder: string, take: PipeTaker): void {
    this.#list.openPipe(holder, take);
  }

  /** Call it before {@link listen}. */
  onPipe(take: PipeTaker): void {
    this.#takePipe = take;
  }

  newTicket(): string {
    return randomBytes(16).toString("hex");
  }

  disconnectAll(): void {
    this.#listing?.socket.disconnectAll();
  }

  async restore(): Promise<void> {
    // The next check reports a failure.
    await this.#stayListed().catch(() => {});
  }

  get hasUnreachableElders(): boolean {
    return this.unreachable.some((name) => this.maxPauseMsOf(name) !== undefined);
  }

  get hasUnmetElders(): boolean {
    return this.#user.hasUnmetElders();
  }

  readsToEnd(process: string): boolean {
    return this.#user.isDialedDirectly && this.#list.entryOf(process)?.readsToEnd === true;
  }

  pauseBeforeJob(): Promise<void> | undefined {
    return this.newcomers.pause();
  }

  onCheck(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** After this, other processes consider this one ended, and take the lock if it still holds it. */
  close(): void {
    this.#closing.abort();
    clearTimeout(this.#timer);
    this.#listing?.withdraw();
    this.disconnectAll();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  #isHolder(): boolean {
    try {
      return this.readLock().holder === this.self;
    } catch {
      // The other process reads the lock again at its next check.
      return true;
    }
  }

  /** Whether a name is that of another listed process. A tool never asks for the lock, and might not notice that it has it. */
  #mayHold(name: string): boolean {
    const entry = isHolderName(name) && name !== this.self ? this.#list.entryOf(name) : undefined;
    return entry !== undefined && !entry.isObserver;
  }

  #others(): string[] {
    return this.#list.names().filter((name) => name !== this.self);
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
      if (!this.#isClosed) this.#listing!.update(user.entry());
      const unknown = this.#others().filter((name) => !user.knows(name));
      const strangers = await this.#list.running(unknown);
      // Another machine can start using the directory if all local processes stall while it starts.
      if (strangers.length < unknown.length) await this.#list.refuseOtherMachines(this.#closing.signal);
      if (!this.#isClosed) user.meet(strangers);
      if (!this.#isClosed) await this.#refreshProfile();
      this.#failure = undefined;
    } catch (error) {
      const { message } = directoryError(this.path, error);
      if (message !== this.#failure && !this.#isClosed) user.report("directory-unusable", message);
      this.#failure = message;
    }
  }

  async #refreshProfile(): Promise<void> {
    const before = this.profile;
    await this.#user.profileKeeper.refresh().catch((cause: Error) => {
      const message = `cannot record in ${this.path} when it was created, and its service: ${fileTrouble(cause)}`;
      throw new HearsayError("storage", message, { cause });
    });
    if (this.profile !== before && !this.#isClosed) for (const listener of this.#profileListeners) listener();
  }

  get isListed(): boolean {
    return this.#listing?.isIntact === true;
  }

  async #stayListed(): Promise<void> {
    if (this.#restoring === undefined && !this.#isClosed && !this.isListed) {
      const before = this.#listing?.socket;
      // The old connections are closed only after the new socket exists. Other processes reconnect at once, and would
      // conclude from a missing socket that this process has exited.
      this.#restoring = this.#restore().finally(() => {
        before?.disconnectAll();
        this.#restoring = undefined;
        // A `close` during the restore has missed the new socket and entry.
        if (this.#isClosed) this.close();
      });
    }
    await this.#restoring;
  }

  /**
   * Creates a deleted directory again. The jobs are still in the holder's memory, and it needs a directory to write
   * them to.
   */
  async #restore(): Promise<void> {
    const { network, secret, report } = this.#user;
    // Another process may take this one's entry for stale, and remove it at each check. That loses no data, and would
    // fill the log.
    const lacksOnlyEntry = isDataDirectory(this.path) && existsSync(join(this.#list.folder, socketNameOf(this.self)));
    this.#listing?.withdraw();
    await prepareDirectory(this.path, network, (message) => report("file-unusable", message));
    if (secret !== undefined) await createOnce(layoutOf(this.path).secret, `${secret}\n`);
    await this.listen();
    this.#listing!.update(this.#user.entry());
    this.restores++;
    if (lacksOnlyEntry) return;
    report(
      "directory-deleted",
      `the data directory ${this.path} was deleted while in use, or a part of it. It has been created again`,
    );
  }
}
