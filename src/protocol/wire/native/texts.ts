/**
 * A cache for short strings that come again and again: ids of peers, names of topics.
 *
 * A peer reads some hundred ids and topics, each of them a million times. Finding a string by its bytes costs less than
 * decoding it. And a history of 100,000 messages should hold each string once, not 100,000 times.
 */

const slotCount = 1024;
/** Longer strings are rarely repeated. With this limit, a table stays below some 200 kB. */
const maxBytes = 64;

/** A table of fixed size. Each string has one possible slot, and replaces the string that was there. */
export class RecentTexts {
  readonly #spell: (bytes: Uint8Array) => string;
  /**
   * All slots share one array. A separate array per slot would take 200 bytes more, and make the heap grow for months
   * as new peers fill the table.
   */
  readonly #bytes = new Uint8Array(slotCount * maxBytes);
  readonly #lengths = new Uint8Array(slotCount);
  readonly #texts: string[] = new Array<string>(slotCount).fill("");

  /** @param spell - turns bytes into text. The result must depend on the bytes only. May throw */
  constructor(spell: (bytes: Uint8Array) => string) {
    this.#spell = spell;
  }

  /** The string of the bytes from `start` up to `end`. */
  read(bytes: Uint8Array, start: number, end: number): string {
    const length = end - start;
    if (length === 0 || length > maxBytes) return this.#spell(bytes.subarray(start, end));
    let hash = length;
    for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193);
    const slot = (hash ^ (hash >>> 15)) & (slotCount - 1);
    const known = this.#bytes;
    const knownAt = slot * maxBytes;
    if (this.#lengths[slot] === length) {
      let same = 0;
      while (same < length && known[knownAt + same] === bytes[start + same]) same++;
      if (same === length) return this.#texts[slot]!;
    }
    const source = bytes.subarray(start, end);
    const text = this.#spell(source);
    known.set(source, knownAt);
    this.#lengths[slot] = length;
    this.#texts[slot] = text;
    return text;
  }
}
