import type { BroadcastSender } from "../session/broadcast-sender.ts";
import { broadcastLimits } from "../session/lane.ts";
import type { LocalLoad } from "../timing/local-load.ts";
import { longAgo, type Timer } from "../timing/timers.ts";

/** A subscriber counts as prompt while it acknowledges at least this often. */
const ackIntervalMaxMs = 500;

/** How long a subscriber may be silent. It is less than the publish timeout, so that a frozen one fails no call. */
export function silenceMaxMsOf(publishTimeoutMs: number): number {
  return Math.floor(0.75 * publishTimeoutMs);
}

/** A subscriber with a backlog. Earlier silence does not count, because the subscriber could delay its acks. */
interface Backlog {
  readonly since: number;
  /** When the subscriber last sent anything, on its current connection or an earlier one. */
  heardAt: number;
}

/**
 * Makes the publisher wait for subscribers that are far behind.
 *
 * A subscriber whose acks are late may be frozen, and must not stop the others. It may also be busy, or held up by
 * topics that it doesn't read, and must not lose messages. So there are two limits. The publisher waits for a prompt
 * subscriber once its backlog reaches `backlogBytes`, and for any other subscriber only just before its queue
 * overflows. Waiting ends when it can't help: the subscriber has gone silent, or its link is too slow for the topics
 * that it has asked for.
 *
 * There is no minimum rate, and the wait slows all topics of the publisher. A peer that subscribes to none of the topics
 * published so far slows no publisher, and emits `gap` if it falls behind retention. For the batches that take a tree,
 * see `tree-backpressure.ts`.
 *
 * Specification: docs/internals/protocol/broadcast.md#acknowledgements-and-backpressure
 */
export class Backpressure {
  readonly #silenceMaxMs: number;
  readonly #load: LocalLoad;
  readonly #timer: Timer;
  readonly #backlogs = new Map<BroadcastSender, Backlog>();

  /** @param timer - makes the publisher check for capacity again */
  constructor(publishTimeoutMs: number, load: LocalLoad, timer: Timer) {
    this.#silenceMaxMs = silenceMaxMsOf(publishTimeoutMs);
    this.#load = load;
    this.#timer = timer;
  }

  /** A batch was added to a lane. */
  onQueued(now: number, lane: BroadcastSender): void {
    if (lane.backlogBytes >= broadcastLimits.backlogBytes && !this.#backlogs.has(lane))
      this.#backlogs.set(lane, { since: now, heardAt: now });
  }

  /** Whether the next batch may be sent. */
  hasCapacity(now: number): boolean {
    if (this.#backlogs.size === 0) return true;
    for (const [lane, backlog] of this.#backlogs) {
      if (lane.backlogBytes < broadcastLimits.backlogBytes) this.#backlogs.delete(lane);
      else {
        const until = this.#waitUntil(now, lane, backlog);
        if (now >= until) continue;
        this.#timer.setBy(until);
        return false;
      }
    }
    return true;
  }

  /** The time until which the publisher waits for this subscriber. Hearing from the subscriber can extend it. */
  #waitUntil(now: number, lane: BroadcastSender, backlog: Backlog): number {
    const { link } = lane.remote;
    backlog.heardAt = Math.max(backlog.heardAt, link?.heardAt ?? longAgo);
    const ackDueAt = Math.max(backlog.since, lane.waitingSince) + ackIntervalMaxMs;
    if (now >= ackDueAt) lane.markLagging();
    if (lane.pace === "prompt") return ackDueAt;
    // A busy subscriber loses messages if its link is mistaken for a slow one, and the acks of a single turn can
    // mislead. So a link counts as slow only after data has kept moving for a while without a stall, and a stall that
    // is reported later reverses that decision.
    if (link?.queue.isReceiverBusy) lane.markBusy();
    else if (link !== undefined && link.progressAt >= Math.max(ackDueAt, link.queue.unstalledSince + ackIntervalMaxMs))
      lane.markNarrow();
    const isOversubscribed = lane.pace === "narrow" && 2 * lane.subscribedBytes > lane.backlogBytes;
    if (isOversubscribed || lane.backlogBytes < broadcastLimits.laggingBytes) return longAgo;
    return this.#load.after(backlog.heardAt, this.#silenceMaxMs);
  }
}
