/**
 * The keys of one copy of a store. Two copies are never merged: a copy changes by the writes of one log, in their
 * order, or by a *transfer*, which makes it equal to another copy at once.
 *
 * Specification: docs/internals/protocol/stores.md.
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import type { Writable } from "../../../protocol/core/writable.ts";
import { KeyIndex } from "./key-index.ts";
import {
  hasPassed,
  isSamePosition,
  type KeyHead,
  type KeyLineage,
  type KeyOrigin,
  type KeyPosition,
  type KeysRecord,
  unwritten,
  type ValueRecord,
} from "./key-records.ts";

/** A copy that has missed more terms with writes than this, or more deletions than that, gets all keys again. */
const positionsMax = 32;
const deletionsMax = 8_192;

type Step<Name> = Extract<KeysRecord, { step: Name }>;

/** The records that make one copy equal to another. */
export interface KeyTransfer {
  /** They may be applied page by page. */
  readonly staged: Iterable<KeysRecord | ValueRecord>;
  readonly end: Step<"end">;
}

function* retyped(type: ValueRecord["type"], parts: readonly (readonly ValueRecord[])[]): Iterable<ValueRecord> {
  for (const part of parts)
    for (const { key, version, expiresAt, value } of part) yield { type, key, version, expiresAt, value };
}

function* chained<Item>(...parts: Iterable<Item>[]): Iterable<Item> {
  for (const part of parts) yield* part;
}

/** All records of a transfer. */
export function recordsOfTransfer(transfer: KeyTransfer | undefined): Iterable<KeysRecord | ValueRecord> {
  return transfer === undefined ? [] : chained(transfer.staged, [transfer.end]);
}

/** The keys of one replica. Replaying a series of records is harmless. */
export class KeyTable {
  readonly #writable: Writable<KeyTable> = this;
  readonly index: KeyIndex = new KeyIndex();
  /** The version of the last write. 0 if there has been none, as in every queue of jobs. */
  readonly version: number = 0;
  /** Called before a transfer replaces keys whose file must be kept. */
  onSuperseded: ((keys: number) => void) | undefined;
  #writer = "";
  #origin: KeyOrigin | undefined;
  /** The last positions of the earlier writers. */
  #earlier: readonly KeyPosition[] = [];
  #floor = 0;
  /** All deletions after the version `#deletionsAfter`, which a transfer of changes needs. */
  #deletions = new Queue<ValueRecord>();
  #deletionsAfter = 0;
  #transfer: { readonly base: KeyPosition | undefined; readonly index: KeyIndex } | undefined;

