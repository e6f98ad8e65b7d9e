/** What the keepalive knows about each neighbor. Its modes share this state. */
import type { Neighbor } from "../model/identity.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { LinkBarrier } from "./link-barrier.ts";

/** A link is busy once data has arrived this many times since its last ack. Upkeep alone stays below that. */
export const busyArrivals = 16;

/** The state of one neighbor. Times are `never` if there is no such event. */
export interface Watched {
  readonly neighbor: Writable<Neighbor>;

  // Probes: see keepalive.ts

  heardAt: number;
  /** When the current probe was first sent. */
  askedAt: number;
  /** When the current probe was last sent. */
  sentAt: number;
  ackedAt: number;
  /**
   * When the link was last known to work in both directions. This is when the last answered probe was sent, or when the
   * neighbor last sent a heartbeat or acknowledged bulk data.
   */
  confirmedAt: number;
  /** When the oldest unanswered probe was sent. */
  unansweredSince: number;
  /** When the neighbor first sent something so long after `unansweredSince` that it must have had the probe by then. */
  spokeSince: number;
  congestedSince: number;
  /** The number of the probe that waits for its ack; 0 for none. */
  nonce: number;
  /** Probes in a row after which nothing arrived. */
  silences: number;
  readonly barrier: LinkBarrier;
  rttMs: number;
  /** How often data has arrived since the last ack. */
  arrivals: number;

  // The neighbor's probe turns, of either kind

  /** Whether the neighbor takes probe turns, so that a silence between them is normal. */
  takesTurns: boolean;
  /** Until when the neighbor's silence is normal, because its probe turn is not due. Any sign of a failure ends it. */
  expectedAt: number;

  // Only heartbeats.ts changes these

  /** The nonce of the neighbor's last probe. */
  theirNonce: number;
  /** When this peer last sent the neighbor a heartbeat; `longAgo` if it has not. */
  heartbeatAt: number;
  /** When the next heartbeat, which the last one has announced, is overdue. */
  announcedAt: number;
  /** Until when the neighbor counts as a sender of heartbeats, whose silence is reported as `turn-missed`. */
  reportsUntil: number;
  /** Whether `turn-missed` was emitted, and no heartbeat or ack has arrived since. */
  isReported: boolean;

  // Only round-robin-probes.ts changes this

  /** Whether another peer has accused the neighbor since its last ack, while it was silent on this link too. */
  isAccused: boolean;
}

/** The state of a neighbor whose link has just come up. */
export function newWatched(now: number, neighbor: Neighbor): Watched {
  return {
    neighbor,
    heardAt: now,
    askedAt: now,
    sentAt: now,
    ackedAt: now,
    confirmedAt: now,
    unansweredSince: never,
    spokeSince: never,
    congestedSince: never,
    nonce: 0,
    silences: 0,
    barrier: new LinkBarrier(),
    rttMs: never,
    arrivals: 0,
    takesTurns: false,
    expectedAt: longAgo,
    theirNonce: 0,
    heartbeatAt: longAgo,
    announcedAt: never,
    reportsUntil: longAgo,
    isReported: false,
    isAccused: false,
  };
}

/** Whether a link carries enough data for queues to build up, which only probes can measure. */
export function isBusy(watched: Watched): boolean {
  return watched.arrivals >= busyArrivals || isCongested(watched);
}

/** Whether the driver has reported that the neighbor reads more slowly than this peer writes. */
export function isCongested({ congestedSince }: Watched): boolean {
  return congestedSince !== never;
}

/**
 * Whether a neighbor has been sending for too long without acknowledging our probe. After a pause, a process may send
 * before TCP has retransmitted the probe to it. TCP's backoff can last as long as the pause did, so allow that long.
 */
export function isUnresponsive(now: number, { spokeSince, unansweredSince }: Watched): boolean {
  return spokeSince !== never && now - spokeSince >= spokeSince - unansweredSince;
}
