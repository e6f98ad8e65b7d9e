/**
 * Remembers the topics whose readers have ended. A direct message on such a topic was meant for the reader that has
 * ended, so a later reader must not get it. Otherwise a late "cancel" would abort the next task.
 */
import { lruSet } from "../../core/collections/lru.js";
import type { TopicFilter } from "./topic-filter.js";

/**
 * How many exact topics, and how many filters with patterns, are remembered. A message on a forgotten topic waits like
 * one that has never had a reader. Each lookup tries all patterns, so there are fewer of those.
 */
const rememberedMax = { topics: 10_000, patterns: 256 } as const;

/** Whether a message that comes after its reader has ended causes an `unclaimed` event. */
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
}
