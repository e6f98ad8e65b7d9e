import { Queue } from "../collections/queue.ts";
import type { PeerConfig } from "../config.ts";
import { type Batch, lastOfBatch } from "../model/batch.ts";
import { queuedBytesOf } from "../session/broadcast-receiver.ts";
import { broadcastLimits } from "../session/lane.ts";
import type { Session } from "../session/session.ts";
import type { SessionTable } from "../session/session-table.ts";
import type { Sessions } from "../session/sessions.ts";
import type { LocalLoad } from "../timing/local-load.ts";
import { TokenBucket } from "../timing/rate-limits.ts";
import { longAgo, type Timer } from "../timing/timers.ts";
import { silenceMaxMsOf } from "./backpressure.ts";
import { encodePosition, type Position } from "./positions.ts";
import { TreeSubscribers } from "./tree-subscribers.ts";

/**
 * The *window* is how far a subscriber may be behind. It fetches what it lacks from the history of other peers, so the
 * window is at most this share of what they retain. All volumes in this file count in windows.
 */
const retentionShare = 1 / 3;
/** Retention alone covers this volume, so a publisher that stays within it dials nobody to ask for a position. */
const uncounted = { windows: 0.5, perSecond: 1 / 120 } as const;
/** Progress is measured in steps of this volume, so that many small batches need few entries. */
const stepWindows = 1 / 16;
/** While the publisher waits for a subscriber, it asks at this interval. */
const askEveryMs = 20;
/** Trees repair a missing batch slowly over a full link. If a position stands still for this long, the publisher helps. */
const resendAfterMs = 1_000;
/** A link is too slow for the topics that its subscriber has asked for if it carries less than this: 1 MB/s. */
const narrowBytesPerMs = 1_000;

/** Consecutive batches that a subscriber gets along a tree. */
interface Step {
  lastSeq: number;
  volume: number;
  bytes: number;
  /** The bytes of the batches with a topic that the subscriber reads. */
  subscribedBytes: number;
}

/** Queues the batch that starts with this message for one subscriber. @returns it, unless it is no longer retained */
export type Resend = (now: number, session: Session, seq: number) => Batch | undefined;

/** What a subscriber has not confirmed yet. */
class Backlog {
  /** Oldest first. */
  readonly steps = new Queue<Step>();
  volume = 0;
  /** Since when the subscriber is waited for without enough progress. Undefined until it is a window behind. */
  stuckSince: number | undefined;
  /** When the wait began, or a step was last confirmed. */
  movedAt = longAgo;
  /** The last message that was sent again directly. */
  resentSeq = 0;
  askedAt = longAgo;
  /** Whether the last question is unacknowledged. */
  isAsking = false;
}

/**
 * Makes the publisher wait for subscribers that are far behind on the batches that they get along a tree.
 *
 * The rule is that of `backpressure.ts`, but no queue shows how far behind they are, so the publisher asks for their
 * positions. It waits while a subscriber is a window behind, and sends it the next batches directly if the tree has
 * stalled. Waiting ends when it can't help: the subscriber makes no progress, or its link is too slow for the topics
 * that it has asked for. It then slows the publisher no more until it has caught up.
 *
 * Specification: docs/internals/protocol/broadcast.md#positions
 */
export class TreeBackpressure {
  readonly subscribers: TreeSubscribers;
  readonly #table: SessionTable;
  readonly #load: LocalLoad;
  readonly #uplink: { readonly isSlow: boolean };
  readonly #timer: Timer;
  readonly #resend: Resend;
  readonly #silenceMaxMs: number;
  readonly #window: { readonly messages: number; readonly bytes: number };
  readonly #uncounted = new TokenBucket(uncounted.perSecond, uncounted.windows);
  readonly #backlogs = new WeakMap<Session, Backlog>();
  /** The subscribers that are a window behind, and may still be waited for. */
  readonly #behind = new Map<Session, Backlog>();

