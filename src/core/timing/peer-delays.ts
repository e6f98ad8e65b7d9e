/**
 * How long other peers may take. Every timeout for a remote peer is
 *
 *     clamp(trips × srtt + 4 × rttvar, floor, 4 × floor)
 *
 * counted from its last progress, on the clock of {@link LocalLoad}. The floor is the configured timeout, scaled by the
 * local load. The cap keeps a slow peer from inflating its own allowance.
 */

import { lruSet } from "../collections/lru.js";
import type { PeerId } from "../model/identity.js";
import { smallNetworkMax } from "../model/members.js";
import type { LocalLoad } from "./local-load.js";
import { TokenBucket } from "./rate-limits.js";
import { RoundTrip } from "./round-trip.js";
import { longAgo, type Timers } from "./timers.js";
import { TreeDelay } from "./tree-delay.js";

const capFactor = 4;
/** A reply is prompt if it takes at most this much longer than the base, or twice as long. TCP retransmits later. */
const jitterMaxMs = 150;
/** This many late peers show an overload. One may be slow by itself, and two may share a bad path. */
const latePeersMin = 3;
/** A sample describes the present for this long: one round of probes. */
const freshMs = 5_000;

/**
 * How long a process may be slow after joining a large network. It compiles code, verifies the history and connects to
 * all.
 */
const startupMs = 30_000;
const rememberedMax = 4_096;
/** More starts than this are a mass start. A rollout has fewer, and must not hide a frozen peer. */
const startsPerSecond = 2;
/** The longest handshake timeout. It outlasts a burst of load, and still ends a handshake with a frozen process. */
const handshakeMaxMs = 30_000;

/** Gossip crosses the network in this many round trips. Garbage collection alone can take the minimum. */
const gossipTrips = 6;
const gossipMinMs = 25;
/** The range of {@link PeerDelays.backlogMs}. The minimum covers the time until samples show the queues. */
const backlogMinMs = 2_000;
const backlogMaxMs = 20_000;
/** A batch crosses this many links on average, and the longest way takes this many times the mean. */
const hopsMean = 3;
const longQueueMs = 500;

type Estimate = Pick<RoundTrip, "srttMs" | "rttvarMs">;

/**
 * Estimates round trips and queueing, and derives timeouts from them. Peers that are not probed get the median estimate
 * of the neighbors.
 *
 * Specification: docs/internals/protocol/timing.md, "Peer delays".
 */
