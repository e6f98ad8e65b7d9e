/**
 * A publisher skips a peer whose subscription it has not heard of yet, and reports that later (`published-topics.ts`).
 * This file decides whether the subscriber must treat those messages as lost.
 *
 * A message is lost if the subscription predates it, and the publisher was unreachable at some time since. Otherwise it
 * was published just before `ready()` resolved, when delivery is not yet guaranteed. Reports contain ages, so clocks
 * need not agree. A delayed report makes messages seem newer, which never hides a loss.
 */
import type { PeerId } from "../model/identity.ts";
import type { Gap } from "../peer-events.ts";
import type { Loss } from "../session/loss-report.ts";
import type { PeerProcess } from "../session/remote-process.ts";
import { longAgo, never } from "../timing/timers.ts";

/**
 * Records when each current subscription began, and when each other peer last joined or returned.
 *
 * Specification: docs/internals/protocol/broadcast.md#loss-reports
 */
export class SubscriptionTimes {
  readonly #patterns = new Map<string, { count: number; readonly since: number }>();
  readonly #appearedAt = new Map<PeerId, number>();

  /** Whether this process subscribes to anything. */
  get isSubscribed(): boolean {
    return this.#patterns.size > 0;
  }

  subscribed(now: number, pattern: string): void {
    const known = this.#patterns.get(pattern);
    if (known === undefined) this.#patterns.set(pattern, { count: 1, since: now });
    else known.count++;
  }

  unsubscribed(pattern: string): void {
    const known = this.#patterns.get(pattern);
    if (known !== undefined && --known.count === 0) this.#patterns.delete(pattern);
  }

  /** Another peer has joined or returned since our own join. */
  appeared(now: number, id: PeerId): void {
    if (this.#patterns.size > 0) this.#appearedAt.set(id, now);
  }

  /** A peer has died or left. */
  ended(id: PeerId): void {
    this.#appearedAt.delete(id);
  }

  /**
   * The gap that a report stands for, if any. Its count is 0 if the subscription began between two of the messages.
   *
   * @param isOutOfReach - whether the member list has yet to hear of the publisher's arrival
   */
  gapOf(now: number, { id, epoch }: PeerProcess, loss: Loss, isOutOfReach: boolean): Gap | undefined {
    const { kind, topic, first, last, count, firstAgeMs, lastAgeMs } = loss;
    const [oldest] = this.#patterns.values();
    const since = kind === "forgotten" ? (oldest?.since ?? never) : this.#sinceOf(topic);
    const appearedAt = isOutOfReach ? now : (this.#appearedAt.get(id) ?? longAgo);
    if (since > now - lastAgeMs || since >= appearedAt) return undefined;
    return { origin: id, epoch, first, last, count: since <= now - firstAgeMs ? count : 0 };
  }

  #sinceOf(topic: string): number {
    let since = this.#patterns.get(topic)?.since ?? never;
    for (let length = 0; length <= topic.length; length++) {
      since = Math.min(since, this.#patterns.get(`${topic.slice(0, length)}*`)?.since ?? never);
    }
    return since;
  }
}
