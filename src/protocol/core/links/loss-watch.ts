/** What all connections of a peer know together about packet loss and about queues: see `stream-repair.ts`. */

import { longAgo } from "../timing/timers.ts";

/** A loss is forgotten after this time or this many acks, so a busy network does not pay for a rare one. */
const lossLastsMs = 30_000;
const lossLastsAcks = 1_000;
/** How long another peer's report of a loss lasts. Each of its datagrams renews the report. */
const reportLastsMs = 10_000;
/** A loss adds one to the score, and a timeout that a queue or a pause has caused takes `spuriousCost` away. */
const scoreMax = 8;
const scoreMin = -2;
const spuriousCost = 2;
/**
 * Acks that are this late on average show a queue. Bytes that TCP holds back for a full uplink look lost, and repeating
 * them all would fill it further. So repeats then get only a share of what was written, and can save up little of it.
 */
const queueMs = 50;
const queuedShare = 0.2;
const creditMaxBytes = 8_192;
/** The least time that an ack may take beyond the round trip. */
const marginMs = 2;
/** The same until an ack has been timed. */
const untimedLimitMs = 20;

/** By how much acks exceed the shortest round trip, smoothed as for QUIC's probe timeout (RFC 9002, section 5.3). */
export class Lateness {
  meanMs: number | undefined;
  #varianceMs = 0;

  /** Beyond this, an ack is overdue. */
  get limitMs(): number {
    return this.meanMs === undefined ? untimedLimitMs : this.meanMs + Math.max(marginMs, 2 * this.#varianceMs);
  }

  add(ms: number): void {
    this.meanMs ??= ms;
    this.#varianceMs += (Math.abs(ms - this.meanMs) - this.#varianceMs) / 4;
    this.meanMs += (ms - this.meanMs) / 8;
  }
}

/**
 * Decides how much a peer spends on repairs. Loss is usually near a host, so one connection's loss counts for all.
 *
 * | State | Entered when | Its connections |
 * |---|---|---|
 * | Quiet | | Acknowledge a sample of their bytes |
 * | Alert | This peer or one that it talks to has seen a loss | Acknowledge all messages, and probe if an ack is overdue |
 * | Lossy | Overdue acks have meant loss more often than a queue | Repeat their bytes without probing first |
 */
export class LossWatch {
  readonly lateness = new Lateness();
  /** The open connections. Each tells its other side when this peer begins to see losses. */
  readonly streams = new Set<{ probe(now: number): void }>();
  #lostAt = longAgo;
  #acksLeft = 0;
  #reportedAt = longAgo;
  #announcedAt = longAgo;
  #score = 0;
  #creditBytes = creditMaxBytes;

  /** Whether this peer has lately seen a loss itself. Only that is reported, so that reports can't sustain each other. */
  hasSeenLoss(now: number): boolean {
    return this.#acksLeft > 0 && now - this.#lostAt < lossLastsMs;
  }

  isAlert(now: number): boolean {
    return now - this.#reportedAt < reportLastsMs || this.hasSeenLoss(now);
  }

  isLossy(now: number): boolean {
    return this.#score > 0 && this.hasSeenLoss(now);
  }

  onWrite(length: number): void {
    this.#creditBytes = Math.min(creditMaxBytes, this.#creditBytes + queuedShare * length);
  }

  /** Whether this many bytes may be repeated. If so, they count against the limit. */
  takeCredit(length: number): boolean {
    if ((this.lateness.meanMs ?? 0) < queueMs) return true;
    if (length > this.#creditBytes) return false;
    this.#creditBytes -= length;
    return true;
  }

  /** A packet was lost, in either direction. */
  onLoss(now: number): void {
    const isNews = !this.hasSeenLoss(now) && now - this.#announcedAt >= reportLastsMs;
    this.#lostAt = now;
    this.#acksLeft = lossLastsAcks;
    this.#score = Math.min(this.#score + 1, scoreMax);
    if (!isNews) return;
    this.#announcedAt = now;
    for (const stream of this.streams) stream.probe(now);
  }

  /** Another peer has lately seen a loss. */
  onReport(now: number): void {
    this.#reportedAt = now;
  }

  /** An ack was sent or has arrived. */
  onAck(): void {
    if (this.#acksLeft > 0) this.#acksLeft--;
  }

  /** An ack was overdue, although TCP has delivered the bytes. */
  onSpuriousTimeout(): void {
    this.#score = Math.max(this.#score - spuriousCost, scoreMin);
  }
}
