/**
 * The files by which others find this process: its socket, its heartbeat and its entry.
 *
 * Release 0.7 treats the leading dot of a hidden entry as part of the process's name. A second socket under that name
 * lets it join through the entry, but it would never match the name to a member or to the lock. So the entry gets its
 * plain name once a process of 0.7 is listed, or connects to that socket.
 *
 * From then on, nodemon needs `--ignore` for the directory.
 */
import { existsSync, utimesSync } from "node:fs";
import { join } from "node:path";
import type { StorageReport } from "../../api/events/storage-event.js";
import { entryFileOf, hiddenNameOf, type ProcessEntry, writeEntry } from "./entries.js";
import { heartbeatIntervalMs, renewHeartbeat, startHeartbeat } from "./heartbeat.js";
import { removeIfPossible } from "./layout.js";
import type { ProcessList } from "./processes.js";
import { ProcessSocket, type SocketOwner, socketNameOf } from "./sockets.js";

/** The latest time that all file systems can store, in seconds. */
const farFutureS = 2 ** 31 - 1;
/**
 * How long the hidden entry stays after the plain one is written, so that a process that has just found it can still
 * read it.
 */
const overlapMs = 1_000;

/** One listing of this process. If the directory is deleted, the process needs a new one. */
export class Listing {
  readonly socket: ProcessSocket;
  readonly #list: ProcessList;
  readonly #name: string;
  readonly #hiddenSocket = new ProcessSocket({ isHolder: () => false, onAsk() {}, onConnection: () => this.reveal() });
  /** When the entry has got its plain name. */
  #revealedAt: number | undefined;
  #entry: ProcessEntry | undefined;
  #timer: NodeJS.Timeout | undefined;
  readonly #report: StorageReport;
  #isHeartbeatFailing = false;

  constructor(list: ProcessList, name: string, owner: SocketOwner, report: StorageReport) {
    this.#report = report;
    this.#list = list;
    this.#name = name;
    this.socket = new ProcessSocket(owner);
  }

  /** Creates the sockets and the heartbeat file, but not the entry. @throws the errors of Node.js as a rejection */
  async listen(): Promise<void> {
    const { folder, socketFolders } = this.#list;
    await this.socket.listen(socketFolders, this.#name);
    await this.#hiddenSocket.listen(socketFolders, hiddenNameOf(this.#name));
    startHeartbeat(folder, this.#name);
    this.#timer = setInterval(() => void this.#beat(), heartbeatIntervalMs);
    this.#timer.unref?.();
    try {
      // Release 0.7 deletes a socket without a plain entry once it is a minute old, so the socket is dated in the
      // future.
      if (process.platform !== "win32") utimesSync(join(folder, socketNameOf(this.#name)), farFutureS, farFutureS);
    } catch {
      this.reveal();
    }
  }

  /** False if the entry or the socket has been deleted. */
  get isIntact(): boolean {
    const has = (file: string): boolean => existsSync(join(this.#list.folder, file));
    return (process.platform === "win32" || has(socketNameOf(this.#name))) && has(entryFileOf(this.#listedName));
  }

  /** Writes the entry if it has changed. @throws the errors of Node.js */
  update(entry: ProcessEntry): void {
    const { folder } = this.#list;
    if (JSON.stringify(entry) !== JSON.stringify(this.#entry)) writeEntry(folder, { ...entry, name: this.#listedName });
    this.#entry = entry;
    if (this.#revealedAt !== undefined && performance.now() - this.#revealedAt >= overlapMs)
      removeIfPossible(join(folder, entryFileOf(hiddenNameOf(this.#name))));
  }

  /** Gives the entry the name that release 0.7 expects. */
  reveal(): void {
    if (this.#revealedAt !== undefined) return;
    try {
      if (this.#entry !== undefined) writeEntry(this.#list.folder, this.#entry);
      this.#revealedAt = performance.now();
    } catch {
      // The other process connects again at its next check.
    }
  }

  /** Removes the files. Open connections to {@link socket} stay. */
  withdraw(): void {
    clearInterval(this.#timer);
    this.socket.stopListening();
    this.#hiddenSocket.close();
    this.#list.remove(this.#name);
  }

  async #beat(): Promise<void> {
    try {
      await renewHeartbeat(this.#list.folder, this.#name);
      this.#isHeartbeatFailing = false;
    } catch (error) {
      // A withdrawn listing needs no heartbeat, and the directory's check restores and reports a deleted one.
      if (this.#isHeartbeatFailing || !this.isIntact) return;
      this.#isHeartbeatFailing = true;
      this.#report(
        "directory-unusable",
        `this process can't renew its heartbeat in the data directory ${this.#list.directory}, so a second machine that uses the directory would not be refused: ${(error as Error).message}. Fix the cause, and restart the process`,
      );
    }
  }

  get #listedName(): string {
    return this.#revealedAt === undefined ? hiddenNameOf(this.#name) : this.#name;
  }
}
