/**
 * Tells packet loss from a busy process. Both make a frame late, but only loss is worth extra frames.
 *
 * A frame was lost if its one-way delay has jumped by TCP's retransmission timeout, although neither process has held
 * it up. Each side knows that only of itself. So the receiver reports the jump in a `late` frame unless it was blocked,
 * and the sender believes the report unless it was blocked too, or had queued a frame.
 *
 * Delays are compared between consecutive frames. The clocks therefore need not agree, and neither their drift nor a
 * queue that fills gradually looks like loss.
 */

import type { PooledConnection } from "../links/connection.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { Direct, NativeGossip, Straight } from "../model/message.ts";
import { longAgo } from "../timing/timers.ts";

/** Just below Linux's shortest retransmission timeout of 200 ms. */
export const lateMinMs = 180;
/** A longer delay comes from an outage or a frozen process, against which nudges don't help. */
const lateMaxMs = 1_000;
/**
 * How long a process must have been responsive to rule itself out. On a starved or throttled host, a pause shows only
 * if a timer is due during it, so this must span several pauses.
 */
const responsiveMinMs = 10_000;
/** A larger frame can take that long on a slow link, without any loss. */
const payloadMaxBytes = 16_384;
/** Rate limit for the reports on one connection. A sender that keeps blocking would otherwise get one for each block. */
const reportIntervalMs = 5_000;

/** The last frame that has arrived on a connection. */
interface Arrival {
  /** Its one-way delay, including the offset between the two clocks. */
  delayMs: number;
  reportedAt: number;
}

/**
 * Both halves of the loss detection, for all sessions of a peer.
 *
 * Specification: docs/internals/protocol/sessions.md#packet-loss
 */
export class LossDetector {
  readonly #links: Pick<ConnectionPool, "responsiveMs" | "sendOnConnection">;
  readonly #arrivals = new WeakMap<PooledConnection, Arrival>();
  /** The delay that the last written frame had when it left. */
  #writtenDelayMs = Number.POSITIVE_INFINITY;
  /** When a frame last left so late that its receiver may report it. */
  #wroteLateAt = longAgo;

  constructor(links: Pick<ConnectionPool, "responsiveMs" | "sendOnConnection">) {
    this.#links = links;
  }

  /** A frame has arrived on a pooled connection. Reports it to its sender if the network has made it late. */
  arrived(now: number, connection: PooledConnection, frame: Direct | Straight | NativeGossip): void {
    const { origin, publishedAt, payloadBytes } = frame.batch;
    // The timestamp of a relayed frame says nothing about this connection.
    if (origin !== connection.hello.self.id) return;
    const delayMs = now - publishedAt - (frame.type === "straight" ? frame.ageMs : 0);
    const last = this.#arrivals.get(connection);
    if (last === undefined) {
      this.#arrivals.set(connection, { delayMs, reportedAt: longAgo });
      return;
    }
    const lateMs = delayMs - last.delayMs;
    last.delayMs = delayMs;
    if (lateMs < lateMinMs || lateMs > lateMaxMs || payloadBytes > payloadMaxBytes) return;
    if (now - last.reportedAt < reportIntervalMs || this.#links.responsiveMs < responsiveMinMs) return;
    last.reportedAt = now;
    this.#links.sendOnConnection(connection, { type: "late" });
  }

  /**
   * A frame is being written. Backpressure, a dial or a step of the clock may have made it look late already.
   *
   * @param stampedAt - the time at which its receiver will assume that it left
   */
  wrote(now: number, stampedAt: number): void {
    const delayMs = now - stampedAt;
    if (delayMs - this.#writtenDelayMs >= lateMinMs / 2) this.#wroteLateAt = now;
    this.#writtenDelayMs = delayMs;
  }

  /** Whether a `late` frame that arrives now shows packet loss, because this process can't have caused the delay. */
  confirms(now: number): boolean {
    return now - this.#wroteLateAt >= 2 * lateMaxMs && this.#links.responsiveMs >= responsiveMinMs;
  }
}
