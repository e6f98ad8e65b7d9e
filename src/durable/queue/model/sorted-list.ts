/**
 * A sorted list that stays cheap to change at any place. Inserting into one array would move up to a million items, so
 * they are kept in blocks.
 */
import { firstReaching } from "../../../protocol/core/collections/binary-search.ts";
import type { Writable } from "../../../protocol/core/writable.ts";

/** An insertion moves at most this many items. */
export const blockMax = 512;

/**
 * A list in the order of `compare`. No two items may compare as equal, and their order must not change while they are
 * in the list.
 */
export class SortedList<Item> {
  readonly #writable: Writable<SortedList<Item>> = this;
  readonly size: number = 0;
  /** No block is empty. */
  readonly #blocks: Item[][] = [];
  readonly #compare: (one: Item, other: Item) => number;

  constructor(compare: (one: Item, other: Item) => number) {
    this.#compare = compare;
  }

  get first(): Item | undefined {
    return this.#blocks[0]?.[0];
  }

  /** The items in order, in parts that are not empty. */
  get blocks(): readonly (readonly Item[])[] {
    return this.#blocks;
  }

  get last(): Item | undefined {
    return this.#blocks.at(-1)?.at(-1);
  }

  /** Adds an item. Most items belong at the end, which needs no search. */
  add(item: Item): void {
    const tail = this.#blocks.at(-1);
    this.#writable.size++;
    if (tail !== undefined && this.#compare(tail.at(-1)!, item) > 0) this.#insert(item);
    else if (tail !== undefined && tail.length < blockMax) tail.push(item);
    else this.#blocks.push([item]);
  }

  /** Adds an item, or replaces the one that compares as equal. @returns the item that it has replaced */
  put(item: Item): Item | undefined {
    const { last } = this;
    if (last === undefined || this.#compare(last, item) < 0) return void this.add(item);
    const hasReached = (other: Item): boolean => this.#compare(other, item) >= 0;
    const index = this.#blockOf(hasReached);
    const block = this.#blocks[index]!;
    const place = firstReaching(block, hasReached);
    const old = block[place]!;
    if (this.#compare(old, item) === 0) {
      block[place] = item;
      return old;
    }
    this.#writable.size++;
    this.#insertAt(index, place, item);
    return undefined;
  }

  /** Removes an item that is in the list. The first one needs no search. */
  delete(item: Item): void {
    const head = this.#blocks[0]!;
    this.#writable.size--;
    if (head[0] !== item) this.#remove(item);
    else if (head.length > 1) head.shift();
    else this.#blocks.shift();
  }

  /** The first item for which `hasReached` is true. The predicate must also be true for all later items. */
  find(hasReached: (item: Item) => boolean): Item | undefined {
    const block = this.#blocks[this.#blockOf(hasReached)];
    return block?.[firstReaching(block, hasReached)];
  }

  /** Iterates from the first item for which `hasReached` is true. The list must not change during the iteration. */
  *from(hasReached: (item: Item) => boolean): Generator<Item, void, void> {
    const blocks = this.#blocks;
    for (let index = this.#blockOf(hasReached); index < blocks.length; index++) {
      const block = blocks[index]!;
      for (let place = firstReaching(block, hasReached); place < block.length; place++) yield block[place]!;
    }
  }

  /** The number of items before the first one for which `hasReached` is true. */
  countBefore(hasReached: (item: Item) => boolean): number {
    const end = this.#blockOf(hasReached);
    let count = firstReaching(this.#blocks[end] ?? [], hasReached);
    for (let index = 0; index < end; index++) count += this.#blocks[index]!.length;
    return count;
  }

  /** The items from the index `start` up to, but not including, `end`. */
  slice(start: number, end: number): Item[] {
    const items: Item[] = [];
    let offset = 0;
    for (const block of this.#blocks) {
      if (offset >= end) break;
      if (offset + block.length > start) items.push(...block.slice(Math.max(0, start - offset), end - offset));
      offset += block.length;
    }
    return items;
  }

  [Symbol.iterator](): Iterator<Item, void, void> {
    return this.from(() => true);
  }

  #insert(item: Item): void {
    const isLater = (other: Item): boolean => this.#compare(other, item) > 0;
    const index = this.#blockOf(isLater);
    this.#insertAt(index, firstReaching(this.#blocks[index]!, isLater), item);
  }

  #insertAt(index: number, place: number, item: Item): void {
    const block = this.#blocks[index]!;
    block.splice(place, 0, item);
    if (block.length > blockMax) this.#blocks.splice(index + 1, 0, block.splice(blockMax / 2));
  }

  #remove(item: Item): void {
    const hasReached = (other: Item): boolean => this.#compare(other, item) >= 0;
    const index = this.#blockOf(hasReached);
    const block = this.#blocks[index]!;
    if (block.length === 1) this.#blocks.splice(index, 1);
    else block.splice(firstReaching(block, hasReached), 1);
  }

  /** The index of the block with the first item for which `hasReached` is true, or else of the last block. */
  #blockOf(hasReached: (item: Item) => boolean): number {
    const blocks = this.#blocks;
    if (blocks.length <= 1) return 0;
    const index = firstReaching(blocks, (block) => hasReached(block.at(-1)!));
    return Math.min(index, blocks.length - 1);
  }
}
