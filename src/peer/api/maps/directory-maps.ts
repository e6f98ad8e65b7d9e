/** Keeps all `latest` maps of a peer in its data directory. */

import { haveSameValue, nameOf, type StoredEntry } from "../../../protocol/core/maps/entry.ts";
import type { Neighbor } from "../../../protocol/core/model/identity.ts";
import type { Entry } from "../../../protocol/core/model/message.ts";
import { type DataDirectory, processName } from "../data-directory.ts";
import { closedError, HearsayError } from "../errors.ts";
import type { StorageEvent, StorageReport } from "../events/storage-event.ts";
import type { PeerRequests } from "../runner.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { MapFolder } from "./map-folder.ts";

/** The pause between two saves that nothing waits for. */
const pauseMs = 1_000;
/** The pause after a failed save. */
const troublePauseMs = 10_000;

/** What decides how a peer uses the maps of its directory. */
export interface DirectoryTraits {
  /** An observer stores only its own writes. */
  readonly isObserver?: boolean | undefined;
  /** Whether the peer was given seeds or peers. */
  readonly hasContacts?: boolean | undefined;
}

/** The keys that wait to be saved, by {@link nameOf}. */
type Changes = Map<string, StoredEntry>;

/**
 * Every process of a directory stores each entry that it learns, whether or not its application has opened that map. So
 * no write depends on another process, which may be stalled. Each also reads what the others
 * have stored, because a script may write and end without having reached them.
 *
 * Specification: docs/internals/protocol/maps.md, "Storage".
 */
export class DirectoryMaps {
  /** Whether the directory's processes are the only peers that this one was told of. */
  readonly isLone: boolean;
  readonly #directory: DataDirectory;
  readonly #folder: MapFolder;
  readonly #isObserver: boolean;
  readonly #schedule: Schedule;
  readonly #state: PeerRequests["maps"];
  readonly #report: StorageReport;
  /** Whether a neighbor is a process of this directory. */
  readonly #isLocal = new WeakMap<Neighbor, boolean>();
  #unsaved: Changes = new Map();
  #isRead = false;
  #reading: Promise<void> | undefined;
  /** The save under way, and the one after it. */
  #saving: Promise<void> | undefined;
  #nextSave: Promise<void> | undefined;
  #isPaused = false;
  #isClosed = false;
  /** The current failure of each action, which is reported once. */
  readonly #troubles = new Map<"read" | "write", string>();