export class PeerDelays {
  /** The queueing delay on broadcast trees, which round trips to neighbors don't show. */
  readonly tree = new TreeDelay();
  readonly #timers: Timers;
  readonly #load: LocalLoad;
  readonly #peers = new Map<PeerId, RoundTrip>();
  /** When the startup of each newcomer ends. */
  readonly #newcomers = new Map<PeerId, number>();
  readonly #starts = new TokenBucket(startsPerSecond, smallNetworkMax);
  /**
   * Lower bounds for round trips that are still open. They are kept after a link is dropped, which such delays often
   * cause.
   */
  readonly #overdue = new Map<PeerId, { readonly ms: number; readonly until: number }>();
  /** The peak of the prompt round trips to all neighbors. It outlasts their links. */
  #pathMs: number | undefined;
  /** The same, with each sample limited to twice its base: a near peer's prompt reply can be mostly queueing. */
  #distanceMs = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#load = timers.load;
  }

  /** A probe is under way. Its age shows a growing queue before its reply does. */
  probed(now: number, id: PeerId): void {
    this.#peers.get(id)?.onProbeSent(now);
  }

  /** Payload arrives from a peer. The reply to a probe may be minutes behind it, so the probe's age is the sample. */
  receiving(now: number, id: PeerId): void {
    const known = this.#peers.get(id);
    if (known?.probedAt === undefined) return;
    if (isLate(now - known.probedAt, known.baseMs)) this.heardLate(now, id, now - known.probedAt);
  }

  /** A peer is alive, and has kept this one waiting for so long. That counts until its next prompt reply. */
  heardLate(now: number, id: PeerId, waitedMs: number): void {
    const ms = Math.max(waitedMs, this.#overdueMs(id, now));
    lruSet(this.#overdue, id, { ms, until: now + Math.min(backlogMaxMs, capFactor * ms) }, rememberedMax);
  }

  #overdueMs(id: PeerId | undefined, at: number): number {
    const sample = id && this.#overdue.get(id);
    return sample && at < sample.until ? sample.ms : 0;
  }

  /** Records the round trip of a probe. @returns whether the reply was prompt */
  measured(now: number, id: PeerId, rttMs: number): boolean {
    const known = this.#peers.get(id);
    const isPrompt = !isLate(rttMs, known?.baseMs ?? jitterMaxMs / 3);
    if (known === undefined) this.#peers.set(id, new RoundTrip(now, rttMs));
    else known.measured(now, rttMs);
    if (isPrompt) {
      this.#overdue.delete(id);
      this.#pathMs = decayingPeak(this.#pathMs ?? 0, rttMs);
      this.#distanceMs = decayingPeak(this.#distanceMs, Math.min(rttMs, 2 * (known?.baseMs ?? rttMs)));
    } else {
      // Several late peers count as overload even if local timers are punctual: they may share this machine or its
      // network.
      const late = [...this.#peers.values()].filter((one) => isFresh(now, one) && isLate(one.lastMs, one.baseMs));
      if (late.length >= latePeersMin) this.#load.penalize(now);
    }
    return isPrompt;
  }

  /** A peer is no longer probed. From now on it counts as a typical one. */
  forget(id: PeerId): void {
    this.#peers.delete(id);
  }

  /** The round trip to a peer without queueing, if it is measured. */
  baseRttMs(id: PeerId): number | undefined {
    return this.#peers.get(id)?.baseMs;
  }

  /**
   * A process has appeared. In a large network it may be slow while no other peer is, so its timeouts start long.
   * That lasts no longer than this peer's own uptime, because all peers appear new to one that has just started.
   */
  joined(now: number, id: PeerId, peerCount: number, uptimeMs: number): void {
    if (peerCount > smallNetworkMax) lruSet(this.#newcomers, id, now + Math.min(startupMs, uptimeMs), rememberedMax);
  }

  /**
   * Records the start time of a new member. In a mass start there are no baseline round trips yet, so no peer looks
   * late. A busy peer therefore treats a high rate of starts as a sign of overload.
   */
  started(now: number, startedAt: number): void {
    if (now - startedAt >= startupMs || this.#starts.take(now, 1)) return;
    if (this.#load.isBusy || this.#load.wasOverloadedSince(startedAt)) this.#load.penalize(now);
  }

  /** When a peer stops counting as a newcomer. */
  startupEndsAt(id: PeerId): number {
    return this.#newcomers.get(id) ?? longAgo;
  }

  /** When a newcomer has had time to fetch the history. A peer that has just started itself does not wait. */
  caughtUpAt(id: PeerId): number {
    return this.startupEndsAt(id) - startupMs / 2;
  }

  /** The timeout for `trips` round trips to a peer, or to any peer, in a wait that began at `since`. */
  timeoutMs(id: PeerId | undefined, since: number, configuredMs: number, trips = 1): number {
    const floorMs = this.#load.scale(configuredMs, since);
    // A slow start and an overload mostly have the same cause, so their allowances do not multiply.
    const newcomerMs = id !== undefined && since < this.startupEndsAt(id) ? capFactor * configuredMs : 0;
    const { srttMs, rttvarMs } = (id && this.#peers.get(id)) || this.#typical;
    // As for a first sample in RFC 6298, the variation is half of it.
    const overdueMs = this.#overdue.size === 0 ? 0 : (trips + 2) * this.#overdueMs(id, since);
    return bounded(
      Math.max(newcomerMs, overdueMs, trips * Math.max(srttMs, this.#pathMs ?? 0) + 4 * rttvarMs),
      floorMs,
    );
  }

  /** When a wait for a peer times out, given its last progress. New delays move that time, so ask again then. */
  deadline(id: PeerId | undefined, progressAt: number, configuredMs: number, trips = 1): number {
    return this.#load.afterTurns(progressAt, this.timeoutMs(id, progressAt, configuredMs, trips));
  }

  /**
   * Like {@link deadline}, for a dial that TCP has connected. The load counts twice, once for each end: a busy process
   * accepts one connection per turn of its event loop, and a new dial would lose its place in that queue.
   */
  handshakeDeadline(id: PeerId | undefined, since: number, configuredMs: number, trips = 1): number {
    const timeoutMs = this.timeoutMs(id, since, configuredMs, trips);
    const longerMs = Math.min(handshakeMaxMs, this.#load.scale(timeoutMs, since));
    return this.#load.after(since, Math.max(configuredMs, longerMs));
  }

  /** A timeout that depends on distance alone, for evidence that load can't cause. */
  pathTimeoutMs(configuredMs: number, trips: number): number {
    return bounded(trips * this.#distanceMs, configuredMs);
  }

  /** How long gossip takes to arrive. `maxMs` suits any network that is not overloaded. */
  gossipMs(maxMs: number): number {
    if (this.#load.isBusy || this.#peers.size === 0) return maxMs;
    let slowestMs = this.#pathMs ?? 0;
    for (const { srttMs } of this.#peers.values()) slowestMs = Math.max(slowestMs, srttMs);
    return Math.min(maxMs, Math.max(gossipMinMs, Math.ceil(gossipTrips * slowestMs)));
  }

  /** How long a batch may queue on a tree. Without overload it is 0, and a late batch is more likely lost. */
  get backlogMs(): number {
    if (!this.#load.isOverloaded) return 0;
    return Math.min(backlogMaxMs, Math.max(backlogMinMs, Math.ceil(hopsMean * hopsMean * this.queueingMs)));
  }

  /** How long a frame queues at one hop of an overloaded network. Otherwise 0. */
  get queueingMs(): number {
    if (!this.#load.isOverloaded) return 0;
    const now = this.#timers.ranAt;
    let longestMs = this.tree.delayMs(now) / hopsMean;
    for (const one of this.#peers.values()) {
      if (isFresh(now, one)) longestMs = Math.max(longestMs, one.lastMs - one.baseMs);
      longestMs = Math.max(longestMs, now - (one.probedAt ?? now) - one.baseMs);
    }
    return Math.ceil(longestMs);
  }

  /** Whether a request to a neighbor would wait behind the backlog of the trees for longer than a handshake takes. */
  get hasLongQueues(): boolean {
    return this.queueingMs > longQueueMs;
  }

  /** The median, so that one slow peer does not lengthen the timeouts of others. */
  get #typical(): Estimate {
    const all = [...this.#peers.values()].sort((one, other) => one.srttMs - other.srttMs);
    return all[(all.length - 1) >> 1] ?? { srttMs: 0, rttvarMs: 0 };
  }
}

function bounded(estimateMs: number, floorMs: number): number {
  return Math.ceil(Math.min(capFactor * floorMs, Math.max(floorMs, estimateMs)));
}

/** Rises at once, and falls gradually. */
function decayingPeak(peakMs: number, sampleMs: number): number {
  return Math.max(sampleMs, (7 * peakMs + sampleMs) / 8);
}

function isLate(rttMs: number, baseMs: number): boolean {
  return rttMs > baseMs + Math.max(jitterMaxMs, baseMs);
}

/** A long queue takes long to drain, so its sample counts for longer. */
function isFresh(now: number, { measuredAt, lastMs }: RoundTrip): boolean {
  return now - measuredAt < Math.max(freshMs, capFactor * lastMs);
}
