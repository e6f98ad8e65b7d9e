/**
 * Indexes entries by id, for anti-entropy. There may be a million, so the digests under the first three digits are
 * maintained incrementally, and a full id is computed only when it is needed for a frame.
 */

import { type Digest, type DigestSource, hashOf, idOfText, saltedDigest } from "../anti-entropy/digest-index.ts";
import type { PeerId } from "../model/identity.ts";
import type { PrefixSums } from "../model/message.ts";
import type { Writable } from "../writable.ts";
import { nameOf, type StoredEntry } from "./entry.ts";

const bucketDigits = 3;
const bucketShift = 32 - 4 * bucketDigits;

/**
 * All entries by id, with their digests.
 *
 * Specification: docs/internals/protocol/maps.md, "Reconciliation".
 */
export class EntryIndex implements DigestSource {
  readonly count: number = 0;
  readonly lower: number = 0;
  readonly upper: number = 0;
  readonly #writable: Writable<EntryIndex> = this;
  readonly #buckets = new Map<number, StoredEntry[]>();
  readonly #bucketSums = new Map<number, number>();

  add(stored: StoredEntry): void {
    this.#buckets.getOrInsertComputed(stored.word >>> bucketShift, () => []).push(stored);
  }

  remove(stored: StoredEntry): void {
    const bucket = this.#buckets.get(stored.word >>> bucketShift)!;
    bucket[bucket.indexOf(stored)] = bucket.at(-1)!;
    bucket.pop();
    if (bucket.length === 0) this.#buckets.delete(stored.word >>> bucketShift);
  }

  /** Adds the current entry to the digests, or subtracts it. */
  tally(stored: StoredEntry, sign: 1 | -1): void {
    const digest = digestOf(stored);
    const bucket = stored.word >>> bucketShift;
    this.#writable.count += sign;
    this.#writable.lower = (this.lower + sign * digest.lower) >>> 0;
    this.#writable.upper = (this.upper + sign * digest.upper) >>> 0;
    this.#bucketSums.set(bucket, ((this.#bucketSums.get(bucket) ?? 0) + sign * digest.lower) | 0);
  }

  get(id: PeerId): StoredEntry | undefined {
    const word = Number.parseInt(id.slice(0, 8), 16) | 0;
    return this.#buckets.get(word >>> bucketShift)?.find((stored) => stored.word === word && idOf(stored) === id);
  }

  of(id: PeerId): number | undefined {
    const stored = this.get(id);
    return stored === undefined ? undefined : digestOf(stored).lower;
  }

  *ids(): Iterable<PeerId> {
    yield* this.under([""]).get("")!;
  }

  under(prefixes: readonly string[], most = Number.POSITIVE_INFINITY): Map<string, PeerId[]> {
    const found = new Map<string, PeerId[]>();
    for (const prefix of prefixes) {
      const entries = this.#under(prefix, most);
      if (entries.length > most) continue;
      found.set(prefix, entries.map(idOf));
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
      if (prefix.length >= bucketDigits)
        for (const stored of this.#under(prefix)) add(stored.word, digestOf(stored).lower);
      else {
        const [first, last] = wordsUnder(prefix);
        for (let bucket = first >>> bucketShift; bucket <= last >>> bucketShift; bucket++) {
          add(bucket << bucketShift, this.#bucketSums.get(bucket));
        }
      }
      return { prefix, sums };
    });
  }

  /** The entries under a prefix. The search stops once it has found more than `most`. */
  #under(prefix: string, most = Number.POSITIVE_INFINITY): StoredEntry[] {
    const [first, last] = wordsUnder(prefix);
    const found: StoredEntry[] = [];
    for (let bucket = first >>> bucketShift; bucket <= last >>> bucketShift; bucket++) {
      for (const stored of this.#buckets.get(bucket) ?? []) {
        const word = stored.word >>> 0;
        if (word >= first && word <= last && found.push(stored) > most) return found;
      }
    }
    return found;
  }
}

function wordsUnder(prefix: string): [first: number, last: number] {
  return [Number.parseInt(prefix.padEnd(8, "0"), 16), Number.parseInt(prefix.padEnd(8, "f"), 16)];
}

function idOf({ entry }: StoredEntry): PeerId {
  return idOfText(nameOf(entry));
}

/** Two keys with the same writer and time would have the same digest, so each digest is salted with its key. */
function digestOf({ entry, word }: StoredEntry): Digest {
  return saltedDigest(hashOf(entry.origin, entry.epoch, [entry.time]), word);
}
