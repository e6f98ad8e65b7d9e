/**
 * Counts which peers should receive which messages, and which have.
 *
 * The counts cover the whole run. Single messages are forgotten after a while, so that memory stays constant over
 * weeks.
 */
import { previewOf } from "../http/message-preview.ts";
import { RecentMessages } from "../http/recent-messages.ts";
import type { Hop, MessagePath } from "../http/schemas.ts";

/** The counts of the final summary. */
export interface Counts {
  /** Messages published. */
  readonly messages: number;
  /** Deliveries expected: for each message, one to every other peer that had joined when it was published. */
  readonly expected: number;
  /** Expected deliveries that have happened. */
  readonly delivered: number;
  /** Expected deliveries that have not happened yet. */
  readonly missing: number;
  /** Times that a peer received a message again. */
  readonly duplicates: number;
}

/** Deliveries to one peer. */
export interface PeerCounts {
  readonly expected: number;
  readonly delivered: number;
}

/** A published message. */
export interface PublishedMessage {
  readonly id: string;
  readonly origin: string;
  readonly topic: string;
  readonly body: string;
  readonly payload: Uint8Array;
  /** In milliseconds since 1970. */
  readonly publishedAt: number;
  /** True for a message from another process. It has a path, but the counts leave it out. */
  readonly isOutside?: boolean;
}

interface Receivers {
  /** The peers that should receive the message, but have not yet. */
  readonly pending: Set<string>;
  readonly delivered: Set<string>;
  readonly isCounted: boolean;
}

/** The number of recent messages whose receivers are tracked. Peers forget older messages, too. */
const messagesMax = 10_000;
const trailsMax = 100;
const hopsMax = 1_000;

/** Counts deliveries, and remembers how the last 100 messages spread. */
export class Deliveries {
  readonly recent = new RecentMessages();
  readonly #receivers = new Map<string, Receivers>();
  readonly #trails = new Map<string, MessagePath>();
  readonly #peers = new Map<string, { expected: number; delivered: number }>();
  #published = 0;
  #expected = 0;
  #delivered = 0;
  #duplicates = 0;

  /** Adds a message. `audience` names the other peers that have joined. */
  published(message: PublishedMessage, audience: readonly string[], round: number | null = null): void {
    const { id, origin, topic, payload, publishedAt, isOutside } = message;
    this.#receivers.set(id, { pending: new Set(audience), delivered: new Set([origin]), isCounted: !isOutside });
    if (!isOutside) {
      this.#published++;
      this.#expected += audience.length;
      for (const peer of audience) this.#peer(peer).expected++;
    }
    const hops = [{ peer: origin, from: null, round, at: publishedAt }];
    const preview = previewOf(payload);
    this.recent.add(id, message);
    this.#trails.set(id, { id, origin, topic, preview, publishedAt, expected: audience.length, delivered: 0, hops });
    forgetOldest(this.#receivers, messagesMax);
    forgetOldest(this.#trails, trailsMax);
  }

  /** Whether a message was added, and is not forgotten yet. */
  has(id: string): boolean {
    return this.#receivers.has(id);
  }

  /**
   * Adds the arrival of a message at a peer.
   *
   * @returns `counted` for an expected delivery, `complete` for the last expected one, `extra` for a peer that joined after the
   * message was published, `unknown` for a message that is forgotten
   */
  delivered(id: string, hop: Hop): "counted" | "complete" | "extra" | "duplicate" | "unknown" {
    const receivers = this.#receivers.get(id);
    if (receivers === undefined) return "unknown";
    if (receivers.delivered.has(hop.peer)) {
      if (receivers.isCounted) this.#duplicates++;
      return "duplicate";
    }
    receivers.delivered.add(hop.peer);
    const isExpected = receivers.pending.delete(hop.peer);
    const trail = this.#trails.get(id);
    if (trail !== undefined) {
      if (isExpected) trail.delivered++;
      if (trail.hops.length < hopsMax) trail.hops.push(hop);
    }
    if (!isExpected) return "extra";
    if (receivers.isCounted) {
      this.#delivered++;
      this.#peer(hop.peer).delivered++;
    }
    return receivers.pending.size === 0 ? "complete" : "counted";
  }

  /** A peer has ended. Messages that it has not received are no longer expected there. */
  ended(peer: string): void {
    for (const { pending, isCounted } of this.#receivers.values()) {
      if (!pending.delete(peer) || !isCounted) continue;
      this.#expected--;
      this.#peer(peer).expected--;
    }
  }

  /** The counts of the whole network. */
  counts(): Counts {
    return {
      messages: this.#published,
      expected: this.#expected,
      delivered: this.#delivered,
      missing: this.#expected - this.#delivered,
      duplicates: this.#duplicates,
    };
  }

  countsOf(peer: string): PeerCounts {
    return { ...this.#peer(peer) };
  }

  /** The latest messages, newest first: `count` of them at most. */
  latest(count: number): MessagePath[] {
    return [...this.#trails.values()].reverse().slice(0, count);
  }

  #peer(name: string): { expected: number; delivered: number } {
    if (!this.#peers.has(name)) this.#peers.set(name, { expected: 0, delivered: 0 });
    return this.#peers.get(name)!;
  }
}

function forgetOldest(messages: Map<string, unknown>, max: number): void {
  if (messages.size > max) messages.delete(messages.keys().next().value!);
}
