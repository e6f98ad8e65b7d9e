/** Connects the shared maps of an application with its core, its files and its data directory. */

import type { StoredEntry } from "../../../protocol/core/maps/entry.ts";
import { type FlushOutcome, flushTimeoutMs } from "../../../protocol/core/maps/flushes.ts";
import type { EntryRequest } from "../../../protocol/core/maps/replica.ts";
import type { MapsWatcher } from "../../../protocol/core/maps/replicated-maps.ts";
import { keysMax, valuesMaxBytes } from "../../../protocol/core/maps/store.ts";
import type { Neighbor } from "../../../protocol/core/model/identity.ts";
import { type Entry, valueMaxBytes } from "../../../protocol/core/model/message.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";
import type { DataDirectory } from "../data-directory.ts";
import { closedError, HearsayError } from "../errors.ts";
import type { StorageEvent } from "../events/storage-event.ts";
import { PayloadCopies } from "../messages/payload.ts";
import type { PeerRequests, SavedMap, Snapshot } from "../runner.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { checkTopic, isBroad, isInternal, isWantedTopic } from "../topics/topic.ts";
import type { Changes } from "./changes.ts";
import { DirectoryMaps, type DirectoryTraits } from "./directory-maps.ts";
import { OpenMaps } from "./open-maps.ts";
import { type SharedValue, sharedValueOf } from "./values.ts";
import { Latest, type MapSource, Presence } from "./views.ts";

export type { Change } from "./changes.ts";
export type { Present, SharedValue } from "./values.ts";
export type { Latest, Presence } from "./views.ts";

type Kind = Entry["kind"];

/** Options of `peer.latest`. */
export interface LatestOptions {
  /**
   * Path of a file that keeps the map while no peer runs, which a data directory does too. Each map of each peer needs
   * its own. It is read at the start. Changes are saved within a second, and by `flush` and `close`. Default: none.
   *
   * If the file can't be used, the event `storage` says why, and the map keeps working in memory:
   *
   * - A corrupt file is renamed with the suffix `.damaged`, and a new one is created.
   * - A file that can't be read or written, belongs to another map or has a newer format is left untouched. `flush`
   *   rejects with `storage`, and the peer tries again every ten seconds.
   * - If the file was replaced while the peer ran, its values are merged before the next save.
   */
  readonly file?: string | undefined;
}

/** A map that is kept on disk. */
interface PersistedMap {
  readonly file: string;
  readonly snapshot: Snapshot;
  isRead: boolean;
}

const refusals = {
  keys: `the shared maps have ${keysMax} keys, which is the limit: delete some`,
  bytes: `the values of the shared maps would exceed the limit of ${valuesMaxBytes / 2 ** 20} MiB: delete some`,
};
/**
 * How long a closing peer keeps replicating other peers' entries to a neighbor. The limit is needed because new entries
 * may never stop arriving.
 */
const replicationMaxMs = 10_000;
/**
 * How long a flush waits for the other processes of a lone data directory, once the writes are on its disk. They may
 * all be stalled, and read the directory when they continue.
 */
const storedWaitMs = 1_000;
const noBytes = new Uint8Array(0);

/**
 * All shared maps of one peer. The core owns the entries; this class adds views, change streams and files. It is open,
 * then closing, when writes to `latest` maps are rejected, and then ended. No two maps share a file.
 *
 * Specification: docs/internals/protocol/maps.md.
 */
