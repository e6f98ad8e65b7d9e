/** Decides when work may start, so that a timeout never adds unbounded work and messages go before maintenance. */

import { smallNetworkMax } from "../model/members.ts";
import { DialQueue } from "./dial-queue.ts";
import type { LocalLoad } from "./local-load.ts";
import type { PeerDelays } from "./peer-delays.ts";
import { TokenBucket } from "./rate-limits.ts";
import { longAgo, type Timers } from "./timers.ts";
import { UplinkWindow } from "./uplink-window.ts";

/**
 * Work that is skipped under load. The caller tries again at its next regular interval.
 *
 * - `optional`: it improves something that works, such as the choice of neighbors. It needs spare CPU time.
 * - `redundant`: it guards against failure, such as a second route. Under overload, delays rarely mean a failure.
 */
export type SheddableWork = "optional" | "redundant";

/** Rate limit for hedged dials, which start while another is late. The burst covers all neighbors after a partition. */
const hedgesPerSecond = 0.5;
const hedgesBurst = 8;

/**
 * When the queueing delay exceeds this target, a publisher pauses between batches for `pausePerDelay` times the excess.
 * The target is high enough that starting 64 peers on two cores causes no pause.
 */
const targetDelayMs = 350;
const pausePerDelay = 16;
const pauseMaxMs = 12_000;
/** The queues may drain early, so a paused publisher asks again after this time. */
const pauseStepMs = 500;
/** Publishers below this rate are not paced, because a pause would rarely add a second message to their batch. */
const unpacedPerSecond = 0.2;
const unpacedBurst = 8;

/**
 * Grants permits for dials, bulk data, optional work and new batches.
 *
 * Specification: docs/internals/protocol/timing.md, "Admission".
 */
export class WorkAdmission {
  readonly dials: DialQueue;
  readonly uplink: UplinkWindow;
  readonly #load: LocalLoad;
  readonly #delays: PeerDelays;
  readonly #peerCount: () => number;
  readonly #hedges = new TokenBucket(hedgesPerSecond, hedgesBurst);
  readonly #unpaced = new TokenBucket(unpacedPerSecond, unpacedBurst);
  #publishedAt = longAgo;

  constructor(timers: Timers, delays: PeerDelays, peerCount: () => number) {
    this.#load = timers.load;
    this.uplink = new UplinkWindow(timers.load);
    this.#delays = delays;
    this.#peerCount = peerCount;
    this.dials = new DialQueue(timers, delays, peerCount);
  }

  permits(work: SheddableWork): boolean {
    return !(work === "optional" ? this.#load.isBusy : this.#load.isOverloaded);
  }

  /**
   * Takes a permit for a second dial while the first is late. Under overload all links are late at once, and without
   * this limit each would be redialed, and every relay tried.
   *
   * @returns false if the caller must keep waiting
   */
  takeHedge(now: number): boolean {
    return this.permits("redundant") && this.#hedges.take(now, 1);
  }

  /** Records a retained batch of `count` messages. */
  published(now: number, count: number): void {
    this.#publishedAt = now;
    this.#unpaced.spend(now, count);
  }

  /**
   * How long the next retained batch should collect more messages. A publish completes after one ack, but every peer
   * must process the batch. So without this pause, many publishers could queue minutes of work within seconds.
   */
  publishPauseMs(now: number): number {
    const excessMs = this.#delays.standingQueueMs - targetDelayMs;
    if (excessMs <= 0 || this.#peerCount() <= smallNetworkMax || this.#unpaced.take(now, 0)) return 0;
    const leftMs = this.#publishedAt + Math.min(pauseMaxMs, pausePerDelay * excessMs) - now;
    // After a stall, the first late replies signal an overload although the remaining replies are about to arrive. So
    // the publisher never waits longer than the overload has lasted before it asks again.
    return Math.max(0, Math.min(leftMs, pauseStepMs, this.#load.overloadedForMs(now)));
  }
}