  constructor(
    directory: DataDirectory,
    { isObserver = false, hasContacts = false }: DirectoryTraits,
    schedule: Schedule,
    emit: (event: StorageEvent) => void,
  ) {
    this.isLone = !hasContacts;
    this.#directory = directory;
    this.#isObserver = isObserver;
    this.#schedule = schedule;
    this.#state = schedule.runner.call((core) => core.maps);
    this.#report = (code, message) => emit({ type: "storage", code, path: this.path, message });
    this.#folder = directory.openMaps({
      isObserver,
      restore: (entries) => this.#restore(entries),
      current: (entry) => {
        const stored = this.#state.replica.store.get(entry);
        return stored && this.#signed(stored);
      },
      onLoss: () => {
        for (const { entry } of this.#state.replica.store.all()) this.changed(entry);
      },
      report: this.#report,
    });
    // Each failure is reported as an event, and the next check tries again.
    const read = (): void => void this.#read().catch(() => {});
    schedule.soon(read);
    directory.onCheck(read);
  }

  get path(): string {
    return this.#folder.path;
  }

  /**
   * Resolves when the maps have what the directory had at this peer's start.
   *
   * @throws HearsayError as a rejection: `storage`, `closed`
   */
  async load(): Promise<void> {
    if (!this.#isRead) await this.#read();
    if (this.#isClosed) throw closedError();
  }

  /** Saves a new or changed entry soon, wherever it was written. Safe to call during a core input. */
  changed(entry: Entry): void {
    if (entry.kind === "latest" && !this.#isObserver) this.#add(entry.map, entry.key);
  }

  /** Saves a write of this peer soon, even if it is an observer. */
  written(map: string, key: string): void {
    if (this.#isObserver) this.#add(map, key);
  }

  /** After a {@link flush}: whether the directory lacks the last change of this key. */
  isUnsaved(map: string, key: string): boolean {
    const stored = this.#state.replica.store.latest(map, key);
    return stored !== undefined && this.#unsaved.has(nameOf(stored.entry));
  }

  /**
   * Resolves when all changes so far are on disk. Calls during one save share the next.
   *
   * @throws HearsayError as a rejection: `storage`, `closed`
   */
  flush(): Promise<void> {
    if (this.#unsaved.size === 0) return this.#saving ?? Promise.resolve();
    if (this.#saving === undefined) {
      this.#saving = this.#save().finally(() => {
        this.#saving = undefined;
      });
      return this.#saving;
    }
    const next = (): Promise<void> => {
      this.#nextSave = undefined;
      return this.flush();
    };
    this.#nextSave ??= this.#saving.then(next, next);
    return this.#nextSave;
  }

  /** See `MapsWatcher.delaysAck`. A process of this directory stores its writes by itself. */
  delaysAck(writer: Neighbor, ack: () => void): boolean {
    if (this.#isObserver || this.#sharesDirectory(writer)) return false;
    const schedule = this.#schedule;
    // The ack also opens the window for presence, on which queues depend. So a failed save must not withhold it.
    const end = (): void => void (schedule.isEnded || this.#isClosed || schedule.runner.call(ack));
    schedule.soon(() => void this.flush().then(end, end));
    return true;
  }

  /** Begins no further read or save, and resolves when those under way have ended. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled([this.#folder.close(), this.#saving]);
  }

  #sharesDirectory(neighbor: Neighbor): boolean {
    const name = processName({ id: neighbor.contact.id, epoch: neighbor.epoch });
    if (!this.#isLocal.has(neighbor)) this.#isLocal.set(neighbor, this.#directory.maxPauseMsOf(name) !== undefined);
    return this.#isLocal.get(neighbor)!;
  }

  #add(map: string, key: string): void {
    const stored = this.#state.replica.store.latest(map, key)!;
    this.#unsaved.set(nameOf(stored.entry), stored);
    if (this.#isPaused) return;
    this.#isPaused = true;
    this.#schedule.soon(() => void this.#saveInBackground());
  }

  async #saveInBackground(): Promise<void> {
    this.#isPaused = this.#unsaved.size > 0 && !this.#isClosed;
    if (!this.#isPaused) return;
    const forMs = await this.flush().then(
      () => pauseMs,
      () => troublePauseMs,
    );
    if (!this.#schedule.isEnded) this.#schedule.after(forMs, () => void this.#saveInBackground());
  }

  async #save(): Promise<void> {
    // A stored entry may have a later timestamp than a write of this peer, which is then reissued: see `MapReplica.outdo`.
    await this.load();
    const changes = this.#unsaved;
    if (changes.size === 0) return;
    this.#unsaved = new Map();
    try {
      await this.#attempt("write", () => this.#folder.write(this.#entriesOf(changes)));
    } catch (error) {
      for (const [name, stored] of this.#unsaved) changes.set(name, stored);
      this.#unsaved = changes;
      throw error;
    }
  }

  *#entriesOf(changes: Changes): Iterable<Entry> {
    for (const stored of changes.values()) yield this.#signed(stored);
  }

  /** Without its signature, a stored entry would be reissued by each process that reads it. */
  #signed(stored: StoredEntry): Entry {
    this.#state.replica.sign(stored);
    return stored.entry;
  }

  #read(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    this.#reading ??= this.#attempt("read", async () => {
      await this.#folder.read();
      this.#isRead = true;
    }).finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  #restore(entries: readonly Entry[]): void {
    if (this.#schedule.isEnded) return;
    const { id, epoch } = this.#schedule.runner.call((core, now) => {
      core.restoreEntries(now, entries, !this.#isRead);
      return { id: core.self.contact.id, epoch: core.self.epoch };
    });
    for (const entry of entries) {
      // Another process's file is visible before its name is synced, so this peer's own writes don't rely on one.
      if (entry.origin === id && entry.epoch === epoch) continue;
      const current = this.#state.replica.store.get(entry)?.entry;
      if (current?.time === entry.time && haveSameValue(current, entry)) this.#unsaved.delete(nameOf(entry));
    }
  }

  /** Reports when an action begins to fail, and when it works again. @throws HearsayError `storage` as a rejection */
  async #attempt(action: "read" | "write", run: () => Promise<void>): Promise<void> {
    try {
      await run();
    } catch (cause) {
      const { code, message: why } = cause as Error & { readonly code?: string };
      const message = `cannot ${action} the maps in ${this.path}: ${why}`;
      // System error messages contain a file's random name, so a repeated failure is recognized by its code.
      if (this.#troubles.get(action) !== (code ?? why) && !this.#isClosed) this.#report("file-unusable", message);
      this.#troubles.set(action, code ?? why);
      throw new HearsayError("storage", message, { cause });
    }
    if (this.#troubles.delete(action) && this.#troubles.size === 0)
      this.#report("file-recovered", `the maps in ${this.path} can be used again`);
  }
}
