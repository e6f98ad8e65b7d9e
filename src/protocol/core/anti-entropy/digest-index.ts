/**
 * Digests for anti-entropy: 64 bits per id, which stand for everything known about it.
 *
 * This is range-based set reconciliation (A. Meyer, 2022). The digest of a set is the sum of its ids' digests. So a
 * change takes constant time, and two sets are compared by one number. If that number differs, the ids are split into
 * sixteen groups by their next hex digit, and the digests of the groups locate the difference.
 *
 * If digests were combined with XOR, an attacker could construct a set with any given digest by solving 64 linear
 * equations. They are therefore added, so that a collision takes a search. An attacker with enough time can still find
 * one, and hide a difference from its own neighbors.
 */

import type { PeerId } from "../model/identity.ts";
import type { PrefixSums } from "../model/message.ts";
import type { Writable } from "../writable.ts";

/** 64 bits, as two unsigned 32-bit numbers. */
export interface Digest {
  readonly lower: number;
  readonly upper: number;
}

/** What anti-entropy reads of a set. {@link DigestIndex} describes each member. */
export type DigestSource = Pick<DigestIndex, "count" | "lower" | "upper" | "of" | "ids" | "under" | "sums">;

/**
 * The digests of one set. `lower` and `upper` always equal the sums over all ids, modulo 2³².
 *
 * Specification: docs/internals/protocol/anti-entropy.md, "Digests".
 */
export class DigestIndex {
  readonly #writable: Writable<DigestIndex> = this;
  /** The lower half of the digest of the whole set. */
  readonly lower: number = 0;
  readonly upper: number = 0;
  /** The lower half of each id's digest. It is signed, because V8 allocates an object for a number from 2³¹ on. */
  readonly #lowers = new Map<PeerId, number>();
  /** How many digests that of an id is the sum of. To save memory, ids with one digest have no entry. */
  readonly #parts = new Map<PeerId, number>();

  /** How many ids have a digest. */
  get count(): number {
    return this.#lowers.size;
  }

  /**
   * Adds a digest to that of an id (`sign` 1), or subtracts one that was added earlier (`sign` -1). The id is removed
   * once all of its digests have been subtracted.
   */
  tally(id: PeerId, { lower, upper }: Digest, sign: 1 | -1): void {
    const before = this.#lowers.get(id);
    const parts = (before === undefined ? 0 : (this.#parts.get(id) ?? 1)) + sign;
    if (parts === 0) this.#lowers.delete(id);
    else this.#lowers.set(id, ((before ?? 0) + sign * lower) | 0);
    if (parts === 0 || parts === 1) this.#parts.delete(id);
    else this.#parts.set(id, parts);
    this.#writable.lower = (this.lower + sign * lower) >>> 0;
    this.#writable.upper = (this.upper + sign * upper) >>> 0;
  }

  /** The lower half of an id's digest; undefined if it has none. */
  of(id: PeerId): number | undefined {
    const lower = this.#lowers.get(id);
    return lower === undefined ? undefined : lower >>> 0;
  }

  /** The ids that have a digest, in no particular order. */
  ids(): Iterable<PeerId> {
    return this.#lowers.keys();
  }

  /** The ids that begin with each of these prefixes, all of one length. Omits prefixes with over `most` ids. */
  under(prefixes: readonly string[], most = Number.POSITIVE_INFINITY): Map<string, PeerId[]> {
    const found = new Map<string, PeerId[]>(prefixes.map((prefix) => [prefix, []]));
    const digits = prefixes[0]?.length ?? 0;
    for (const id of this.#lowers.keys()) found.get(id.slice(0, digits))?.push(id);
    for (const [prefix, ids] of found) if (ids.length > most) found.delete(prefix);
    return found;
  }

  /** For each prefix: the lower halves of the digests under the sixteen prefixes that are one digit longer. */
  sums(prefixes: readonly string[]): PrefixSums[] {
    return [...this.under(prefixes)].map(([prefix, ids]) => {
      const sums = new Array<number>(16).fill(0);
      for (const id of ids) {
        const digit = Number.parseInt(id[prefix.length]!, 16);
        sums[digit] = (sums[digit]! + this.#lowers.get(id)!) >>> 0;
      }
      return { prefix, sums };
    });
  }
}

/** The digests of an empty set. */
export const noDigests = new DigestIndex();

/** A hash of a peer's id, its epoch and more numbers, each at most 2⁵³ − 1. */
export function hashOf(id: PeerId, epoch: number, numbers: readonly number[]): Digest {
  if (id !== lastHashed.id)
    lastHashed = { id, lower: halfOfId(1, lowerFactor, id), upper: halfOfId(2, upperFactor, id) };
  return {
    lower: half(lastHashed.lower, lowerFactor, epoch, numbers),
    upper: half(lastHashed.upper, upperFactor, epoch, numbers),
  };
}

/** Mixes 32 more bits into a digest. */
export function saltedDigest({ lower, upper }: Digest, salt: number): Digest {
  return { lower: mix(lower, salt, lowerFactor) >>> 0, upper: mix(upper, salt, upperFactor) >>> 0 };
}

/** A 128-bit hash of a string, in the form of an id. */
export function idOfText(text: string): PeerId {
  let id = "";
  for (let number = 1; number <= 4; number++) {
    const word = wordOfText(text, number);
    for (let shift = 24; shift >= 0; shift -= 8) id += hexOfByte[(word >>> shift) & 0xff];
  }
  return id as PeerId;
}

/** One of the four 32-bit words of {@link idOfText}, as a signed integer. `number` is 1 to 4. */
export function wordOfText(text: string, number: number): number {
  const factor = number % 2 === 1 ? lowerFactor : upperFactor;
  let word = number;
  for (let i = 0; i < text.length; i++) word = mix(word, text.charCodeAt(i), factor);
  return word;
}

const lowerFactor = 0x85ebca6b | 0;
const upperFactor = 0xcc9e2d51 | 0;
const hexOfByte = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
/** Caches the hash of the last id, which is most of the work. Consecutive entries usually have the same writer. */
let lastHashed = { id: "", lower: 0, upper: 0 };

/** Each half has a start value and a factor of its own, from MurmurHash3 (Appleby, 2011). */
function halfOfId(start: number, factor: number, id: PeerId): number {
  let hash = start;
  for (let i = 0; i < 32; i += 8) hash = mix(hash, Number.parseInt(id.slice(i, i + 8), 16), factor);
  return hash;
}

function half(ofId: number, factor: number, epoch: number, numbers: readonly number[]): number {
  let hash = mixNumber(ofId, epoch, factor);
  for (const number of numbers) hash = mixNumber(hash, number, factor);
  return hash >>> 0;
}

function mixNumber(hash: number, number: number, factor: number): number {
  return mix(mix(hash, number | 0, factor), Math.floor(number / 0x1_0000_0000), factor);
}

function mix(hash: number, word: number, factor: number): number {
  let mixed = Math.imul(hash ^ word, factor);
  mixed ^= mixed >>> 15;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return ((mixed ^ (mixed >>> 13)) + 0x9e3779b9) | 0;
}
