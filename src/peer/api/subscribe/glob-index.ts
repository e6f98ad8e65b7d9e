/**
 * Finds the globs that match a name, without testing all of them.
 *
 * Each pattern is indexed by one of its literal substrings: the one with the fewest patterns so far. So `*:room:7` is
 * indexed by `:room:7`, and `user:*:7` by `:7` once another pattern has taken `user:`. A lookup takes the name's
 * substrings of each indexed length, and tests only the patterns found under them.
 */
import { type GlobLiteral, globLiterals, globMatcher } from "./glob.ts";

/** Longer literals are truncated, which bounds the number of lengths that a lookup tries. Two UUIDs fit. */
const literalLengthMax = 80;
/** A Redis pattern can be megabytes long. Above this length, it is not searched for literals. */
const patternLengthMax = 4_096;
/** The index key of patterns without a literal. Every name starts with the empty string. */
const anywhere: GlobLiteral = { text: "", place: "start" };
const encoder = new TextEncoder();

interface Entry<Value> {
  readonly literal: GlobLiteral;
  readonly matches: (name: Uint8Array) => boolean;
  readonly values: Set<Value>;
  /** Insertion order, by which results are sorted. */
  readonly order: number;
}

/** Entries by the length of their literal, then by the literal. */
type Table<Value> = Map<number, Map<string, Set<Entry<Value>>>>;

/** Values by pattern. The patterns are those of {@link globMatcher}. */
export class GlobIndex<Value> {
  readonly #bytesOf: (text: string) => Uint8Array;
  readonly #entries = new Map<string, Entry<Value>>();
  readonly #tables: Record<GlobLiteral["place"], Table<Value>> = {
    start: new Map(),
    end: new Map(),
    inside: new Map(),
  };
  #added = 0;

  /** @param bytesOf - the bytes that a pattern or name stands for. Default: its UTF-8 */
  constructor(bytesOf: (text: string) => Uint8Array = (text) => encoder.encode(text)) {
    this.#bytesOf = bytesOf;
  }

  /** Adds a value under a pattern, unless it is there. */
  add(pattern: string, value: Value): void {
    (this.#entries.get(pattern) ?? this.#insert(pattern)).values.add(value);
  }

  /** Removes a value from under a pattern. */
  delete(pattern: string, value: Value): void {
    const entry = this.#entries.get(pattern);
    if (entry === undefined || !entry.values.delete(value) || entry.values.size > 0) return;
    this.#entries.delete(pattern);
    const { text, place } = entry.literal;
    const byText = this.#tables[place].get(text.length)!;
    byText.get(text)!.delete(entry);
    if (byText.get(text)!.size === 0) byText.delete(text);
    if (byText.size === 0) this.#tables[place].delete(text.length);
  }

  /** The values of all patterns that match the name, those of the oldest pattern first. */
  find(name: string): Value[] {
    if (this.#entries.size === 0) return [];
    const buckets = new Set<Set<Entry<Value>> | undefined>();
    const { start, end, inside } = this.#tables;
    for (const [length, byText] of start) buckets.add(byText.get(name.slice(0, length)));
    for (const [length, byText] of end) buckets.add(byText.get(name.slice(-length)));
    for (const [length, byText] of inside) {
      for (let at = 0; at + length <= name.length; at++) buckets.add(byText.get(name.slice(at, at + length)));
    }
    const found: Entry<Value>[] = [];
    let bytes: Uint8Array | undefined;
    for (const bucket of buckets) {
      for (const entry of bucket ?? []) {
        bytes ??= this.#bytesOf(name);
        if (entry.matches(bytes)) found.push(entry);
      }
    }
    const values: Value[] = [];
    for (const entry of found.sort((one, other) => one.order - other.order)) {
      for (const value of entry.values) values.push(value);
    }
    return values;
  }

  #insert(pattern: string): Entry<Value> {
    const bucketSizeOf = ({ text, place }: GlobLiteral): number =>
      this.#tables[place].get(text.length)?.get(text)?.size ?? 0;
    // A literal in the middle forces a scan of each name, so it wins only if fewer patterns share it.
    const costOf = (literal: GlobLiteral): number => bucketSizeOf(literal) + (literal.place === "inside" ? 0.5 : 0);
    const literals = pattern.length > patternLengthMax ? [] : globLiterals(pattern).flatMap(shortened);
    const literal = literals.reduce((best, one) => (costOf(one) < costOf(best) ? one : best), literals[0] ?? anywhere);
    const matches = globMatcher(this.#bytesOf(pattern));
    const entry: Entry<Value> = { literal, matches, values: new Set(), order: this.#added++ };
    const { text, place } = literal;
    const byText = this.#tables[place].getOrInsertComputed(text.length, () => new Map<string, Set<Entry<Value>>>());
    byText.getOrInsertComputed(text, () => new Set()).add(entry);
    this.#entries.set(pattern, entry);
    return entry;
  }
}

/** The index keys for a literal: the literal itself, or both of its ends if it is too long. */
function shortened({ text, place }: GlobLiteral): GlobLiteral[] {
  if (text.length <= literalLengthMax) return [{ text, place }];
  return [
    { text: text.slice(0, literalLengthMax), place: place === "start" ? place : "inside" },
    { text: text.slice(-literalLengthMax), place: place === "end" ? place : "inside" },
  ];
}
