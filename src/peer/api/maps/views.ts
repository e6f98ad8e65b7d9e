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

import type { EntryRequest } from "../../../protocol/core/maps/replica.ts";
import type { Entry } from "../../../protocol/core/model/message.ts";
import { missingValueError } from "../options/narrowing.ts";
import { checkPlainNames, withCheckedNames } from "../options/option-names.ts";
import type { Change } from "./changes.ts";
import type { Present, SharedValue } from "./values.ts";

type Kind = Entry["kind"];

/** The storage behind a map. Map objects are stateless views, so unused ones can be garbage-collected. */
export interface MapSource {
  get(map: string, key: string): SharedValue | undefined;
  values(kind: Kind, name: string): SharedValue[];
  write(request: Omit<EntryRequest, "value">, payload: Uint8Array | string | undefined): void;
  changes(kind: Kind, name: string): AsyncIterableIterator<Change<SharedValue>, undefined, void>;
  ready(kind: Kind, name: string, signal: AbortSignal | undefined): Promise<void>;
  flush(kind: Kind, name: string, signal: AbortSignal | undefined): Promise<void>;
}

/** The common part of `latest` and `presence`: a view of the core's entries. */
abstract class SharedMap<Value extends SharedValue> {
  /** Name of the map. */
  readonly name: string;
  protected readonly maps: MapSource;
  readonly #kind: Kind;

  protected constructor(maps: MapSource, kind: Kind, name: string) {
    this.maps = maps;
    this.name = name;
    this.#kind = kind;
  }

  /**
   * Resolves when all values from before this peer's start have arrived, from the other peers and from the disk.
   *
   * @throws HearsayError as a rejection: `storage` if the maps in the data directory can't be read; `aborted`; `closed` if the peer is closed first
   */
  ready(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    return withCheckedNames(options, { signal: true }, () => this.maps.ready(this.#kind, this.name, options.signal));
  }

  /**
   * Resolves when this peer's earlier writes are at another peer, if there is one, and on disk, if a `latest` map has a
   * data directory or a file. An observer does not count as another peer. With a data directory and no seeds or peers,
   * the disk is enough, and stalled processes are awaited for only a second.
   *
   * @throws HearsayError as a rejection: `alone` if the writes to a `latest` map have neither another peer nor a disk to
   *   go to; `timeout` if no other peer has acknowledged anything for 5 s, or the last one has ended without
   *   acknowledging the writes; `storage` if the disk can't be written; `aborted`; `closed`. The peer still tries to
   *   deliver and to save the writes
   */
  flush(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<void> {
    return withCheckedNames(options, { signal: true }, () => this.maps.flush(this.#kind, this.name, options.signal));
  }

  /** All changes from now on. A slow reader gets only the latest change of each key. `break` ends the iteration. */
  changes(): AsyncIterableIterator<Change<Value>, undefined, void>;
  changes(options?: unknown): AsyncIterableIterator<Change<Value>, undefined, void> {
    checkPlainNames(options, {});
    return this.maps.changes(this.#kind, this.name) as AsyncIterableIterator<Change<Value>, undefined, void>;
  }

  protected write(key: string, payload: Uint8Array | string | undefined, isDefault = false): void {
    this.maps.write({ kind: this.#kind, map: this.name, key, isDefault }, payload);
  }
}

/**
 * A map with one value for each key. The last write wins at all peers. That holds even if their clocks differ.
 *
 * Deletions are remembered only within the limits in docs/api/limits.md#shared-maps. After that, an old file or a peer
 * that was disconnected for long can bring a deleted key back.
 */
export class Latest extends SharedMap<SharedValue> {
  /** See {@link Peer.latest}. */
  constructor(maps: MapSource, name: string) {
    super(maps, "latest", name);
  }

  /** The value of a key; undefined if it has none. */
  get(key: string): SharedValue | undefined {
    return this.maps.get(this.name, key);
  }

  /** All values, in no particular order. */
  entries(): SharedValue[] {
    return this.maps.values("latest", this.name);
  }

  /**
   * Writes a value for all peers. {@link flush} waits until it is replicated and stored.
   *
   * @param key - 1 to 255 bytes of UTF-8
   * @param payload - bytes, which are copied, or text. For other values, use `json`. At most 16 KiB
   * @throws HearsayError `bad-topic`, `bad-payload`, `too-large`, `closed`; `busy` if all maps together have a million
   *   keys, or 512 MiB of values
   */
  set(key: string, payload: Uint8Array | string): void;
  set(key: string, payload: Uint8Array | string, options?: unknown): void {
    checkPlainNames(options, {});
    this.write(key, present(payload));
  }

  /**
   * Gives a key its value at all peers, until someone calls {@link set} or {@link delete}. Those always win, even if this
   * peer does not know of them yet: a process that restarts may be alone for a moment.
   *
   * It replaces a default that was stored earlier. If running processes have different defaults, as during a deployment,
   * that of the process that started last applies. Within a process, only the first call for a key counts. Throws the
   * same errors as {@link set}.
   */
  setDefault(key: string, payload: Uint8Array | string): void;
  setDefault(key: string, payload: Uint8Array | string, options?: unknown): void {
    checkPlainNames(options, {});
    this.write(key, present(payload), true);
  }

  /** Deletes a key for all peers, also if its value has not arrived here yet. Throws like {@link set}. */
  delete(key: string): void {
    this.write(key, undefined);
  }
}

/** A write without a payload is a deletion, so a missing value would delete the key at all peers. */
function present(payload: Uint8Array | string): Uint8Array | string {
  if (payload !== undefined && payload !== null) return payload;
  throw missingValueError("the payload", payload, "call delete to remove the key", "bad-payload");
}

/** A list of things that are present, and at which peer. The entries of a peer disappear when it leaves or dies. */
export class Presence extends SharedMap<Present> {
  /** See {@link Peer.presence}. */
  constructor(maps: MapSource, name: string) {
    super(maps, "presence", name);
  }

  /**
   * All entries, in no particular order. Several peers may have one with the same key. Empty when the peer is closed.
   */
  list(): Present[] {
    return this.maps.values("presence", this.name) as Present[];
  }

  /** Adds an entry of this peer, or replaces its payload. Throws the same errors as {@link Latest.set}. */
  track(key: string, payload?: Uint8Array | string): void;
  track(key: string, payload: Uint8Array | string = "", options?: unknown): void {
    checkPlainNames(options, {});
    this.write(key, payload);
  }

  /** Removes an entry of this peer. */
  untrack(key: string): void {
    this.write(key, undefined);
  }
}