export class SharedMaps implements MapSource, MapsWatcher {
  readonly #copies = new PayloadCopies(valueMaxBytes);
  readonly #open = {
    latest: new OpenMaps((name) => new Latest(this, name)),
    presence: new OpenMaps((name) => new Presence(this, name)),
  };
  /** The maps that have a file, by name. */
  readonly #persisted = new Map<string, PersistedMap>();
  /** One check for each pending `ready()`. It resolves the promise if its map has been synced and loaded. */
  readonly #readyChecks = new Set<() => void>();
  readonly #schedule: Schedule;
  readonly #report: (event: StorageEvent) => void;
  /** The core's maps, for direct reads only. Writes must go through `PeerRunner.call`. */
  #state!: PeerRequests["maps"];
  #directory: DirectoryMaps | undefined;
  #refusesWrites = false;

  constructor(schedule: Schedule, report: (event: StorageEvent) => void) {
    this.#schedule = schedule;
    this.#report = report;
  }

  /** Connects with the core that holds the entries. */
  start(): void {
    this.#state = this.#schedule.runner.call((core) => core.maps);
    this.#state.watch(this);
  }

  /** Keeps all `latest` maps in a data directory. Call it right after {@link start}. */
  storeIn(directory: DataDirectory, traits: DirectoryTraits, emit: (event: StorageEvent) => void): void {
    this.#directory = new DirectoryMaps(directory, traits, this.#schedule, emit);
  }

  /** Resolves when the maps of the data directory have been read, or their failure has been reported. */
  async load(): Promise<void> {
    await this.#directory?.load().catch(() => {});
  }

  latest(name: string, { file }: LatestOptions): Latest {
    checkTopic(name, "name");
    if (isBroad(name)) throw new HearsayError("bad-topic", "the name of a map of latest values can't end with *");
    const map = this.#open.latest.open(name);
    if (file !== undefined && this.#persisted.get(name)?.file !== file) this.#persist(name, file);
    return map;
  }

  presence(name: string): Presence {
    return this.#open.presence.open(name);
  }

  get(map: string, key: string): SharedValue | undefined {
    const stored = this.#state.replica.store.latest(map, key);
    return stored === undefined ? undefined : viewOf(stored, undefined);
  }

  values(kind: Kind, name: string): SharedValue[] {
    // A closed peer does not know who is present.
    if (kind === "presence" && this.#schedule.isEnded) return [];
    const { store, owners } = this.#state.replica;
    const values: SharedValue[] = [];
    for (const map of isBroad(name) ? store.names(kind) : [name]) {
      if (!isWantedTopic(name, map) || (name === "*" && isInternal(map))) continue;
      for (const stored of store.of(kind, map)) {
        const owner = kind === "presence" ? owners.of(stored.entry) : undefined;
        const value = owner?.isPresent === false ? undefined : viewOf(stored, owner?.peer);
        if (value !== undefined) values.push(value);
      }
    }
    return values;
  }

  /** Writes a value. Undefined deletes the key. */
  write({ kind, map, key, isDefault }: Omit<EntryRequest, "value">, payload: Uint8Array | string | undefined): void {
    if (isBroad(map))
      throw new HearsayError("bad-topic", `${map} is a wildcard: to change entries, use a name without *`);
    // Presence writes stay allowed while closing. Applications untrack their clients then, and nothing can be lost.
    if (this.#schedule.isEnded || (this.#refusesWrites && kind === "latest")) throw closedError();
    checkTopic(key, "key");
    // A small copy shares a pooled buffer, which a long-lived value would keep in memory. `slice` detaches the value.
    const value = payload === undefined ? undefined : payload === "" ? noBytes : this.#copies.copy(payload).slice();
    const limit = this.#schedule.runner.call((core, now) => core.setEntry(now, { kind, map, key, value, isDefault }));
    if (limit !== undefined) throw new HearsayError("busy", refusals[limit]);
    if (kind === "latest") this.#directory?.written(map, key);
  }

  changes(kind: Kind, name: string): Changes<SharedValue> {
    const reader = this.#open[kind].addReader(name, this.#schedule);
    if (this.#schedule.isEnded) reader.end();
    return reader;
  }

  ready(kind: Kind, name: string, signal: AbortSignal | undefined): Promise<void> {
    return this.#wait(signal, ({ resolve, reject }) => {
      const loaded = kind === "latest" ? this.#directory?.load() : undefined;
      loaded?.catch(reject);
      const check = (): void => {
        const isHere = isBroad(name) ? this.#state.isKnown : this.#state.isReady(kind, name);
        if (!isHere || (kind === "latest" && this.#persisted.get(name)?.isRead === false)) return;
        if (loaded === undefined) resolve();
        else loaded.then(resolve, reject);
      };
      check();
      this.#readyChecks.add(check);
      return [() => this.#readyChecks.delete(check)];
    });
  }

  flush(kind: Kind, name: string, signal: AbortSignal | undefined): Promise<void> {
    return this.#wait(signal, ({ resolve, reject }) => {
      const { runner } = this.#schedule;
      const [file, directory] = kind === "latest" ? [this.#persisted.get(name)?.snapshot, this.#directory] : [];
      const saved = Promise.all([file?.flush(), directory?.flush()]);
      const sent = new Promise<FlushOutcome>((end) =>
        runner.call(({ maps }, now) => maps.flushes.begin(now, this.#schedule.resuming(end))),
      );
      const finish = async (): Promise<void> => {
        await saved;
        if (directory?.isLone) return this.#awaitBriefly(sent);
        const outcome = await sent;
        if (outcome === "timeout") throw unconfirmedError();
        const isInMemory = kind === "latest" && file === undefined && directory === undefined;
        if (outcome === "alone" && isInMemory && this.#hasOwnWrites(name)) throw aloneError(name);
      };
      finish().then(resolve, reject);
      return [];
    });
  }

  /** Updates the cached value and notifies `changes()` readers when an entry's visible value changes. */
  showing(stored: StoredEntry, next: Entry | undefined, peer: PeerState | undefined): void {
    const { kind, map, key } = stored.entry;
    const readers = this.#open[kind].readersOf(map);
    const before = readers.length > 0 ? viewOf(stored, peer) : undefined;
    // Create the values of open maps now, in slices. Otherwise the first `list()` would create all of them in one turn.
    const isNeeded = readers.length > 0 || this.#open[kind].shows(map);
    const value = next !== undefined && isNeeded ? sharedValueOf(next, peer) : undefined;
    stored.view = value;
    const { origin } = next ?? stored.entry;
    for (const reader of readers) reader.add(stored, { map, key, value, before }, origin, next?.value?.length ?? 0);
  }

  /** Rechecks the pending `ready()` calls after a sync or a file load has made progress. */
  progressed(): void {
    for (const check of this.#readyChecks) check();
  }

  /** Schedules a new or changed entry to be saved, if there is a data directory or its map has a file. */
  changed(entry: Entry): void {
    if (entry.kind === "latest") this.#persisted.get(entry.map)?.snapshot.changed(entry.key);
    this.#directory?.changed(entry);
  }

  /** See {@link MapsWatcher.delaysAck}. */
  delaysAck(writer: Neighbor, ack: () => void): boolean {
    return this.#directory?.delaysAck(writer, ack) ?? false;
  }

  /**
   * Replicates the last writes and saves the files before the peer leaves. Emits `storage` for writes that are lost.
   *
   * @param settle - waits until `isDone` returns true, and resolves with whether it timed out
   */
  async close(settle: (isDone: () => boolean) => Promise<boolean>): Promise<void> {
    const { runner } = this.#schedule;
    this.#refusesWrites = true;
    let outcome: FlushOutcome | undefined;
    const end = (how: FlushOutcome): void => {
      outcome = how;
    };
    if (this.#unconfirmedKeys(1).size === 0) end("confirmed");
    else runner.call(({ maps }, now) => maps.flushes.begin(now, end));
    // A process that closes slowly is often killed, so the files are saved both before and after the wait for other
    // peers. Only errors of the second save are reported.
    const directory = this.#directory;
    const files = Array.from(this.#persisted.values(), ({ snapshot }) => snapshot);
    const firstSaves = Promise.allSettled([...files, directory].map((store) => store?.flush()));
    const replicatesUntil = this.#schedule.now + replicationMaxMs;
    const isFeeding = (): boolean => runner.call(({ maps }, now) => now < replicatesUntil && maps.isFeeding(now));
    const isCutOff = runner.call((core) => core.neighbors().length === 0);
    const isLate = await settle(() => outcome !== undefined && !isFeeding());
    await firstSaves;
    const failures = new Map<string, Error>();
    for (const [map, { snapshot }] of this.#persisted)
      await snapshot.flush().catch((error) => failures.set(map, error));
    const failure: Error | undefined = await directory?.flush().catch((error) => error);
    await directory?.close();
    const isUnsent = outcome === "timeout" || (outcome === undefined && (isLate || isCutOff));
    if (!isUnsent && failures.size === 0 && failure === undefined) return;
    for (const [map, keys] of this.#unconfirmedKeys()) {
      const persisted = this.#persisted.get(map);
      const lost = keys.filter(
        (key) => persisted?.snapshot.isUnsaved(key) !== false && directory?.isUnsaved(map, key) !== false,
      );
      if (lost.length === 0 || (persisted === undefined && directory === undefined && !isUnsent)) continue;
      const why = (failures.get(map) ?? failure)?.message ?? "no other peer has confirmed them";
      const message = `the last writes to ${lost.length} of the keys of the map ${JSON.stringify(map)} are lost: ${why}`;
      this.#report({
        type: "storage",
        code: "writes-lost",
        path: persisted?.file ?? directory?.path ?? "",
        message,
        lost: { map, keys: lost },
      });
    }
  }

  /** Whether {@link close} has anything to do. */
  get isUsed(): boolean {
    return this.#state.size > 0 || this.#persisted.size > 0;
  }

  /** Stops writing files and ends all change iterators, after the core has stopped. */
  end(): void {
    for (const { snapshot } of this.#persisted.values()) snapshot.stop();
    void this.#directory?.close();
    for (const maps of Object.values(this.#open)) maps.end();
  }

  #wait(...how: Parameters<Schedule["wait"]>): Promise<void> {
    return this.#schedule.pacing.paceUnordered(this.#schedule.wait(...how));
  }

  async #awaitBriefly(sent: Promise<unknown>): Promise<void> {
    if (this.#schedule.isEnded) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#schedule.after(storedWaitMs, resolve);
      void sent.then(cancel).then(resolve);
    });
  }

  /** Whether a `latest` map has an entry that this process has written. */
  #hasOwnWrites(name: string): boolean {
    const { contact, epoch } = this.#schedule.runner.call((core) => core.self);
    for (const { entry } of this.#state.replica.store.of("latest", name))
      if (entry.origin === contact.id && entry.epoch === epoch) return true;
    return false;
  }

  /**
   * Keys of `latest` maps with unacknowledged writes, by map. The search stops as soon as it has found `mapsMax` maps.
   */
  #unconfirmedKeys(mapsMax = Number.POSITIVE_INFINITY): Map<string, string[]> {
    const found = new Map<string, string[]>();
    for (const { entry } of this.#state.flushes.unconfirmed) {
      if (entry.kind !== "latest") continue;
      found.getOrInsert(entry.map, []).push(entry.key);
      if (found.size === mapsMax) break;
    }
    return found;
  }

  #persist(name: string, file: string): void {
    if (typeof file !== "string") throw new HearsayError("bad-option", "file must be the path of a file");
    const snapshot = this.#schedule.runner.snapshot(file, this.#savedMap(name, file));
    for (const [other, persisted] of this.#persisted) {
      const isSameFile = persisted.snapshot.place === snapshot.place;
      if (other === name && isSameFile) return;
      if (other !== name && !isSameFile) continue;
      const advice = isSameFile ? ": give each map a file of its own" : "";
      throw new HearsayError("bad-option", `this peer already keeps the map "${other}" in ${persisted.file}${advice}`);
    }
    const persisted = { file, snapshot, isRead: false };
    this.#persisted.set(name, persisted);
    this.#schedule.runner.call(({ maps }, now) => maps.reading(now, true));
    void snapshot.open().then(() => {
      persisted.isRead = true;
      if (!this.#schedule.isEnded) this.#schedule.runner.call(({ maps }, now) => maps.reading(now, false));
      this.progressed();
    });
  }

  #savedMap(name: string, path: string): SavedMap {
    const { store } = this.#state.replica;
    return {
      name,
      get: (key) => store.latest(name, key)?.entry,
      *all() {
        for (const { entry } of store.of("latest", name)) yield entry;
      },
      restore: (entries) => {
        const isOlder = !this.#persisted.get(name)!.isRead;
        if (!this.#schedule.isEnded)
          this.#schedule.runner.call((core, now) => core.restoreEntries(now, entries, isOlder));
      },
      report: (code, message) => this.#report({ type: "storage", code, path, message }),
    };
  }
}

function unconfirmedError(): HearsayError {
  return new HearsayError(
    "timeout",
    `no other peer has confirmed the writes within ${flushTimeoutMs} ms, or the last one has ended`,
  );
}

function aloneError(map: string): HearsayError {
  return new HearsayError(
    "alone",
    `the writes to the map ${JSON.stringify(map)} would end with this process, because it has no other peer and stores the map nowhere: set HEARSAY_DATA_DIR or the option dataDir, or give the map a file. If the map may be lost, catch this error or don't flush`,
  );
}

/** The application's object for an entry's visible value, cached on the entry. */
function viewOf(stored: StoredEntry, peer: PeerState | undefined): SharedValue | undefined {
  if (stored.shown === undefined) return undefined;
  stored.view ??= sharedValueOf(stored.shown, peer);
  return stored.view as SharedValue;
}
