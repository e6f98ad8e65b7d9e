/**
 * All links that cores know, by id.
 *
 * Ids are assigned in order and never reused, so a plain array would grow forever. The table consists of pages instead,
 * and a page without links is freed. One small table for all processes stays in the CPU cache, which thousands of
 * tables would not.
 */
import type { LinkEnd } from "./link-ends.ts";

const pageBits = 8;
const pageMask = (1 << pageBits) - 1;

interface Page<Message> {
  readonly ends: (LinkEnd<Message> | undefined)[];
  count: number;
}

/** The sides of all links in one network. */
export class LinkTable<Message> {
  readonly #pages: (Page<Message> | undefined)[] = [];

  /** The side with this id. Undefined if it never existed, or has been removed. */
  get(id: number): LinkEnd<Message> | undefined {
    return this.#pages[id >> pageBits]?.ends[id & pageMask];
  }

  /** Adds a side to the table and to its owner. */
  add(end: LinkEnd<Message>): void {
    const number = end.id >> pageBits;
    while (this.#pages.length <= number) this.#pages.push(undefined);
    const page = this.#pages[number] ?? { ends: new Array(1 << pageBits).fill(undefined), count: 0 };
    this.#pages[number] = page;
    page.ends[end.id & pageMask] = end;
    page.count++;
    end.owner.links.push(end);
  }

  /** Removes a side after its core has seen the end of the link. */
  remove(end: LinkEnd<Message>): void {
    const number = end.id >> pageBits;
    const page = this.#pages[number];
    if (page === undefined || page.ends[end.id & pageMask] !== end) return;
    page.ends[end.id & pageMask] = undefined;
    if (--page.count === 0) this.#pages[number] = undefined;
    end.repair?.close();
    const { links } = end.owner;
    links.splice(links.indexOf(end), 1);
  }
}
