/**
 * A peer's interest: the topics that it subscribes to. `config/*` stands for all that begin so, and `*` for all.
 *
 * Release 0.3 tells it on the link to each publisher. While such a peer is in the network, all do: see `topics/`.
 */
import { type InterestPage, interestPageMax } from "../../../core/message.js";

/** A peer with more topics than this tells `*` in their place, until half of them are left. */
const toldMax = 16_384;

/** The interest of another peer. */
export class Interest {
  readonly #topics = new Set<string>();
  /** The lengths of the prefixes that were ever added. There are at most 255. */
  readonly #prefixLengths: number[] = [];

  change({ added, removed }: InterestPage): void {
    for (const topic of removed) this.#topics.delete(topic);
    for (const named of added) {
      const topic = this.#topics.size < 2 * toldMax ? named : "*";
      this.#topics.add(topic);
      const length = topic.length - 1;
      if (topic.endsWith("*") && !this.#prefixLengths.includes(length)) this.#prefixLengths.push(length);
    }
  }

  hasAny(topics: readonly string[]): boolean {
    const has = (name: string): boolean => this.#topics.has(name);
    return topics.some((topic) => has(topic) || this.#prefixLengths.some((end) => has(`${topic.slice(0, end)}*`)));
  }
}

/** The interest of this peer, and its changes that were not told yet. */
export class OwnInterest {
  /** Grows with each {@link takeChanges}. */
  version = 1;
  /** The number of subscriptions to each topic. */
  readonly #counts = new Map<string, number>();
  readonly #changed = new Set<string>();
  #isCoarse = false;

  get hasChanged(): boolean {
    return this.#changed.size > 0;
  }

  /** A subscription has begun (1) or ended (-1). @returns whether the interest has changed */
  count(topic: string, step: 1 | -1): boolean {
    const count = (this.#counts.get(topic) ?? 0) + step;
    if (count > 0) this.#counts.set(topic, count);
    else this.#counts.delete(topic);
    const hasChanged = count === (step === 1 ? 1 : 0);
    if (hasChanged) this.#changed.add(topic);
    return hasChanged;
  }

  /** Begins the next version. @returns its pages for peers that have the version before */
  takeChanges(): InterestPage[] {
    const changed = [...this.#changed];
    const wasCoarse = this.#isCoarse;
    this.#changed.clear();
    this.version++;
    this.#isCoarse = this.#counts.size > (wasCoarse ? toldMax / 2 : toldMax);
    return wasCoarse || this.#isCoarse ? this.whole() : this.#pagesOf(changed, false);
  }

  whole(): InterestPage[] {
    if (!this.#isCoarse) return this.#pagesOf([...this.#counts.keys()], true);
    return [{ type: "interest", version: this.version, isNew: true, isLast: true, added: ["*"], removed: [] }];
  }

  #pagesOf(topics: readonly string[], isWhole: boolean): InterestPage[] {
    const pages: InterestPage[] = [];
    for (let at = 0; at === 0 || at < topics.length; at += interestPageMax) {
      const some = topics.slice(at, at + interestPageMax);
      pages.push({
        type: "interest",
        version: this.version,
        isNew: isWhole && at === 0,
        isLast: at + interestPageMax >= topics.length,
        added: some.filter((topic) => this.#counts.has(topic)),
        removed: some.filter((topic) => !this.#counts.has(topic)),
      });
    }
    return pages;
  }
}