  /** @param timer - makes the publisher check for capacity again */
  constructor({ history, publish }: PeerConfig, { table, context }: Sessions, timer: Timer, resend: Resend) {
    this.subscribers = new TreeSubscribers(context);
    this.#table = table;
    this.#load = context.io.load;
    this.#uplink = context.io.admission.uplink;
    this.#timer = timer;
    this.#resend = resend;
    this.#silenceMaxMs = silenceMaxMsOf(publish.publishTimeoutMs);
    this.#window = {
      messages: Math.max(1, retentionShare * Math.min(history.retainedMax, history.retainedPerOriginMax)),
      bytes: Math.max(1, Math.min(broadcastLimits.backlogBytes, retentionShare * history.retainedMaxBytes)),
    };
  }

  /**
   * A batch takes a tree.
   *
   * @param receivers - the peers that get it directly instead. Their queues cause backpressure
   */
  add(now: number, batch: Batch, receivers: readonly Session[]): void {
    this.subscribers.add(batch.topics);
    const bytes = queuedBytesOf(batch);
    const volume = this.#volumeOf(batch);
    if (this.#uncounted.take(now, Math.min(1, volume))) return;
    const all = this.#table.present(now);
    this.subscribers.tell(all);
    const queued = new Set(receivers.filter(({ isOutOfReach }) => !isOutOfReach));
    for (const session of all) {
      if (!session.broadcastOut.isSubscriber || queued.has(session)) continue;
      const subscribedBytes = session.filter.reads(batch.topics, true) ? bytes : 0;
      this.#count(now, session, { lastSeq: lastOfBatch(batch), volume, bytes, subscribedBytes });
    }
  }

  /** Whether the next batch may be sent. */
  hasCapacity(now: number): boolean {
    if (this.#behind.size === 0) return true;
    for (const [session, backlog] of this.#behind) {
      if (!this.#isAwaited(now, session, backlog)) this.#behind.delete(session);
      else if (now >= backlog.askedAt + askEveryMs) this.#ask(now, session, backlog);
    }
    if (this.#behind.size > 0) this.#timer.setBy(now + this.#load.scale(askEveryMs));
    return this.#behind.size === 0;
  }

  /** A subscriber has answered. */
  onPosition(now: number, session: Session, { seq, isBusy }: Position): void {
    const backlog = this.#backlogs.get(session);
    if (backlog === undefined) return;
    const { steps } = backlog;
    while (steps.first !== undefined && steps.first.lastSeq <= seq) {
      const { volume, bytes, subscribedBytes } = steps.shift()!;
      backlog.volume -= volume;
      backlog.movedAt = now;
      if (backlog.stuckSince === undefined || this.#isGivenUp(now, backlog.stuckSince)) continue;
      // Progress restarts the wait. But if only its link can hold the subscriber back, and it reads most of the data,
      // each step makes up for no more time than the slowest acceptable link would need.
      const isLinkBound = !isBusy && 2 * subscribedBytes > bytes;
      backlog.stuckSince = isLinkBound ? Math.min(now, backlog.stuckSince + Math.ceil(bytes / narrowBytesPerMs)) : now;
    }
    if (backlog.volume < 1 / 2) backlog.stuckSince = undefined;
    else if (this.#behind.has(session) && now >= backlog.movedAt + resendAfterMs)
      this.#help(now, session, backlog, seq);
  }

  /** Sends half a window directly, from the subscriber's position on, unless the last such batches are still under way. */
  #help(now: number, session: Session, backlog: Backlog, position: number): void {
    // If this peer's own uplink is what holds the tree up, a copy for each subscriber would only lengthen its queue.
    if (position < backlog.resentSeq || this.#uplink.isSlow) return;
    backlog.resentSeq = position;
    for (let volume = 0; volume < 1 / 2;) {
      const batch = this.#resend(now, session, backlog.resentSeq + 1);
      if (batch === undefined) return;
      backlog.resentSeq = lastOfBatch(batch);
      volume += this.#volumeOf(batch);
    }
  }

  #volumeOf(batch: Batch): number {
    return Math.max(batch.count / this.#window.messages, queuedBytesOf(batch) / this.#window.bytes);
  }

  #count(now: number, session: Session, added: Step): void {
    const backlog = this.#backlogs.getOrInsertComputed(session, () => new Backlog());
    const { steps } = backlog;
    const last = steps.size === 0 ? undefined : steps.at(steps.size - 1);
    backlog.volume += added.volume;
    if (last !== undefined && last.volume < stepWindows) {
      last.lastSeq = added.lastSeq;
      last.volume += added.volume;
      last.bytes += added.bytes;
      last.subscribedBytes += added.subscribedBytes;
    } else {
      steps.push(added);
      // Ask early, so that a subscriber that keeps up has answered before the window is full.
      if (backlog.volume >= 1 / 2) this.#ask(now, session, backlog);
    }
    // A subscriber that is not waited for can fall behind without limit, and its exact distance does not matter.
    while (backlog.volume - steps.first!.volume > 2) backlog.volume -= steps.shift()!.volume;
    if (backlog.volume < 1) return;
    if (backlog.stuckSince === undefined) backlog.stuckSince = backlog.movedAt = now;
    this.#behind.set(session, backlog);
  }

  #isAwaited(now: number, { isPresent, broadcastOut }: Session, { volume, stuckSince }: Backlog): boolean {
    if (!isPresent || !broadcastOut.isSubscriber) return false;
    return volume >= 1 && stuckSince !== undefined && !this.#isGivenUp(now, stuckSince);
  }

  #isGivenUp(now: number, stuckSince: number): boolean {
    return now >= this.#load.after(stuckSince, this.#silenceMaxMs);
  }

  #ask(now: number, { reliableOut }: Session, backlog: Backlog): void {
    if (backlog.isAsking) return;
    backlog.isAsking = true;
    backlog.askedAt = now;
    reliableOut.send(now, encodePosition("question"), () => {
      backlog.isAsking = false;
    });
  }
}
