/**
 * The leader's side of a store's export and import.
 *
 * Keys often depend on each other, so an export is the store at one moment, however long it takes to read. The leader
 * keeps that view for the later pages, which no other leader can continue.
 */

import { firstReaching } from "../../../../protocol/core/collections/binary-search.ts";
import { budgetBytesOf } from "../../model/key-index.ts";
import { lockPrefix, type ValueRecord } from "../../model/key-records.ts";
import type { MissingJobs } from "../../model/missing-jobs.ts";
import { recordBytes } from "../../model/records.ts";
import type { ArgsOf, KeyImportCounts, ResultOf } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";
import type { Capacity } from "../capacity.ts";
import { firstKey } from "./key-commands.ts";
import type { KeyWriter } from "./key-writer.ts";

/** A view keeps replaced values in memory, so few are kept, and none for long without a request. */
const viewsMax = 4;
const unusedMs = 60_000;

interface View {
  readonly name: string;
  readonly parts: readonly (readonly ValueRecord[])[];
  readonly now: number;
  readonly floor: number;
  cancelExpiry?: () => void;
}

/** Answers `exportKeys` and `importKeys` during one term. */
export class KeyBackups {
  readonly #term: Term;
  readonly #writer: KeyWriter;
  readonly #capacity: Capacity;
  /** By name, with the least recently used first. */
  readonly #views = new Map<string, View>();
  #taken = 0;

  constructor(term: Term, writer: KeyWriter, capacity: Capacity) {
    this.#term = term;
    this.#writer = writer;
    this.#capacity = capacity;
  }

  /** It writes nothing, so a leader without a majority can answer it too. */
  exportPage({ cursor }: ArgsOf<"exportKeys">, gap: MissingJobs | undefined): ResultOf<"exportKeys"> {
    const view = cursor === undefined ? this.#takeView() : this.#views.get(cursor.view);
    if (view === undefined) {
      const reason = `its leader has changed during the export, or the export was not read for ${unusedMs / 1_000} s. Repeat it`;
      return { refusal: "failed", reason };
    }
    const { name, now, floor } = view;
    const records: ValueRecord[] = [];
    let bytes = 0;
    let hasMore = false;
    for (const record of recordsAfter(view, cursor?.after)) {
      if (record.expiresAt !== 0 && record.expiresAt <= now) continue;
      bytes += recordBytes(record);
      hasMore = bytes > this.#term.group.pageBytes && records.length > 0;
      if (hasMore) break;
      records.push(record);
    }
    // The view outlasts its last page, because that reply may be lost.
    if (hasMore || cursor !== undefined) this.#keep(view);
    const next = hasMore ? { view: name, after: records.at(-1)!.key } : undefined;
    return { value: { now, floor, gap, cursor: next }, records };
  }

  importPage({ floor, overwrites }: ArgsOf<"importKeys">, records: readonly ValueRecord[]): ResultOf<"importKeys"> {
    const writer = this.#writer;
    const imported: KeyImportCounts = { written: 0, present: 0, differing: 0 };
    this.#raiseVersions(floor);
    for (const { key, value, version, expiresAt: ttlMs } of records) {
      const old = writer.read(key);
      if (old !== undefined && (old.value === value || !overwrites)) {
        // A store that was begun anew under a slow clock has given the key a lower version than it once had.
        if (old.version < version) writer.write(key, old.value, old.expiresAt);
        imported[old.value === value ? "present" : "differing"]++;
        continue;
      }
      const bytes = budgetBytesOf({ key, value }) - (old === undefined ? 0 : budgetBytesOf(old));
      if (bytes > 0 && !this.#capacity.fits({ jobs: 0, bytes, heapBytes: bytes }))
        return { value: { imported, whyFull: this.#capacity.whyStoreIsFull } };
      writer.write(key, value, ttlMs === 0 ? 0 : this.#term.copy.now + ttlMs);
      imported.written++;
    }
    return { value: { imported, whyFull: undefined } };
  }

  end(): void {
    for (const view of this.#views.values()) this.#drop(view);
  }

  #raiseVersions(floor: number): void {
    if (floor <= this.#term.copy.store.keys.head.highest) return;
    this.#term.write({ type: "keys", step: "floor", version: floor });
    // A store that has never been written counts as blank, and may be replaced. So this deletes a key that can't exist.
    this.#writer.write(lockPrefix, "");
  }

  #takeView(): View {
    const { copy, number, group } = this.#term;
    const { index, head } = copy.store.keys;
    return {
      name: `${number} ${group.self} ${++this.#taken}`,
      parts: index.copy(),
      now: copy.now,
      floor: head.highest,
    };
  }

  #keep(view: View): void {
    this.#drop(view);
    if (this.#views.size === viewsMax) this.#drop(this.#views.values().next().value!);
    this.#views.set(view.name, view);
    view.cancelExpiry = this.#term.group.schedule.after(unusedMs, () => this.#drop(view));
  }

  #drop(view: View): void {
    view.cancelExpiry?.();
    this.#views.delete(view.name);
  }
}

/** The keys of applications that sort after this one. Locks belong to running processes, so they are left out. */
function* recordsAfter({ parts }: View, after: string | undefined): Iterable<ValueRecord> {
  const isAhead = ({ key }: ValueRecord): boolean => (after === undefined ? key >= firstKey : key > after);
  for (let at = firstReaching(parts, (part) => isAhead(part.at(-1)!)); at < parts.length; at++)
    yield* parts[at]!.filter(isAhead);
}
