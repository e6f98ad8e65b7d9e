/**
 * Maps that all peers share. A peer that joins later gets the current values.
 *
 * ```ts
 * const config = peer.latest("config");
 * await config.ready();
 * config.set("color", "green");
 * peer.presence("room:42").track("ann");
 * ```
 */
import { type Entry, valueMaxBytes } from "../core/message.js";
import type { PeerState } from "../core/record.js";
import { isPresent } from "../core/state/state.js";
import { abortError, closedError, HearsayError } from "./errors.js";
import { type Bytes, copyOf, PayloadCopies, WithPayload } from "./payload.js";
import type { PeerRunner, Snapshot } from "./runner.js";
import { checkTopic, isBroad, isWantedTopic } from "./topic.js";

/** One value of a shared map. */
export class SharedValue extends WithPayload {
  /** Name of the map. */
  readonly map: string;
  readonly key: string;
  /** A copy for this application. Writing into it does not change what other peers get. */
  readonly payload: Bytes;
  /** When it was written, in milliseconds since 1970. Always later than the value that it replaced. */
  readonly writtenAt: number;

  constructor({ map, key, value, time }: Entry) {
    super();
    this.map = map;
    this.key = key;
    this.payload = copyOf(value!);
    this.writtenAt = time;
  }
}

/** An entry of a presence map: something that is present at one peer. */
export class Present extends SharedValue {
  /** The peer where it is present. */
  readonly peer: PeerState;

  constructor(entry: Entry, peer: PeerState) {
    super(entry);
    this.peer = peer;
  }
}

/** Options of `peer.latest`. */
export interface LatestOptions {
  /**
   * Path of a file that keeps the map while no peer runs. Each peer needs its own. It is read at the start, and written
   * at most once a second. If it can't be used, the event `storage` says why, and the map works without it.
   */
  readonly file?: string | undefined;
}

/** A change of one key. */
export interface Change<Value> {
  /** Name of the map. */
  readonly map: string;
  readonly key: string;
  /** The new value; undefined if the key was deleted or is gone. */
  readonly value: Value | undefined;
  /** The value before; undefined if there was none. */
  readonly before: Value | undefined;
}

/** Changes as an async iterator. A slow reader gets only the latest change of each key, which limits their number. */
class Changes<Value> implements AsyncIterableIterator<Change<Value>, undefined, void> {
  readonly #pending = new Map<string, Change<Value>>();
  readonly #end: () => void;
  /** Calls of `next` that wait. */
  #waiting: (() => void)[] = [];
  #isEnded = false;

  constructor(end: () => void) {
    this.#end = end;
  }

  /** Adds a change. `name`: identifies the entry, because presence may have one key at several peers. */
  add(name: string, change: Change<Value>): void {
    const earlier = this.#pending.get(name);
    this.#pending.set(name, earlier === undefined ? change : { ...change, before: earlier.before });
    this.#wake();
  }

