/** Converts between subscriptions and the `interest` frames that stand in for the topic table. */

import { type InterestPage, interestPageMax, type TopicEntry } from "../model/message.ts";
import { advertisedMax, type OwnTopics } from "../topics/own-topics.ts";
import { exact, type TopicSet } from "../topics/topic-set.ts";
import type { Writable } from "../writable.ts";

/** Applies another peer's page. To bound memory, a peer with implausibly many topics counts as subscribed to all. */
export function applyPage(interest: TopicSet, { added, removed }: InterestPage): void {
  const entryOf = (topic: string, value: number): TopicEntry => ({ role: "subscribes", topic, value });
  const taken = interest.sizeOf("subscribes") < 2 * advertisedMax ? added : ["*"];
  interest.change([...removed.map((topic) => entryOf(topic, 0)), ...taken.map((topic) => entryOf(topic, exact))]);
}

/**
 * This peer's subscriptions as a versioned set, with the changes since the current version.
 *
 * Specification: docs/internals/protocol/broadcast.md#interest
 */
export class OwnInterest {
  /** Grows with each {@link takeChanges}. */
  readonly version: number = 1;
  readonly #writable: Writable<OwnInterest> = this;
  /** The advertised topics that have changed since the last {@link takeChanges}. */
  readonly #changed = new Set<string>();
  readonly changed: ReadonlySet<string> = this.#changed;
  readonly #own: OwnTopics;
  #refits = 0;

  constructor(own: OwnTopics) {
    this.#own = own;
  }

  markChanged(topic: string): void {
    this.#changed.add(topic);
  }

  /** Starts the next version. @returns the pages that update a peer from the previous version */
  takeChanges(): InterestPage[] {
    const changes = this.#own.entriesOf("subscribes", this.#changed);
    const isWhole = this.#refits !== this.#own.refits;
    this.#refits = this.#own.refits;
    this.#changed.clear();
    this.#writable.version++;
    return isWhole ? this.whole() : this.#pagesOf(changes, false);
  }

  whole(): InterestPage[] {
    return this.#pagesOf(this.#own.entries(["subscribes"]), true);
  }

  #pagesOf(entries: readonly TopicEntry[], isWhole: boolean): InterestPage[] {
    const pages: InterestPage[] = [];
    for (let at = 0; at === 0 || at < entries.length; at += interestPageMax) {
      const some = entries.slice(at, at + interestPageMax);
      pages.push({
        type: "interest",
        version: this.version,
        isNew: isWhole && at === 0,
        isLast: at + interestPageMax >= entries.length,
        added: some.flatMap(({ topic, value }) => (value > 0 ? topic : [])),
        removed: some.flatMap(({ topic, value }) => (value > 0 ? [] : topic)),
      });
    }
    return pages;
  }
}
