/** Decides when work may start, so that a timeout never adds unbounded work and messages go before maintenance. */

import { smallNetworkMax } from "../model/members.js";
import { DialQueue } from "./dial-queue.js";
import type { LocalLoad } from "./local-load.js";
import type { PeerDelays } from "./peer-delays.js";
import { TokenBucket } from "./rate-limits.js";
import { longAgo, type Timers } from "./timers.js";
import { UplinkWindow } from "./uplink-window.js";

/**
 * Work that a peer can do without. Its owner asks again at its next regular turn.
 *
 * - `optional`: it improves something that works, such as the choice of neighbors. It needs spare CPU time.
 * - `redundant`: it guards against a failure, such as a second route. Under overload the first is slow, not broken.
 */
export type SheddableWork = "optional" | "redundant";

/** Rate limit for hedged dials, which start while another is late. The burst covers all neighbors after a partition. */
const hedgesPerSecond = 0.5;
const hedgesBurst = 8;

/**
 * The pause between a publisher's batches is this many times the queueing delay above the target. The start of 64 peers
 * on two cores stays below the target.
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
export class Admission {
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

  /** Takes a permit for a second dial while the first is late. Without one, the first is waited for. */
  takeHedge(now: number): boolean {
    return this.permits("redundant") && this.#hedges.take(now, 1);
  }

  /** Records a retained batch of `count` messages. */
  published(now: number, count: number): void {
    this.#publishedAt = now;
    this.#unpaced.spend(now, count);
  }

  /**
   * How long the next retained batch should stay open for more messages. One ack admits a batch, but every peer must
   * handle it. So many publishers can give a network minutes of work in seconds, unless they yield to its queues.
   */
  publishPauseMs(now: number): number {
    const excessMs = this.#delays.queueingMs - targetDelayMs;
    if (excessMs <= 0 || this.#peerCount() <= smallNetworkMax || this.#unpaced.take(now, 0)) return 0;
    const leftMs = this.#publishedAt + Math.min(pauseMaxMs, pausePerDelay * excessMs) - now;
    return Math.max(0, Math.min(leftMs, pauseStepMs));
  }
}