  /** Ends the iterator after the waiting changes. */
  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  async next(): Promise<IteratorResult<Change<Value>, undefined>> {
    while (this.#pending.size === 0 && !this.#isEnded) {
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve);
      });
    }
    const [first] = this.#pending;
    if (first === undefined) return { done: true, value: undefined };
    this.#pending.delete(first[0]);
    return { done: false, value: first[1] };
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  async return(): Promise<IteratorResult<Change<Value>, undefined>> {
    this.#pending.clear();
    this.#end();
    this.end();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

/** The common part of `latest` and `presence`: a view of the core's entries, which follows their changes. */
abstract class SharedMap<Value extends SharedValue> {
  /** Name of the map. */
  readonly name: string;
  protected readonly maps: SharedMaps;
  protected readonly values = new Map<string, Value>();
  readonly #kind: Entry["kind"];
  readonly #changes = new Set<Changes<Value>>();

  protected constructor(maps: SharedMaps, kind: Entry["kind"], name: string) {
    checkTopic(name);
    if (name.includes("\0")) throw new HearsayError("bad-topic", "the name of a map can't hold a U+0000");
    this.maps = maps;
    this.name = name;
    this.#kind = kind;
    for (const entry of maps.entries()) this.changed(entry);
  }

  /**
   * Resolves when all values from before this peer's start are here. Without other peers, there is nothing to wait for.
   *
   * @throws HearsayError as a rejection: `aborted`; `closed` if the peer is closed first
   */
  ready(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    return this.maps.ready(this.name, options.signal);
  }

  /** All changes from now on. A slow reader gets only the latest change of each key. `break` ends the iteration. */
  changes(): AsyncIterableIterator<Change<Value>, undefined, void> {
    const changes: Changes<Value> = new Changes(() => this.#changes.delete(changes));
    this.#changes.add(changes);
    return changes;
  }

  /** Called by the peer when an entry has changed. */
  changed(entry: Entry): void {
    if (entry.kind !== this.#kind || !isWantedTopic(this.name, entry.map)) return;
    const name = this.nameOf(entry);
    const before = this.values.get(name);
    const value = entry.value === undefined ? undefined : this.view(entry);
    if (value === undefined) this.values.delete(name);
    else this.values.set(name, value);
    if (value === undefined && before === undefined) return;
    for (const changes of this.#changes) changes.add(name, { map: entry.map, key: entry.key, value, before });
  }

  /** Called by the peer when it is closed. */
  end(): void {
    for (const changes of this.#changes) changes.end();
  }

  protected write(key: string, payload: Uint8Array | string | undefined): void {
    this.maps.write(this.#kind, this.name, key, payload);
  }

  /** Identifies an entry in this map: `presence` may have one key at several peers. */
  protected abstract nameOf(entry: Entry): string;
  /** The entry as applications see it; undefined if it does not count. */
  protected abstract view(entry: Entry): Value | undefined;
}

/** A map with one value for each key. The last write wins at all peers. */
export class Latest extends SharedMap<SharedValue> {
  /** See {@link Peer.latest}. */
  constructor(maps: SharedMaps, name: string) {
    super(maps, "latest", name);
  }

  /** The value of a key; undefined if it has none. */
  get(key: string): SharedValue | undefined {
    return this.values.get(key);
  }

  /** All values, in no particular order. */
  entries(): SharedValue[] {
    return [...this.values.values()];
  }

  /**
   * Writes a value for all peers.
   *
   * @param key - 1 to 255 bytes of UTF-8
   * @param payload - bytes, which are copied, or text. For other values, use `json`. At most 16 KiB
   * @throws HearsayError `bad-topic`, `bad-payload`, `too-large`, `closed`; `busy` if there are a million keys
   */
  set(key: string, payload: Uint8Array | string): void {
    this.write(key, payload);
  }

  /**
   * Writes a value for all peers, unless the key has one. A value that was {@link set} always wins, even if this peer
   * does not know it yet: a process that restarts may be alone for a moment. Throws the same errors as {@link set}.
   */
  setDefault(key: string, payload: Uint8Array | string): void {
    this.maps.write("latest", this.name, key, payload, true);
  }

  /** Deletes a key for all peers. Throws the same errors as {@link set}. */
  delete(key: string): void {
    if (this.values.has(key)) this.write(key, undefined);
  }

  protected nameOf({ key }: Entry): string {
    return key;
  }

  protected view(entry: Entry): SharedValue {
    return new SharedValue(entry);
  }
}

/** A list of things that are present, and at which peer. The entries of a peer disappear when it leaves or dies. */
export class Presence extends SharedMap<Present> {
  /** See {@link Peer.presence}. */
  constructor(maps: SharedMaps, name: string) {
    super(maps, "presence", name);
  }

  /** All entries, in no particular order. Several peers may have one with the same key. Empty when the peer is closed. */
  list(): Present[] {
    return [...this.values.values()];
  }

  /** Adds an entry of this peer, or replaces its payload. Throws the same errors as {@link Latest.set}. */
  track(key: string, payload: Uint8Array | string = ""): void {
    this.write(key, payload);
  }

  /** Removes an entry of this peer. */
  untrack(key: string): void {
    this.write(key, undefined);
  }

  /** A closed peer does not know who is present. */
  override end(): void {
    super.end();
    this.values.clear();
  }

  protected nameOf({ map, key, origin }: Entry): string {
    return `${origin}/${map}\0${key}`;
  }

  protected view(entry: Entry): Present | undefined {
    const peer = this.maps.peer(entry);
    return peer === undefined ? undefined : new Present(entry, peer);
  }
}

/** A map that is kept on disk. */
interface KeptMap {
  readonly file: string;
  readonly snapshot: Snapshot;
  /** Resolves when the file has been read. */
  readonly restored: Promise<void>;
}

/** All shared maps of one peer. Connects them with its core. */
export class SharedMaps {
  readonly #copies = new PayloadCopies(valueMaxBytes);
  readonly #maps = new Map<string, Latest | Presence>();
  /** Maps that show several names, such as `room:*`. */
  readonly #broad = new Set<Presence>();
  readonly #waiting = new Set<{ resolve(): void; reject(error: unknown): void }>();
  /** By name of the map. */
  readonly #snapshots = new Map<string, KeptMap>();
  /** Changed entries that the maps don't have yet. */
  readonly #news: Entry[] = [];
  #runner: PeerRunner | undefined;
  #isEnded = false;

  /** Sets the core that holds the entries. */
  start(runner: PeerRunner): void {
    this.#runner = runner;
  }

  /** The map of this name: always the same object. */
  latest(name: string, { file }: LatestOptions): Latest {
    if (isBroad(name)) throw new HearsayError("bad-topic", "the name of a map of latest values can't end with *");
    const map = this.#mapOf(`latest ${name}`, () => new Latest(this, name));
    const kept = this.#snapshots.get(name);
    if (file !== undefined && kept !== undefined && kept.file !== file) {
      throw new HearsayError("bad-option", `this peer already keeps the map "${name}" in ${kept.file}`);
    }
    if (file !== undefined && kept === undefined) {
      const snapshot = this.#runner!.snapshot(file);
      const restored = this.#restore(name, snapshot);
      // `ready` passes the rejection on.
      restored.catch(() => {});
      this.#snapshots.set(name, { file, snapshot, restored });
    }
    return map;
  }

  async #restore(name: string, snapshot: Snapshot): Promise<void> {
    const entries = await snapshot.read();
    await this.#heard(undefined);
    this.#runner!.call((core, now) =>
      core.restore(
        now,
        entries.filter(({ map }) => map === name),
      ),
    );
    this.#save(name, snapshot);
  }

  #save(name: string, snapshot: Snapshot): void {
    snapshot.save(() => this.entries().filter(({ kind, map }) => kind === "latest" && map === name));
  }

  /** Like {@link latest}, for presence. */
  presence(name: string): Presence {
    const map = this.#mapOf(`presence ${name}`, () => new Presence(this, name));
    if (isBroad(name)) this.#broad.add(map);
    return map;
  }

  /** Writes a value. Undefined deletes the key. */
  write(
    kind: Entry["kind"],
    map: string,
    key: string,
    payload: Uint8Array | string | undefined,
    isDefault = false,
  ): void {
    if (isBroad(map))
      throw new HearsayError("bad-topic", `${map} stands for many names: to change entries, use a name without *`);
    if (this.#isEnded) throw closedError();
    checkTopic(key);
    const value = payload === undefined ? undefined : this.#copies.copy(payload);
    const hasRoom = this.#runner!.call((core, now) => core.set(now, { kind, map, key, value, isDefault }));
    if (!hasRoom) throw new HearsayError("busy", "there are a million keys already: delete some");
    // The writer can read the value at once.
    this.#tellNews();
  }

  /** All entries of all maps. */
  entries(): Entry[] {
    return this.#runner!.call((core) => [...core.entries()]);
  }

  /** The peer of an entry, if it is still present and has not restarted. */
  peer(entry: Entry): PeerState | undefined {
    const peer = this.#runner!.call((core) => core.peer(entry.origin));
    return isPresent(entry, peer) ? peer : undefined;
  }

  /** Resolves when all entries from before the peer's start are here, and the map's file has been read. */
  async ready(name: string, signal: AbortSignal | undefined): Promise<void> {
    await this.#heard(signal);
    await this.#snapshots.get(name)?.restored;
  }

  #heard(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(abortError(signal));
      if (this.#isEnded) return reject(closedError());
      if (this.#runner!.call((core) => core.isStateKnown)) return resolve();
      const abort = () => {
        this.#waiting.delete(waiting);
        reject(abortError(signal!));
      };
      const settled = () => signal?.removeEventListener("abort", abort);
      const waiting = {
        resolve() {
          settled();
          resolve();
        },
        reject(error: unknown) {
          settled();
          reject(error);
        },
      };
      this.#waiting.add(waiting);
      signal?.addEventListener("abort", abort, { once: true });
    });
  }

  /** The core has a new or changed entry. */
  changed(entry: Entry): void {
    // The core is busy now, and the maps ask it for the entry's peer.
    if (this.#news.push(entry) === 1) void Promise.resolve().then(() => this.#tellNews());
    const kept = entry.kind === "latest" ? this.#snapshots.get(entry.map) : undefined;
    // Not before the file has been read: saving replaces it.
    kept?.restored.then(
      () => this.#save(entry.map, kept.snapshot),
      () => {},
    );
  }

  /** A peer has joined, died or left, so its presence entries appear or disappear. */
  moved({ id }: PeerState): void {
    if (![...this.#maps.values()].some((map) => map instanceof Presence)) return;
    void Promise.resolve().then(() => {
      if (this.#isEnded) return;
      for (const entry of this.entries()) {
        if (entry.kind === "presence" && entry.origin === id) this.#tell(entry);
      }
    });
  }

  /** The core has all entries from before the peer's start. */
  known(): void {
    for (const { resolve } of this.#waiting) resolve();
    this.#waiting.clear();
  }

  /** The core has ended. */
  end(): void {
    this.#isEnded = true;
    for (const { reject } of this.#waiting) reject(closedError());
    this.#waiting.clear();
    for (const map of this.#maps.values()) map.end();
  }

  #tellNews(): void {
    for (const entry of this.#news.splice(0)) this.#tell(entry);
  }

  #tell(entry: Entry): void {
    this.#maps.get(`${entry.kind} ${entry.map}`)?.changed(entry);
    for (const rooms of this.#broad) rooms.changed(entry);
  }

  #mapOf<Map extends Latest | Presence>(name: string, make: () => Map): Map {
    const map = (this.#maps.get(name) as Map | undefined) ?? make();
    this.#maps.set(name, map);
    return map;
  }
}
