/**
 * A publisher waits for each subscriber of any of its topics, but a session knows only the topics that it has carried
 * itself. So the subscribers that were reached along a tree are noted, and their sessions are told.
 */

import type { PeerId } from "../model/identity.ts";
import type { Session, SessionContext } from "../session/session.ts";

/** The last batch that a process may have subscribed to. */
interface Subscription {
  readonly epoch: number;
  readonly topics: readonly string[];
}

/**
 * The subscribers of the batches that have taken a tree. An occasional publisher has no sessions with most of them. They
 * are looked up for each batch, because a process that subscribes later has received nothing, and must not slow the
 * publisher.
 *
 * Specification: docs/internals/protocol/broadcast.md#acknowledgements-and-backpressure
 */
export class TreeSubscribers {
  readonly #context: Pick<SessionContext, "members" | "topics">;
  #subscriptions = new Map<PeerId, Subscription>();

  constructor(context: Pick<SessionContext, "members" | "topics">) {
    this.#context = context;
  }

  /** Notes who may subscribe to the topics of a batch, and forgets the peers that are no longer listed. */
  add(topics: readonly string[]): void {
    const earlier = this.#subscriptions;
    this.#subscriptions = new Map();
    for (const { id, epoch, hasLeft } of this.#context.members.records()) {
      if (hasLeft) continue;
      const known = this.#context.topics.of(id, epoch);
      const mayRead = known === undefined || topics.some((topic) => known.match("subscribes", topic) > 0);
      const subscription = mayRead ? { epoch, topics } : earlier.get(id);
      if (subscription !== undefined) this.#subscriptions.set(id, subscription);
    }
  }

  /** Tells the sessions of the noted subscribers, once. */
  tell(sessions: readonly Session[]): void {
    if (this.#subscriptions.size === 0) return;
    for (const { process, broadcastOut } of sessions) {
      const subscription = this.#subscriptions.get(process.id);
      if (subscription?.epoch === process.epoch) broadcastOut.onPublishedByTree(subscription.topics);
    }
    this.#subscriptions.clear();
  }
}
