/**
 * Finds the topics with waiting messages that begin with a prefix.
 *
 * A program may add a pattern for each task, while the late messages of thousands of earlier tasks wait. Testing all of
 * their topics for each new pattern would take quadratic time. So the topics are sorted, and searched by bisection.
 */
import { partitionPoint } from "../../../protocol/core/collections/binary-search.ts";

/** The sorted list is kept until this many topics have been added. A search tests each of those. */
const unsortedMax = 256;

/** An index of the keys of a map. It is built by the first search, so a program without patterns pays nothing. */
export class TopicsByPrefix {
  readonly #topics: ReadonlyMap<string, unknown>;
  /** Both lists may have topics that the map no longer has. */
  #lists: { readonly sorted: readonly string[]; readonly unsorted: string[] } | undefined;

  constructor(topics: ReadonlyMap<string, unknown>) {
    this.#topics = topics;
  }

  /** Call this when the map has got a new key. */
  onAdded(topic: string): void {
    if (this.#lists !== undefined && this.#lists.unsorted.push(topic) > unsortedMax) this.#lists = undefined;
  }

  /** Call this when the map has lost a key. */
  onDeleted(): void {
    if (this.#lists !== undefined && 2 * this.#topics.size <= this.#lists.sorted.length) this.#lists = undefined;
  }

  /** The topics that begin with a prefix. One may be listed twice. */
  find(prefix: string): string[] {
    this.#lists ??= { sorted: [...this.#topics.keys()].sort(), unsorted: [] };
    const { sorted, unsorted } = this.#lists;
    const found = unsorted.filter((topic) => topic.startsWith(prefix));
    const first = partitionPoint(sorted.length, (at) => sorted[at]! < prefix);
    for (let at = first; sorted[at]?.startsWith(prefix); at++) found.push(sorted[at]!);
    return found.filter((topic) => this.#topics.has(topic));
  }
}
