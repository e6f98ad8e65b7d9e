/** The live keys of a store, in the order of their names and of their expiry. */

import type { Writable } from "../../../protocol/core/writable.ts";
import type { ValueRecord } from "./key-records.ts";
import { SortedList } from "./sorted-list.ts";

/**
 * What a key takes of the heap besides its texts: its record, the headers of two strings, and its places in the lists.
 */
const keyOverheadBytes = 160;

const compareKeys = (one: ValueRecord, other: ValueRecord): number =>
  one.key === other.key ? 0 : one.key < other.key ? -1 : 1;

/** One character outside Latin-1 makes a whole string take two bytes for each. */
function heapBytesOf(text: string): number {
  const bytes = Buffer.byteLength(text);
  return bytes === text.length ? bytes : Math.max(bytes, 2 * text.length);
}

/** What a key takes of its store's budget. */
export function budgetBytesOf({ key, value }: Pick<ValueRecord, "key" | "value">): number {
  return keyOverheadBytes + heapBytesOf(key) + heapBytesOf(value);
}

/** A set of records with distinct keys. A search takes so few steps that a hash map would not repay its memory. */
export class KeyIndex {
  readonly #writable: Writable<KeyIndex> = this;
  /** The sum of {@link budgetBytesOf}. */
  readonly bytes: number = 0;
  readonly #byKey = new SortedList(compareKeys);
  readonly #byExpiry = new SortedList<ValueRecord>(
    (one, other) => one.expiresAt - other.expiresAt || compareKeys(one, other),
  );

  get size(): number {
    return this.#byKey.size;
  }

  get nextToExpire(): ValueRecord | undefined {
    return this.#byExpiry.first;
  }

  get(key: string): ValueRecord | undefined {
    const found = this.#byKey.find((one) => one.key >= key);
    return found?.key === key ? found : undefined;
  }

  /** The records from this key on. The index must not change during the iteration. */
  from(key: string): Iterable<ValueRecord> {
    return this.#byKey.from((one) => one.key >= key);
  }

  /** The number of keys that sort before this one. */
  countBefore(key: string): number {
    return this.#byKey.countBefore((one) => one.key >= key);
  }

  /** The records as they are now, in parts. Later changes don't affect the result. */
  copy(): ValueRecord[][] {
    return this.#byKey.blocks.map((block) => block.slice());
  }

  set(record: ValueRecord): void {
    this.#forget(this.#byKey.put(record));
    this.#writable.bytes += budgetBytesOf(record);
    if (record.expiresAt !== 0) this.#byExpiry.add(record);
  }

  delete(key: string): void {
    const old = this.get(key);
    if (old !== undefined) this.#byKey.delete(old);
    this.#forget(old);
  }

  #forget(old: ValueRecord | undefined): void {
    if (old === undefined) return;
    this.#writable.bytes -= budgetBytesOf(old);
    if (old.expiresAt !== 0) this.#byExpiry.delete(old);
  }
}
