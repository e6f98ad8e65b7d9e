/** Finds retained batches by topic, so that a subscription does not pay for the history of other topics. */

import { partitionPoint } from "../collections/binary-search.ts";

/** A page of sorted topics is split above this length. */
const pageMax = 512;

/** Items by topic. An item may have several topics. */
export class TopicIndex<Item extends object> {
  /** Every message may have its own topic, so a single item is stored without a Set to save memory. */
  readonly #items = new Map<string, Item | Set<Item>>();
  /** All topics, sorted. Built on the first prefix lookup, which most applications never make. */
  #sorted: SortedStrings | undefined;

  add(topics: readonly string[], item: Item): void {
    for (const topic of topics) {
      const others = this.#items.get(topic);
      if (others instanceof Set) others.add(item);
      else this.#items.set(topic, others === undefined ? item : new Set([others, item]));
      if (others === undefined) this.#sorted?.add(topic);
    }
  }

  remove(topics: readonly string[], item: Item): void {
    for (const topic of topics) {
      const items = this.#items.get(topic);
      const wasLast = items instanceof Set ? items.delete(item) && items.size === 0 : items === item;
      if (!wasLast) continue;
      this.#items.delete(topic);
      this.#sorted?.remove(topic);
    }
  }

  /**
   * The items of a topic, or of all topics that match a prefix such as `config/*`. The result is unordered and has no
   * duplicates.
   */
  find(wanted: string): Item[] {
    const found = new Set<Item>();
    for (const topic of wanted.endsWith("*") ? this.#topicsWith(wanted.slice(0, -1)) : [wanted]) {
      const items = this.#items.get(topic);
      if (items instanceof Set) for (const item of items) found.add(item);
      else if (items !== undefined) found.add(items);
    }
    return [...found];
  }

  #topicsWith(prefix: string): Iterable<string> {
    if (this.#sorted === undefined) {
      this.#sorted = new SortedStrings();
      for (const topic of this.#items.keys()) this.#sorted.add(topic);
    }
    return this.#sorted.withPrefix(prefix);
  }
}

/** A sorted set, split into pages so that a change moves few elements. A page is empty only if the whole set is. */
class SortedStrings {
  readonly #pages: string[][] = [[]];

  add(text: string): void {
    const [number, index] = this.#placeOf(text);
    const page = this.#pages[number]!;
    page.splice(index, 0, text);
    if (page.length > pageMax) this.#pages.splice(number + 1, 0, page.splice(pageMax / 2));
  }

  remove(text: string): void {
    const [number, index] = this.#placeOf(text);
    const page = this.#pages[number]!;
    page.splice(index, 1);
    if (page.length === 0 && this.#pages.length > 1) this.#pages.splice(number, 1);
  }

  *withPrefix(prefix: string): Iterable<string> {
    for (let [number, index] = this.#placeOf(prefix); number < this.#pages.length; number++, index = 0) {
      for (const page = this.#pages[number]!; index < page.length; index++) {
        if (!page[index]!.startsWith(prefix)) return;
        yield page[index]!;
      }
    }
  }

  #placeOf(text: string): [page: number, index: number] {
    const pages = this.#pages;
    const number = partitionPoint(pages.length - 1, (i) => pages[i]!.at(-1)! < text);
    const page = pages[number]!;
    return [number, partitionPoint(page.length, (i) => page[i]! < text)];
  }
}
