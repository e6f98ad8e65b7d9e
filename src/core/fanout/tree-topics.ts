/**
 * A publisher waits for each subscriber of any of its topics, but a session knows only the topics that it has carried
 * itself. So the topics that took a tree are kept until the publisher sends directly, and then passed to its sessions.
 */

import type { SessionContext } from "../session/session.js";

/** After this many new topics, those that no subscriber needs are dropped. */
const newTopicsMax = 256;

/**
 * The topics that this peer may have published along a tree. An application may use a new topic for each message, so
 * they can't all be kept. One topic for each subscriber is enough.
 *
 * Specification: docs/internals/protocol/broadcast.md#acknowledgements-and-backpressure
 */
export class TreeTopics {
  readonly #context: Pick<SessionContext, "members" | "topics">;
  #topics = new Set<string>();
  #pruneAbove = newTopicsMax;

  constructor(context: Pick<SessionContext, "members" | "topics">) {
    this.#context = context;
  }

  /** Remembers the topics of a batch that may take a tree. */
  add(topics: readonly string[]): void {
    for (const topic of topics) this.#topics.add(topic);
    if (this.#topics.size > this.#pruneAbove) this.#prune();
  }

  /** Returns the topics, and forgets them. @returns undefined if there are none */
  take(): string[] | undefined {
    if (this.#topics.size === 0) return undefined;
    const topics = [...this.#topics];
    this.#topics.clear();
    this.#pruneAbove = newTopicsMax;
    return topics;
  }

  #prune(): void {
    const { members, topics } = this.#context;
    const all = [...this.#topics];
    this.#topics = new Set();
    for (const { id, epoch } of members.records()) {
      const known = topics.of(id, epoch);
      const subscribed = known && all.findLast((topic) => known.match("subscribes", topic) > 0);
      if (subscribed !== undefined) this.#topics.add(subscribed);
    }
    this.#pruneAbove = this.#topics.size + newTopicsMax;
  }
}
