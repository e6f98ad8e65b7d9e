/**
 * Fetches the pages that neighbors have and this peer lacks: large changes, which are only announced, and pages that
 * came behind a gap or before the record of their process. One neighbor is asked at a time, so a large log comes once.
 */

import { lruSet } from "../collections/lru.js";
import type { ComponentContext } from "../component.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import type { TopicHead } from "../model/message.js";
import type { Timer } from "../timing/timers.js";
import type { TopicFeed } from "./topic-feed.js";
import type { TopicTable } from "./topic-table.js";

/** Limit for concurrent fetches, because a neighbor can name any ID. Anti-entropy recovers those that are dropped. */
const fetchesMax = 16_384;
/** Without a page for this long, the next neighbor is asked. A frozen one is given up only after several seconds. */
const stalledMs = 1_000;
/** The last neighbor gets this long for a page: enough for a full one at 32 kbit/s. */
const givenUpMs = 10_000;

/** The missing part of one log. */
interface PendingFetch {
  /** The heads offered by neighbors that have not been asked yet. */
  readonly heads: Map<Neighbor, TopicHead>;
  asked: { readonly neighbor: Neighbor; readonly head: TopicHead } | undefined;
  /** When it was asked for, or the last page came. */
  progressAt: number;
  /** The first head that was asked for, if this peer had no topics of that process then. */
  first: TopicHead | undefined;
}

/**
 * Tracks the logs that are behind. A fetch waits for the author's directory record, then has one request in flight, and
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

  /** @param givenUp - no neighbor has sent the pages of this process */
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

  /** Whether the first copy of a log is on its way. Its early pages may be hours old. */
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
