/**
 * Answers a {@link Range} in pages. Indexes shift whenever the list changes, so only the first page uses them.
 *
 * An item can also move from a later page to an earlier one. So the keys of the remaining items are copied, and if the
 * server no longer has that copy, the caller begins again. A range that is too long for that continues by position,
 * which skips no item that stays in its place.
 */
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { Ordered, Placed, Position } from "../machine/selections.ts";
import { stepRows } from "../machine/step.ts";
import type { Range, RangePage } from "../protocol/commands.ts";
import type { Host } from "./host.ts";

/** Copying a key takes about a microsecond, during which the replica does nothing else. */
const copiedMax = 32_768;
/** The server can't tell whether a caller has died, so it keeps few copies, and none for long. */
const copiesMax = 32;
const unusedMs = 30_000;

type Key = NonNullable<Placed<unknown>["key"]>;

/** A list that a {@link Range} refers to. */
export interface Indexed<Item> {
  readonly total: number;
  readonly ordered: Ordered<Item>;
  /** How many items to read at a time. */
  readonly rows: number;
  bytesOf(item: Item): number;
  /** For a list whose items can move: the item with a key, unless it is gone. */
  find?(key: Key): Item | undefined;
}

/** What {@link Range.copy} says, as JSON: the total at the first page, and a copy's name or the first and last position. */
type Continuation = { total: number } & ({ name: string } | { first: Position; last: Position });

/** The ranges that callers are reading from one server. */
export class Ranges {
  readonly #host: Host;
  /** By name: the keys of a range, and the index of the first. */
  readonly #copies = new Map<string, { readonly keys: readonly Key[]; readonly start: number; cancel(): void }>();

  constructor(host: Host) {
    this.#host = host;
  }

  /** The first items of a range that fit into a page, and the range that remains. */
  page<Item>(list: Indexed<Item>, range: Range): RangePage & { items: Item[] } {
    const { isReversed } = range;
    const given: Continuation | undefined = range.copy === undefined ? undefined : JSON.parse(range.copy);
    const total = given?.total ?? list.total;
    const start = Math.max(0, range.start < 0 ? total + range.start : range.start);
    const end = Math.min(total - 1, range.end < 0 ? total + range.end : range.end);
    const from = given ?? (start <= end ? boundsOf(list, start, end, isReversed) : undefined);
    const items: Item[] = [];
    if (from === undefined) return { items, total, rest: undefined };
    const copy = "name" in from ? this.#copies.get(from.name) : undefined;
    if ("name" in from && copy === undefined) return { items, total, rest: undefined, hasShifted: true };
    const source =
      "name" in from
        ? copy!.keys.slice(start - copy!.start).map((key) => ({ position: [], read: () => list.find!(key) }))
        : between(list, from.first, from.last, isReversed, Math.min(list.rows, end - start + 1));
    let [index, bytes] = [start, 0];
    for (const { position, read } of source) {
      if (index > end) break;
      const item = read();
      if (item !== undefined) bytes += list.bytesOf(item);
      if (index > start && (bytes > this.#host.limits.pageBytes || index - start === stepRows)) {
        const next =
          "name" in from ? from : this.#continuation(list, { ...from, first: position }, isReversed, index, end);
        return { items, total, rest: { start: index, end, isReversed, copy: JSON.stringify(next) } };
      }
      if (item !== undefined) items.push(item);
      index++;
    }
    if ("name" in from) this.#drop(from.name);
    return { items, total, rest: undefined };
  }

  #continuation(
    list: Indexed<unknown>,
    rest: Extract<Continuation, { first: Position }>,
    isReversed: boolean,
    start: number,
    end: number,
  ): Continuation {
    if (list.find === undefined || end - start >= copiedMax) return rest;
    const all = Iterator.from(between(list, rest.first, rest.last, isReversed, list.rows));
    const keys = all
      .take(end - start + 1)
      .map(({ key }) => key!)
      .toArray();
    const name = this.#host.newSession();
    const cancel = this.#host.context.after(unusedMs + keys.length, () => this.#copies.delete(name));
    lruSet(this.#copies, name, { keys, start, cancel }, copiesMax);
    return { total: rest.total, name };
  }

  #drop(name: string): void {
    this.#copies.get(name)?.cancel();
    this.#copies.delete(name);
  }
}

/** The positions of two indexes. Each is counted off from the nearer end of the list. */
function boundsOf(
  { total, ordered }: Indexed<unknown>,
  start: number,
  end: number,
  isReversed: boolean,
): Continuation | undefined {
  const [first, last] = [start, end].map((index) => {
    const isNear = 2 * index < total;
    return ordered({ isReversed: isNear === isReversed }, 1, isNear ? index : total - 1 - index)[0]?.position;
  });
  return first && last && { total, first, last };
}

function* between<Item>(
  list: Indexed<Item>,
  first: Position,
  last: Position,
  isReversed: boolean,
  rows: number,
): Iterable<Placed<Item>> {
  for (let next: Position | undefined = first; next !== undefined;) {
    const placed: Placed<Item>[] = list.ordered(
      isReversed ? { from: last, to: next, isReversed } : { from: next, to: last },
      rows + 1,
    );
    yield* placed.slice(0, rows);
    next = placed[rows]?.position;
  }
}
