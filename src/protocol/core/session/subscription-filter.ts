import type { TopicSet } from "../topics/topic-set.ts";
import type { Writable } from "../writable.ts";
import type { InterestExchange } from "./interest-exchange.ts";
import type { LaneContext, PeerProcess } from "./remote-process.ts";

/**
 * Decides whether the remote process of a session may subscribe to a topic.
 *
 * It consults the topic table, and the interest that the process has sent directly. While neither is known, every topic
 * matches, so that no subscriber is skipped by mistake.
 *
 * Specification: docs/internals/protocol/broadcast.md#interest
 */
export class SubscriptionFilter {
  /** The process's entry in the topic table, as of the last {@link reads}. */
  readonly tableEntry: TopicSet | undefined = undefined;
  readonly #writable: Writable<SubscriptionFilter> = this;
  readonly #process: PeerProcess;
  readonly #interest: InterestExchange;
  readonly #context: LaneContext;
  /** Caches the last topic that matched the table, because most traffic repeats it. */
  #lastMatch: string | undefined;

  constructor(process: PeerProcess, interest: InterestExchange, context: LaneContext) {
    this.#process = process;
    this.#interest = interest;
    this.#context = context;
  }

  /** Whether the subscriptions of the process are known. */
  get isInterestKnown(): boolean {
    const { topics } = this.#context;
    const process = this.#process;
    if (this.#interest.theirs !== undefined) return true;
    return topics.isFresh && topics.of(process.id, process.epoch) !== undefined && !topics.needsDirectQuery(process.id);
  }

  /**
   * Whether the process may subscribe to one of these topics. With `trustsTable`, its entry in the topic table is
   * trusted even if the table may be stale.
   */
  reads(topics: readonly string[], trustsTable = false): boolean {
    if (topics[0] === this.#lastMatch) return true;
    const process = this.#process;
    const known = this.#context.topics.of(process.id, process.epoch);
    this.#writable.tableEntry = known;
    this.#lastMatch = undefined;
    for (let i = 0; known !== undefined && i < topics.length; i++) {
      if (!known.match("subscribes", topics[i]!)) continue;
      this.#lastMatch = topics[i];
      return true;
    }
    return this.#interest.reads(topics) || !((trustsTable && known !== undefined) || this.isInterestKnown);
  }

  /** A cheap prefilter for {@link reads}. `bits` is `bitsOf(topics)`. Valid only while the topic table is current. */
  mayRead(topics: readonly string[], bits: number): boolean {
    return (
      this.tableEntry === undefined || (this.tableEntry.subscribedBits & bits) !== 0 || this.#interest.reads(topics)
    );
  }

  /** Clears the cache, because the subscriptions have changed. */
  invalidate(): void {
    this.#lastMatch = undefined;
  }
}