  get head(): KeyHead {
    const { version } = this;
    return { writer: this.#writer, version, origin: this.#origin, highest: Math.max(version, this.#floor) };
  }

  get lineage(): KeyLineage {
    return { origin: this.#origin, positions: [...this.#earlier, { writer: this.#writer, version: this.version }] };
  }

  /** What the keys of an unfinished transfer take. */
  get stagedBytes(): number {
    return this.#transfer?.index.bytes ?? 0;
  }

  /** @returns false if the record is outdated */
  apply(record: KeysRecord | ValueRecord): boolean {
    switch (record.type) {
      case "value":
        if (!this.#advance(record.version)) return false;
        if (record.value !== "") this.index.set(record);
        else this.#delete(record);
        return true;
      case "storedValue":
        this.index.set(record);
        // Damage may have destroyed the record that has the store's version.
        if (record.version > this.version) this.#writable.version = record.version;
        return true;
      case "stagedValue":
        this.#transfer?.index.set(record);
        return this.#transfer !== undefined;
      default:
        return this.#applyStep(record);
    }
  }

  /** The record of the floor, unless the version has reached that. */
  floorRecords(): KeysRecord[] {
    return this.#floor > this.version ? [{ type: "keys", step: "floor", version: this.#floor }] : [];
  }

  /** The records of a file for the keys as they are now, with any unfinished transfer. */
  snapshot(): Iterable<KeysRecord | ValueRecord> {
    const transfer = this.#transfer;
    const parts: Iterable<KeysRecord | ValueRecord>[] = [];
    if (this.version > 0)
      parts.push(
        [{ type: "keys", step: "snapshot", lineage: this.lineage }],
        retyped("storedValue", this.index.copy()),
      );
    if (transfer !== undefined)
      parts.push([{ type: "keys", step: "begin", base: transfer.base }], retyped("stagedValue", transfer.index.copy()));
    return chained(...parts);
  }

  /**
   * What makes a copy at this position equal to this one as it is now: the changes if they are known, or else all keys.
   *
   * @returns undefined if the two are equal
   */
  transferTo({ writer, version }: KeyPosition = unwritten): KeyTransfer | undefined {
    const { lineage } = this;
    const position = { writer, version };
    if (isSamePosition(position, this.head)) return undefined;
    const base = version > 0 && version >= this.#deletionsAfter && hasPassed(lineage, position) ? position : undefined;
    const all = this.index.copy();
    const parts =
      base === undefined
        ? all
        : [this.#deletions.toArray(), ...all].map((part) => part.filter((one) => one.version > version));
    return {
      staged: chained<KeysRecord | ValueRecord>([{ type: "keys", step: "begin", base }], retyped("stagedValue", parts)),
      end: { type: "keys", step: "end", lineage },
    };
  }

  /** Drops all keys. The floor stays, so that no version is given twice. */
  clear(): void {
    this.#writable.index = new KeyIndex();
    this.#transfer = undefined;
    this.#setLineage({ origin: undefined, positions: [unwritten] });
    this.#forgetDeletions();
  }

  /** Frees a transfer that will never end, such as one at the end of a file. */
  dropTransfer(): void {
    this.#transfer = undefined;
  }

  /** Records that writes may be missing, so that this copy is never taken for an earlier state of another. */
  markIncomplete(): void {
    this.#writer = "";
    this.#earlier = [];
  }

  #applyStep(record: KeysRecord): boolean {
    switch (record.step) {
      case "writer": {
        const { positions } = this.lineage;
        if (!this.#advance(record.version)) return false;
        this.#earlier = positions.filter(({ writer }) => writer !== "").slice(1 - positionsMax);
        this.#writer = record.writer;
        this.#origin = record.origin;
        return true;
      }
      case "floor":
        if (record.version <= this.head.highest) return false;
        this.#floor = record.version;
        return true;
      case "snapshot":
        this.#setLineage(record.lineage);
        this.#forgetDeletions();
        return true;
      case "begin": {
        // In a replay, the copy may be past the changes already.
        const isUsable = record.base === undefined || isSamePosition(record.base, this.head);
        this.#transfer = isUsable ? { base: record.base, index: new KeyIndex() } : undefined;
        return isUsable;
      }
      case "end":
        return this.#endTransfer(record);
    }
  }

  #endTransfer({ lineage, setsAside }: Step<"end">): boolean {
    const transfer = this.#transfer;
    if (transfer === undefined) return false;
    this.#transfer = undefined;
    if (setsAside && !hasPassed(lineage, this.head)) this.onSuperseded?.(this.index.size);
    this.#setLineage(lineage);
    if (transfer.base === undefined) {
      this.#writable.index = transfer.index;
      this.#forgetDeletions();
      return true;
    }
    const changes = transfer.index.copy().flat();
    for (const record of changes) if (record.value !== "") this.index.set(record);
    const deletions = changes.filter(({ value }) => value === "");
    for (const record of deletions.sort((one, other) => one.version - other.version)) this.#delete(record);
    return true;
  }

  /** A write belongs to the copy as it is, so it shows that an unfinished transfer was given up. */
  #advance(version: number): boolean {
    if (version <= this.version) return false;
    this.#writable.version = version;
    this.#transfer = undefined;
    return true;
  }

  #delete(record: ValueRecord): void {
    this.index.delete(record.key);
    this.#deletions.push(record);
    if (this.#deletions.size > deletionsMax) this.#deletionsAfter = this.#deletions.shift()!.version;
  }

  #setLineage({ origin, positions }: KeyLineage): void {
    const { writer, version } = positions.at(-1)!;
    this.#floor = this.head.highest;
    this.#writable.version = version;
    this.#writer = writer;
    this.#origin = origin;
    this.#earlier = positions.slice(0, -1);
  }

  #forgetDeletions(): void {
    this.#deletions = new Queue();
    this.#deletionsAfter = this.version;
  }
}
