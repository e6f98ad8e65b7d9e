/**
 * Answers a {@link Range} in pages. Indexes shift whenever the list changes, so a later page could skip an item. A
 * range of several pages is therefore copied when its first page is read. If the leader no longer has that copy, the
 * caller begins again.
 */

import type { Range, RangePage } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";
import { BetweenPages } from "./between-pages.ts";
import { visitsMax } from "./selections.ts";

/** A list that a {@link Range} refers to. */
export interface Indexed<Item> {
  readonly total: number;
  slice(from: number, to: number): Item[];
  bytesOf(item: Item): number;
}

/** The items of a whole range, in its order. */
interface Copy<Item> {
  readonly items: readonly Item[];
  /** The index of the first item. */
  readonly start: number;
  readonly total: number;
}

function copyOf<Item>({ total, slice }: Indexed<Item>, range: Range): Copy<Item> {
  const start = Math.max(0, range.start < 0 ? total + range.start : range.start);
  const to = Math.min(total, 1 + (range.end < 0 ? total + range.end : range.end));
  if (start >= to) return { items: [], start, total };
  return { items: range.isReversed ? slice(total - to, total - start).reverse() : slice(start, to), start, total };
}

/** Keeps the copies of the ranges that callers are reading from this leader. */
export class Ranges {
  readonly #term: Term;
  readonly #copies: BetweenPages<Copy<unknown>>;

  constructor(term: Term) {
    this.#term = term;
    this.#copies = new BetweenPages(term.group.schedule);
  }

  /** The first items of a range that fit into a page, and the range that remains. */
  page<Item>(list: Indexed<Item>, range: Range): RangePage & { items: Item[] } {
    const { group } = this.#term;
    const kept = range.copy === undefined ? undefined : (this.#copies.take(range.copy) as Copy<Item> | undefined);
    const copy = kept ?? copyOf(list, range);
    const from = kept === undefined ? 0 : range.start - copy.start;
    let bytes = 0;
    const items = copy.items.slice(from, from + visitsMax).filter((item, index) => {
      bytes += list.bytesOf(item);
      return index === 0 || bytes <= group.pageBytes;
    });
    const page = {
      items,
      total: copy.total,
      hasShifted: (range.copy !== undefined && kept === undefined) || undefined,
    };
    if (from + items.length >= copy.items.length) return { ...page, rest: undefined };
    const name = kept === undefined ? group.newSession() : range.copy!;
    this.#copies.keep(name, copy);
    const [start, end] = [copy.start + from + items.length, copy.start + copy.items.length - 1];
    return { ...page, rest: { start, end, isReversed: range.isReversed, copy: name } };
  }

  end(): void {
    this.#copies.end();
  }
}
