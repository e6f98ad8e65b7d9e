/**
 * Rosters replace the tombstones of presence. A roster is an entry in which a process lists the keys that it tracks,
 * with 32 bits for each. Its own key is a prefix of ids, so that a long list can be split.
 *
 * The invariant: an entry under that prefix that is not later than the roster, and not listed in it, was untracked. The
 * owner signs a roster like any entry. So every peer can drop such entries, however long it was away.
 */

import { wordOfText } from "../anti-entropy/digest-index.js";
import { partitionPoint } from "../collections/binary-search.js";
import { type Entry, valueMaxBytes } from "../model/message.js";
import { nameOf, rosterMap } from "./entry.js";

const markBytes = 4;
const marksMax = valueMaxBytes / markBytes;
const prefixDigitsMax = 3;

/** Whether one of its owner's rosters, given by prefix, makes an entry obsolete. */
export function isDeletedByRoster(entry: Entry, rosters: ReadonlyMap<string, Entry>): boolean {
  if (rosters.size === 0) return false;
  const isRoster = entry.map === rosterMap;
  const path = isRoster ? entry.key : prefixOf(wordOfText(nameOf(entry), 1), prefixDigitsMax);
  // A roster is itself superseded by a later one with a shorter prefix.
  for (let digits = isRoster ? path.length - 1 : path.length; digits >= 0; digits--) {
    const roster = rosters.get(path.slice(0, digits));
    if (roster?.value === undefined || roster.time < entry.time) continue;
    if (isRoster || entry.value === undefined || !lists(roster.value, markOf(entry))) return true;
  }
  return false;
}

/** Collects the tracked keys of this process. */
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

  /** The keys and values of the rosters. A prefix with too many keys gets none, and so keeps its tombstones. */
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
