/**
 * Keeping a tombstone for every deleted presence key would take unbounded memory. So a process replaces its tombstones
 * with a *roster*: an entry that lists a 32-bit hash of each key that it still has. A roster's own key is a prefix of
 * entry ids, so that a long list can be split.
 *
 * Invariant: an entry under that prefix that is neither newer than the roster nor listed in it was deleted. The owner
 * signs a roster like any entry, so every peer can drop such entries, however long it was disconnected.
 */

import { wordOfText } from "../anti-entropy/digest-index.ts";
import { partitionPoint } from "../collections/binary-search.ts";
import { type Entry, valueMaxBytes } from "../model/message.ts";
import { nameOf, rosterMap } from "./entry.ts";

const markBytes = 4;
const marksMax = valueMaxBytes / markBytes;
const prefixDigitsMax = 3;

/** Whether the owner's lists of live keys (`rosters`, by id prefix) show that an entry is obsolete. */
export function isDeletedByRoster(entry: Entry, rosters: ReadonlyMap<string, Entry>): boolean {
  if (rosters.size === 0) return false;
  const isRoster = entry.map === rosterMap;
  const path = isRoster ? entry.key : prefixOf(wordOfText(nameOf(entry), 1), prefixDigitsMax);
  // A list of live keys can be obsolete too: a newer list with a shorter prefix covers all of its keys.
  for (let digits = isRoster ? path.length - 1 : path.length; digits >= 0; digits--) {
    const roster = rosters.get(path.slice(0, digits));
    if (roster?.value === undefined || roster.time < entry.time) continue;
    if (isRoster || entry.value === undefined || !lists(roster.value, markOf(entry))) return true;
  }
  return false;
}

/** Builds the lists of this process's live presence keys, split by id prefix so that each fits into one entry. */
export class RosterDraft {
  readonly #marks = new Map<string, number[]>();
  #digits = 0;

  /** @param count - about how many keys there are */
  constructor(count: number) {
    while (count > (16 ** this.#digits * marksMax) / 2 && this.#digits < prefixDigitsMax) this.#digits++;
    const parts = 16 ** this.#digits;
    for (let part = 0; part < parts; part++) this.#marks.set(prefixOf((part * 2 ** 32) / parts, this.#digits), []);
  }

  /** @param word - the first 32 bits of the entry's id */
  add(entry: Entry, word: number): void {
    this.#marks.get(prefixOf(word, this.#digits))!.push(markOf(entry));
  }

  /** The encoded list of live keys for each prefix. A prefix with too many gets none, and so keeps its tombstones. */
  *rosters(): Iterable<[prefix: string, value: Uint8Array]> {
    for (const [prefix, marks] of this.#marks) {
      if (marks.length > marksMax) continue;
      const view = new DataView(new ArrayBuffer(marks.length * markBytes));
      for (const [index, mark] of Uint32Array.from(marks).sort().entries()) view.setUint32(index * markBytes, mark);
      yield [prefix, new Uint8Array(view.buffer)];
    }
  }
}

function prefixOf(word: number, digits: number): string {
  return (word >>> 20).toString(16).padStart(prefixDigitsMax, "0").slice(0, digits);
}

function markOf(entry: Entry): number {
  return wordOfText(nameOf(entry), 2) >>> 0;
}

function lists(marks: Uint8Array, mark: number): boolean {
  const view = new DataView(marks.buffer, marks.byteOffset, marks.length);
  const count = Math.floor(marks.length / markBytes);
  const place = partitionPoint(count, (index) => view.getUint32(index * markBytes) < mark);
  return place < count && view.getUint32(place * markBytes) === mark;
}
