/**
 * Fetches missing pages from neighbors: large changes, which are only announced, and pages that were rejected because
 * they arrived out of order or before their author's peer record. Asking one neighbor at a time avoids duplicates.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext } from "../component.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { TopicHead } from "../model/message.ts";
import type { Timer } from "../timing/timers.ts";
import type { TopicFeed } from "./topic-feed.ts";
import type { TopicTable } from "./topic-table.ts";

/** Limit for concurrent fetches, because a neighbor can name any ID. Anti-entropy recovers those that are dropped. */
const fetchesMax = 16_384;
/** Detecting a frozen neighbor takes several seconds, so the next neighbor is asked after this long without a page. */
const stalledMs = 1_000;
/** The timeout per page if no other neighbor can be asked. It allows for a full page at 32 kbit/s. */
const givenUpMs = 10_000;

/** The missing part of one log. */
interface PendingFetch {
  /** The heads offered by neighbors that have not been asked yet. */
  readonly heads: Map<Neighbor, TopicHead>;
  asked: { readonly neighbor: Neighbor; readonly head: TopicHead } | undefined;
  /** When the request was sent, or the last page arrived. */
  progressAt: number;
  /** For the initial sync of a log: the version at which that sync is complete. */
  first: TopicHead | undefined;
}

/**
 * Tracks the logs that are behind. A fetch waits for the author's peer record, then has one request in flight, and
 * ends when the log is current or no neighbor is left to ask.
 *
 * Specification: docs/internals/protocol/topics.md#propagation
 */
export class TopicFetch {
  readonly #table: TopicTable;
  readonly #feed: TopicFeed;
  readonly #givenUp: (now: number, id: PeerId) => void;
  readonly #timer: Timer;
  readonly #fetches = new Map<PeerId, PendingFetch>();

  /** @param givenUp - called when a fetch stops because no neighbor is left to ask */
  constructor(
    table: TopicTable,
    feed: TopicFeed,
    givenUp: (now: number, id: PeerId) => void,
    io: ComponentContext<never>,
  ) {
    this.#table = table;
    this.#feed = feed;
    this.#givenUp = givenUp;
    this.#timer = io.timers.add("fetch-topics", (now) => this.#review(now));
  }

  /** Whether pages of a process are on their way. */
  isFetching(id: PeerId): boolean {
    return this.#fetches.get(id)?.asked !== undefined;
  }

  /** Whether a log's initial sync is still running. Until it ends, the pages received may be hours out of date. */
  isCopying(id: PeerId): boolean {
    const first = this.#fetches.get(id)?.first;
    return first !== undefined && this.#table.lacks(first);
  }

  /** Whether no log is known to be behind. */
  get isIdle(): boolean {
    return this.#fetches.size === 0;
  }

  /** A neighbor has a log up to this page. */
  onHead(now: number, neighbor: Neighbor, { id, epoch, version }: TopicHead): void {
    const head = { id, epoch, version };
    if (!this.#table.lacks(head)) return;
    const fetch = this.#fetches.get(id) ?? { heads: new Map(), asked: undefined, progressAt: now, first: undefined };
    lruSet(this.#fetches, id, fetch, fetchesMax);
    fetch.heads.set(neighbor, head);
    this.#advance(now, id, fetch);
  }

  /** A page or the record of a process has come. */
  onProgress(now: number, id: PeerId): void {
    const fetch = this.#fetches.get(id);
    if (fetch === undefined) return;
    fetch.progressAt = now;
    this.#advance(now, id, fetch);
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    for (const fetch of this.#fetches.values()) {
      fetch.heads.delete(neighbor);
      if (fetch.asked?.neighbor === neighbor) fetch.progressAt = now - givenUpMs;
    }
    this.#review(now);
  }

  #review(now: number): void {
    for (const [id, fetch] of this.#fetches) {
      const wasFetching = fetch.asked !== undefined;
      this.#advance(now, id, fetch);
      if (wasFetching && fetch.asked === undefined) this.#givenUp(now, id);
    }
  }

  #advance(now: number, id: PeerId, fetch: PendingFetch): void {
    const table = this.#table;
    const { heads, asked } = fetch;
    for (const [neighbor, head] of heads) if (!table.lacks(head)) heads.delete(neighbor);
    const next = [...heads].find(([, head]) => table.isOfKnownProcess(head));
    const endAt = fetch.progressAt + (next === undefined ? givenUpMs : stalledMs);
    if (asked !== undefined && table.lacks(asked.head) && now < endAt) {
      this.#timer.setBy(endAt);
      return;
    }
    fetch.asked = undefined;
    if (next === undefined) {
      if (heads.size === 0) this.#fetches.delete(id);
      return;
    }
    const [neighbor, head] = next;
    const { epoch } = head;
    heads.delete(neighbor);
    fetch.asked = { neighbor, head };
    fetch.progressAt = now;
    if (fetch.first?.epoch !== epoch && table.topicsOf(head) === undefined) fetch.first = head;
    this.#feed.want(now, neighbor, { id, epoch, version: table.lastVersionOf(head) });
    this.#timer.setBy(now + stalledMs);
  }
}
