/** The files by which others find this process: its socket, its heartbeat and its entry. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { StorageReport } from "../../api/events/storage-event.ts";
import { entryFileOf, type ProcessEntry, writeEntry } from "./entries.ts";
import { heartbeatIntervalMs, renewHeartbeat, startHeartbeat } from "./heartbeat.ts";
import type { ProcessList } from "./processes.ts";
import { ProcessSocket, type SocketOwner, socketNameOf } from "./sockets.ts";

/** One listing of this process. If the directory is deleted, the process needs a new one. */
export class Listing {
  readonly socket: ProcessSocket;
  readonly #list: ProcessList;
  readonly #name: string;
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

  /** Creates the socket and the heartbeat file, but not the entry. @throws the errors of Node.js as a rejection */
  async listen(): Promise<void> {
    const { folder } = this.#list;
    await this.socket.listen(folder, this.#name);
    startHeartbeat(folder, this.#name);
    this.#timer = setInterval(() => void this.#beat(), heartbeatIntervalMs);
    this.#timer.unref?.();
  }

  /** False if the entry or the socket has been deleted. */
  get isIntact(): boolean {
    const has = (file: string): boolean => existsSync(join(this.#list.folder, file));
    return (process.platform === "win32" || has(socketNameOf(this.#name))) && has(entryFileOf(this.#name));
  }

  /** Writes the entry if it has changed. @throws the errors of Node.js */
  update(entry: ProcessEntry): void {
    const { folder } = this.#list;
    if (JSON.stringify(entry) !== JSON.stringify(this.#entry)) writeEntry(folder, { ...entry, name: this.#name });
    this.#entry = entry;
  }

  /** Removes the files. Open connections to {@link socket} stay. */
  withdraw(): void {
    clearInterval(this.#timer);
    this.socket.stopListening();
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
}
