/** The entries of all shared maps, by map and key. `replica.ts` decides what is stored. */

import { wordOfText } from "../anti-entropy/digest-index.ts";
import type { Entry } from "../model/message.ts";
import type { Writable } from "../writable.ts";
import { type EntryName, nameOf, type ProofState, StoredEntry } from "./entry.ts";
import { EntryIndex } from "./entry-index.ts";

/** Limit for the keys with a value, in all maps together. */
export const keysMax = 1_000_000;
/** Limit for the values of all maps together. */
export const valuesMaxBytes = 536_870_912;

/** The limit that a value would exceed. */
export type StoreLimit = "keys" | "bytes";

/** Stores entries, and keeps the digest index and the size counters in step with them. */
export class EntryStore {
  readonly index = new EntryIndex();
  readonly #maps = {
    latest: new Map<string, Map<string, StoredEntry>>(),
    presence: new Map<string, Map<string, StoredEntry>>(),
  };
  #keys = 0;
  #valueBytes = 0;

  /** Number of entries, deleted keys included. */
  get size(): number {
    return this.index.count;
  }

  get(name: EntryName): StoredEntry | undefined {
    return this.#maps[name.kind].get(name.map)?.get(placeOf(name));
  }

  /** The entry of a `latest` key. */
  latest(map: string, key: string): StoredEntry | undefined {
    return this.#maps.latest.get(map)?.get(key);
  }

  /** The names of the maps that have entries. */
  names(kind: Entry["kind"]): Iterable<string> {
    return this.#maps[kind].keys();
  }

  /** The entries of one map. The store may change during the iteration. */
  of(kind: Entry["kind"], map: string): Iterable<StoredEntry> {
    return this.#maps[kind].get(map)?.values() ?? [];
  }

  /** The entries of all maps. The store may change during the iteration. */
  *all(): Iterable<StoredEntry> {
    for (const maps of Object.values(this.#maps)) for (const map of maps.values()) yield* map.values();
  }

  /** The limit, multiplied by `factor`, that this value would exceed. A change that frees space is always allowed. */
  exceeded(value: Entry["value"], stored: StoredEntry | undefined, factor = 1): StoreLimit | undefined {
    if (value === undefined) return undefined;
    const before = stored?.entry.value;
    if (before === undefined && this.#keys >= factor * keysMax) return "keys";
    const moreBytes = value.length - (before?.length ?? 0);
    return moreBytes > 0 && this.#valueBytes + moreBytes > factor * valuesMaxBytes ? "bytes" : undefined;
  }

  /** Stores an entry. `known`: what {@link get} returns for it. */
  put(entry: Entry, known: StoredEntry | undefined, proof: ProofState): StoredEntry {
    if (known !== undefined) this.#tally(known, -1);
    const stored: Writable<StoredEntry> = known ?? this.#add(entry);
    stored.entry = entry;
    stored.proof = proof;
    stored.isRestored = false;
    this.#tally(stored, 1);
    return stored;
  }

  /** Records that this peer's file had the current entry. The next {@link put} clears that. */
  markRestored(stored: Writable<StoredEntry>): void {
    stored.isRestored = true;
  }

  /** Records that an entry no longer needs to be signed. */
  markProven(stored: Writable<StoredEntry>): void {
    stored.proof = "signed";
  }

  /** Replaces an entry with its signed copy, which has the same digest and value. */
  replaceWithSigned(stored: Writable<StoredEntry>, signed: Entry): void {
    stored.entry = signed;
  }

  remove(stored: Writable<StoredEntry>): void {
    const maps = this.#maps[stored.entry.kind];
    const map = maps.get(stored.entry.map)!;
    map.delete(placeOf(stored.entry));
    if (map.size === 0) maps.delete(stored.entry.map);
    this.#tally(stored, -1);
    this.index.remove(stored);
    stored.isRemoved = true;
  }

  #add(entry: Entry): StoredEntry {
    const stored = new StoredEntry(entry, wordOfText(nameOf(entry), 1));
    const maps = this.#maps[entry.kind];
    maps.getOrInsertComputed(entry.map, () => new Map()).set(placeOf(entry), stored);
    this.index.add(stored);
    return stored;
  }

  #tally(stored: StoredEntry, sign: 1 | -1): void {
    this.index.tally(stored, sign);
    if (stored.entry.value === undefined) return;
    this.#keys += sign;
    this.#valueBytes += sign * stored.entry.value.length;
  }
}

function placeOf({ kind, key, origin }: EntryName): string {
  return kind === "latest" ? key : origin + key;
}
