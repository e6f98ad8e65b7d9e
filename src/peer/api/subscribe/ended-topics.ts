/**
 * Remembers the topics whose readers have ended. A direct message on such a topic may be a late "cancel" for the reader
 * that has ended, which must not abort the next task. It may also be the reply that the next reader is about to await.
 * Only the application knows which, so the next reader gets the message if it asks for history.
 */
import { lruSet } from "../../../protocol/core/collections/lru.ts";
import type { TopicFilter } from "./topic-filter.ts";

/**
 * How many exact topics, and how many filters with patterns, are remembered. A message on a forgotten topic waits like
 * one that has never had a reader. Each lookup tries all patterns, so there are fewer of those.
 */
const rememberedMax = { topics: 10_000, patterns: 256 } as const;

/** What becomes of a message whose reader has ended: it waits and is reported if unread, or is dropped silently. */
export type LateHandling = "reported" | "silent";

/** The topics and patterns of the readers that have ended most recently. */
export class EndedTopics {
  readonly #topics = new Map<string, LateHandling>();
  /** By their patterns, so that a reader which is added again and again takes one entry. */
  readonly #filters = new Map<string, TopicFilter>();

  /** @param handling - applies to the filter's exact topics. Late messages that match its patterns are always reported */
  add(filter: TopicFilter, handling: LateHandling): void {
    const { topics, prefixes, globs } = filter;
    for (const topic of topics) lruSet(this.#topics, topic, handling, rememberedMax.topics);
    if (prefixes.size + globs.size === 0) return;
    lruSet(this.#filters, JSON.stringify([[...prefixes], [...globs]]), filter, rememberedMax.patterns);
  }

  /** @returns undefined if no reader of this topic is known to have ended */
  handlingOf(topic: string): LateHandling | undefined {
    const handling = this.#topics.get(topic);
    if (handling !== undefined) return handling;
    for (const filter of this.#filters.values()) if (filter.matches(topic)) return "reported";
    return undefined;
  }

  /**
   * Whether a new reader follows one that has named this very topic, or has matched it with the same pattern. Other
   * patterns don't count, or one debug listener for `*` would make every later reader a successor.
   */
  isSuccessor(filter: TopicFilter, topic: string): boolean {
    if (this.#topics.has(topic)) return true;
    const { prefixes, globs } = filter.patternsMatching(topic);
    return [...this.#filters.values()].some(
      (ended) => prefixes.some((one) => ended.prefixes.has(one)) || globs.some((one) => ended.globs.has(one)),
    );
  }
}
