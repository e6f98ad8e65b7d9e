/**
 * Indexes entries by id, for anti-entropy. There may be a million, so the digests under the first three digits are
 * maintained incrementally, and a full id is computed only when it is needed for a frame.
 */

import { type Digest, type DigestSource, hashOf, idOfText, saltedDigest } from "../anti-entropy/digest-index.js";
import type { PeerId } from "../model/identity.js";
import type { PrefixSums } from "../model/message.js";
import { nameOf, rosterMap, type StoredEntry } from "./entry.js";

const bucketDigits = 3;
const bucketShift = 32 - 4 * bucketDigits;

type Buckets = Map<number, StoredEntry[]>;

/**
 * All entries by id, with one set of digests for current peers and one for release 0.2.
 *
 * Specification: docs/internals/protocol/maps.md, "Reconciliation".
 */
export class EntryIndex {
  readonly #buckets: Buckets = new Map();
  /** Digests salted with the key. Otherwise two keys with the same writer and time would have the same one. */
  readonly versions = new EntryDigests(this.#buckets, ({ word }, hash) => saltedDigest(hash, word));
  /** The digests as release 0.2 computes them. It knows no rosters. */
  readonly unsalted = new EntryDigests(this.#buckets, ({ entry }, hash) =>
    entry.map === rosterMap ? undefined : hash,
  );

  add(held: StoredEntry): void {
    const bucket = this.#buckets.get(held.word >>> bucketShift);
    if (bucket === undefined) this.#buckets.set(held.word >>> bucketShift, [held]);
    else bucket.push(held);
  }

  remove(held: StoredEntry): void {
    const bucket = this.#buckets.get(held.word >>> bucketShift)!;
    bucket[bucket.indexOf(held)] = bucket.at(-1)!;
    bucket.pop();
    if (bucket.length === 0) this.#buckets.delete(held.word >>> bucketShift);
  }

  /** Adds the current entry to the digests, or subtracts it. */
  tally(held: StoredEntry, sign: 1 | -1): void {
    const hash = hashOfEntry(held);
    this.versions.tally(held, hash, sign);
    this.unsalted.tally(held, hash, sign);
  }

  get(id: PeerId): StoredEntry | undefined {
    return find(this.#buckets, id);
  }
}

/** The digests of all entries under one hash function. */
export class EntryDigests implements DigestSource {
  count = 0;
  lower = 0;
  upper = 0;
  readonly #buckets: Buckets;
  readonly #versionOf: (held: StoredEntry, hash: Digest) => Digest | undefined;
  readonly #bucketSums = new Map<number, number>();

  constructor(buckets: Buckets, versionOf: (held: StoredEntry, hash: Digest) => Digest | undefined) {
    this.#buckets = buckets;
    this.#versionOf = versionOf;
  }

  tally(held: StoredEntry, hash: Digest, sign: 1 | -1): void {
    const version = this.#versionOf(held, hash);
    if (version === undefined) return;
    const bucket = held.word >>> bucketShift;
    this.count += sign;
    this.lower = (this.lower + sign * version.lower) >>> 0;
    this.upper = (this.upper + sign * version.upper) >>> 0;
    this.#bucketSums.set(bucket, ((this.#bucketSums.get(bucket) ?? 0) + sign * version.lower) | 0);
  }

  of(id: PeerId): number | undefined {
    const held = find(this.#buckets, id);
    return held === undefined ? undefined : this.#lowerOf(held);
  }

  *ids(): Iterable<PeerId> {
    yield* this.under([""]).get("")!;
  }

  under(prefixes: readonly string[], most = Number.POSITIVE_INFINITY): Map<string, PeerId[]> {
    const found = new Map<string, PeerId[]>();
    for (const prefix of prefixes) {
      const helds = this.#under(prefix, most);
      if (helds.length > most) continue;
      found.set(prefix, helds.filter((held) => this.#lowerOf(held) !== undefined).map(idOf));
    }
    return found;
  }

  sums(prefixes: readonly string[]): PrefixSums[] {
    return prefixes.map((prefix) => {
      const sums = new Array<number>(16).fill(0);
      const add = (word: number, lower = 0): void => {
        const digit = (word >>> (28 - 4 * prefix.length)) & 15;
        sums[digit] = (sums[digit]! + lower) >>> 0;
      };
      if (prefix.length >= bucketDigits) for (const held of this.#under(prefix)) add(held.word, this.#lowerOf(held));
      else {
        const [first, last] = wordsUnder(prefix);
        for (let bucket = first >>> bucketShift; bucket <= last >>> bucketShift; bucket++) {
          add(bucket << bucketShift, this.#bucketSums.get(bucket));
        }
      }
      return { prefix, sums };
    });
  }

  #lowerOf(held: StoredEntry): number | undefined {
    return this.#versionOf(held, hashOfEntry(held))?.lower;
  }

  /** Stops looking when it has found more than `most`. */
  #under(prefix: string, most = Number.POSITIVE_INFINITY): StoredEntry[] {
    const [first, last] = wordsUnder(prefix);
    const found: StoredEntry[] = [];
    for (let bucket = first >>> bucketShift; bucket <= last >>> bucketShift; bucket++) {
      for (const held of this.#buckets.get(bucket) ?? []) {
        const word = held.word >>> 0;
        if (word >= first && word <= last && found.push(held) > most) return found;
      }
    }
    return found;
  }
}

function wordsUnder(prefix: string): [first: number, last: number] {
  return [Number.parseInt(prefix.padEnd(8, "0"), 16), Number.parseInt(prefix.padEnd(8, "f"), 16)];
}

function find(buckets: Buckets, id: PeerId): StoredEntry | undefined {
  const word = Number.parseInt(id.slice(0, 8), 16) | 0;
  return buckets.get(word >>> bucketShift)?.find((held) => held.word === word && idOf(held) === id);
}

function idOf({ entry }: StoredEntry): PeerId {
  return idOfText(nameOf(entry));
}

function hashOfEntry({ entry }: StoredEntry): Digest {
  return hashOf(entry.origin, entry.epoch, [entry.time]);
}
