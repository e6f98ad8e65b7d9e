/**
 * A zone relay that computes for 300 ms at a time never misses a timeout, but delays most messages of its zone. So a
 * zone relay that keeps being late hands over to another peer of that zone.
 *
 * The cause may also be the publisher's own uplink, and only trying another peer tells. A needless handover sends the
 * backlog again, which such an uplink can least afford. Most of the rules below keep that rare.
 */

import type { OutboundBatch } from "../session/broadcast-sender.ts";
import type { Session } from "../session/session.ts";
import { backoffMs } from "../timing/backoff.ts";
import type { LocalLoad } from "../timing/local-load.ts";
import { longAgo, never } from "../timing/timers.ts";

/** An ack is late if it takes this much longer than the zone relay's fastest, plus the time for the upload. */
const lateMarginMs = 50;
/** The time for the upload assumes a slow uplink. It is capped, because a slow link to the zone relay looks the same. */
const upload = { bytesPerMs: 1_000, maxMs: 1_000 } as const;
/**
 * A check that finds an ack late adds `late` to the score, and any other takes 1 off. So the score reaches `max` only if
 * more than one check in eight is late, which a lost packet or a pause for garbage collection does not cause.
 */
const scores = { late: 7, max: 84 } as const;
/** No handover sends an older backlog again. */
const backlogMaxMs = 3_000;
/** The pause between two handovers in a zone. If all its peers are late, they only cost copies, so the pause grows. */
const pauses = { firstMs: 2_000, maxMs: 120_000 } as const;

/** One peer's time as the zone relay. */
interface Term {
  score: number;
  /**
   * The fastest ack of the former zone relay, until this one has caught up with it. If it never does, the cause is
   * probably the publisher's uplink, so it stays.
   */
  formerAckMs: number | undefined;
  /** The number of recent handovers in the zone, and until when there is no further one. */
  readonly handovers: number;
  readonly pausedUntil: number;
  /** From when the next batch goes through a successor, or `never`. */
  endsAt: number;
}

/**
 * Decides which peer of a zone relays a publisher's batches, from the delays of their acks.
 *
 * Specification: docs/internals/protocol/broadcast.md#zone-relays
 */
export class ZoneRelaySuccession {
  readonly #load: Pick<LocalLoad, "deadline">;
  readonly #terms = new WeakMap<Session, Term>();
  /** When each peer last lost the role for being late. */
  readonly #replacedAt = new WeakMap<Session, number>();

  constructor(load: Pick<LocalLoad, "deadline">) {
    this.#load = load;
  }

  /** The first candidate that has never been replaced, or else the one that was replaced longest ago. */
  choose(candidates: readonly Session[]): Session | undefined {
    const at = (session: Session): number => this.#replacedAt.get(session) ?? longAgo;
    let [best] = candidates;
    for (const session of candidates) if (at(session) < at(best!)) best = session;
    return best;
  }

  /**
   * Scores a zone relay at a periodic check.
   *
   * @returns true if its term is now about to end. The caller must then request its members' acks, which are usually
   * delayed for seconds, so that the successor does not send those batches again
   */
  judge(now: number, relay: Session): boolean {
    const { zonePath, queue } = relay.broadcastOut;
    const term = this.#terms.get(relay) ?? this.#begin(relay, undefined, 0, longAgo);
    const oldest = zonePath.owesAck ? queue.first : undefined;
    const waitedMs = now - (oldest?.publishedAt ?? now);
    if (term.formerAckMs !== undefined && waitedMs <= term.formerAckMs + lateMarginMs) term.formerAckMs = undefined;
    if (oldest === undefined || term.formerAckMs !== undefined || !this.#isLate(now, oldest, zonePath.fastestAckMs)) {
      term.score = Math.max(0, term.score - 1);
      return false;
    }
    term.score = Math.min(scores.max, term.score + scores.late);
    if (term.score < scores.max || term.endsAt !== never || now < term.pausedUntil || waitedMs > backlogMaxMs)
      return false;
    term.endsAt = now + zonePath.fastestAckMs + lateMarginMs;
    return true;
  }

  /** Whether it is time for {@link replace}. */
  isDue(now: number, relay: Session): boolean {
    return now >= (this.#terms.get(relay)?.endsAt ?? never);
  }

  /**
   * Ends a zone relay's term, and begins that of one of its members.
   *
   * @returns the successor, or undefined if the zone relay has to stay
   */
  replace(now: number, relay: Session, candidates: readonly Session[]): Session | undefined {
    const term = this.#terms.get(relay)!;
    const { queue, zonePath } = relay.broadcastOut;
    term.endsAt = never;
    term.score = 0;
    // A peer that subscribes to none of the messages is more likely to be busy with other work.
    const next = this.choose([...candidates.filter(({ broadcastOut }) => broadcastOut.isSubscriber), ...candidates]);
    if (next === undefined || now - (queue.first?.publishedAt ?? now) > backlogMaxMs) return undefined;
    const handovers = now < term.pausedUntil + pauses.maxMs ? term.handovers : 0;
    this.#begin(next, zonePath.fastestAckMs, handovers + 1, now + backoffMs(handovers, pauses.firstMs, pauses.maxMs));
    this.end(now, relay);
    return next;
  }

  /** A zone relay has lost its role for being late. It gets it again only after the other peers of its zone. */
  end(now: number, relay: Session): void {
    this.#terms.delete(relay);
    this.#replacedAt.set(relay, now);
  }

  #begin(relay: Session, formerAckMs: number | undefined, handovers: number, pausedUntil: number): Term {
    const term = { score: 0, formerAckMs, handovers, pausedUntil, endsAt: never };
    this.#terms.set(relay, term);
    relay.broadcastOut.zonePath.forgetAckDelays();
    return term;
  }

  /** Only the bytes ahead of a batch delay it. Counting the later ones too would excuse any delay in a steady stream. */
  #isLate(now: number, { publishedAt, inFlightBytes }: OutboundBatch, fastestAckMs: number): boolean {
    const dueMs = fastestAckMs + lateMarginMs + Math.min(upload.maxMs, inFlightBytes / upload.bytesPerMs);
    return now > publishedAt + dueMs && now > this.#load.deadline(publishedAt, dueMs);
  }
}
