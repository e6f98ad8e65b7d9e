/**
 * Keepalive checks whether neighbors still answer on their links, and how far away they are.
 *
 * Everything that arrives on a link is a sign of life, so a busy link needs few probes. A silent neighbor is probed,
 * and given up after three silent probes in a row. An *unresponsive* neighbor sends messages but answers no probe: it
 * is given up after a longer time. Links keep their order. So the ack of a probe also confirms everything sent before
 * the probe.
 *
 * A process that was stopped has received nothing, and must not blame others. After a late timer all neighbors get
 * their full time again, and longer timeouts until acks arrive in time again (`local-health.ts`). `failure/checker.ts`
 * checks peers by new connections.
 */

import type { LinkConfig } from "../config.js";
import type { Neighbor } from "../identity.js";
import type { Ack, Probe } from "../message.js";
import type { PartIo } from "../part.js";
import type { NeighborState } from "../peer-events.js";
import type { LocalHealth } from "../timing/local-health.js";
import { never, type Timer } from "../timing/timers.js";

/** Neighbors due within this share of `probeIntervalMs` are probed early, to save wake-ups. */
const earlyShare = 0.2;
/**
 * An ack is in time if it takes at most this much longer than the fastest one, or at most twice as long. TCP needs
 * longer to retransmit.
 */
const jitterMaxMs = 150;
/** How far the fastest round trip moves towards each slower one: the path may have become longer for good. */
const rising = 1 / 32;
/**
 * A neighbor that sends something this long after an unanswered probe has not read the probe: a round trip or a
 * retransmission is faster. Messages that a stopped process had sent before its stop arrive sooner.
 */
const unresponsiveSignMs = 1_000;
/** So many neighbors with late acks show overload. One may be slow by itself, and two may share a bad path. */
const lateNeighborsMin = 3;
/** A neighbor whose acks were late gets twice their time for the next, but at most this many times `probeTimeoutMs`. */
const slowFactor = 4;
/**
 * Behind bulk data, an ack may take this many times `unresponsiveMaxMs`: two minutes, in which 128 kbit/s carry 2 MB.
 * Without a limit, a neighbor that streams and never reads would stay.
 */
const transferFactor = 20;
/** If an ack takes longer than this, a message needs seconds to cross a tree. */
const longQueueMs = 500;
/** Probes are numbered from 1 to this, and then from 1 again. */
const noncesMax = 0x3fff_ffff;

/** Events of the keepalive. */
export type KeepaliveEvent =
  /** Everything sent to the neighbor before `request` was called with this mark has arrived. */
  | { readonly type: "taken"; readonly neighbor: Neighbor; readonly mark: number }
  /** A probe was answered; `isInTime`: without delay. Everything sent before `askedAt` has arrived. */
  | {
      readonly type: "acked";
      readonly neighbor: Neighbor;
      readonly rttMs: number;
      readonly isInTime: boolean;
      readonly askedAt: number;
    }
  /** A probe was not answered in time: the first sign of a failure. */
  | { readonly type: "doubted"; readonly neighbor: Neighbor }
  /** The neighbor must be given up: it is silent, reads too slowly, or answers no probe. */
  | { readonly type: "silent" | "slow" | "unresponsive"; readonly neighbor: Neighbor }
  /** This process was stopped or blocked for this long. */
  | { readonly type: "was-away"; readonly forMs: number };

/** The state of one neighbor. Times are `never` if there is no such event. */
interface Watched {
  readonly neighbor: Neighbor;
  heardAt: number;
  /** When the current probe was first sent. */
  askedAt: number;
  /** When the current probe was last sent. */
  sentAt: number;
  ackedAt: number;
  /** When its last ack came, if that was late. */
  lateAt: number;
  /** How long its late acks have taken. It halves with each further ack. */
  delayMs: number;
  /** When the oldest unanswered probe was sent. */
  unansweredSince: number;
  /** When the neighbor first sent something {@link unresponsiveSignMs} or more after `unansweredSince`. */
  spokeSince: number;
  congestedSince: number;
  /** The number of the probe that waits for its ack; 0 for none. */
  nonce: number;
  /** Probes in a row after which nothing arrived. */
  silences: number;
  /** The mark that the next ack confirms; 0 for none. */
  mark: number;
  /** The mark that the ack after the next one confirms; 0 for none. */
  nextMark: number;
  rttMs: number;
  bestRttMs: number;
}

/** Keepalive for all neighbors of one peer. */
export class Keepalive {
  readonly #all = new Map<Neighbor, Watched>();
  readonly #config: LinkConfig;
  readonly #health: LocalHealth;
  readonly #io: PartIo<KeepaliveEvent>;
  readonly #timer: Timer;
  #lastNonce = 0;

  constructor(config: LinkConfig, health: LocalHealth, io: PartIo<KeepaliveEvent>) {
    this.#config = config;
    this.#health = health;
    this.#io = io;
    this.#timer = io.timers.add("probe-neighbors", (now) => this.timeout(now));
  }

  stateOf(neighbor: Neighbor): NeighborState {
    const { id, address, names = [] } = neighbor.contact;
    const { since } = neighbor;
    const watched = this.#all.get(neighbor);
    const rttMs = watched === undefined || watched.rttMs === never ? undefined : watched.rttMs;
    const isSlow = watched !== undefined && isCongested(watched);
    return { id, address, dialect: "native", names, since, rttMs, isCongested: isSlow };
  }

  /** Adds a neighbor, and probes it at once: its distance decides how long many other waits are. */
  neighborUp(now: number, neighbor: Neighbor): void {
    const watched: Watched = {
      neighbor,
      heardAt: now,
      askedAt: now,
      sentAt: now,
      ackedAt: now,
      lateAt: -never,
      delayMs: 0,
      unansweredSince: never,
      spokeSince: never,
      congestedSince: never,
      nonce: 0,
      silences: 0,
      mark: 0,
      nextMark: 0,
      rttMs: never,
      bestRttMs: never,
    };
    this.#all.set(neighbor, watched);
    this.#probe(now, watched);
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    this.#all.delete(neighbor);
    this.#setTimer(now);
  }

  heard(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    // Hundreds of messages may arrive within a millisecond.
    if (watched === undefined || watched.heardAt === now) return;
    watched.heardAt = now;
    if (now - watched.unansweredSince >= unresponsiveSignMs) watched.spokeSince = Math.min(watched.spokeSince, now);
    this.#health.heard(now);
  }

  /** Bulk data moves on a neighbor's link. A probe or its ack may wait behind that. */
  progressed(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined || watched.unansweredSince === never) return;
    if (now - watched.askedAt > transferFactor * this.#config.unresponsiveMaxMs) return;
    watched.unansweredSince = now;
    watched.spokeSince = never;
    watched.silences = 0;
    // The backlog of a dropped neighbor would still take the uplink, beside that of the next one.
    if (isCongested(watched)) watched.congestedSince = now;
  }

  /** When the neighbor last sent something; −Infinity if it is not a neighbor. */
  heardAt(neighbor: Neighbor): number {
    return this.#all.get(neighbor)?.heardAt ?? Number.NEGATIVE_INFINITY;
  }

  /** How long the slowest neighbor has taken lately to answer a probe, if that was late. Otherwise about 0. */
  queueingDelayMs(now: number): number {
    let slowestMs = 0;
    for (const { delayMs, lateAt, nonce, askedAt } of this.#all.values()) {
      // Busy links get few probes. A long queue takes long to drain, so its last measurement counts for longer.
      const lastMs = now - lateAt < slowFactor * delayMs ? delayMs : 0;
      slowestMs = Math.max(slowestMs, lastMs, nonce === 0 ? 0 : now - askedAt - jitterMaxMs);
    }
    return slowestMs;
  }

  /** Whether the overload is so heavy that no handshake should begin unless a message waits for it. */
  hasLongQueues(now: number): boolean {
    return this.#io.timers.isOverloaded && this.queueingDelayMs(now) > longQueueMs;
  }

  /** Whether a neighbor has been sending messages for long without answering a probe. */
  isUnresponsive(now: number, neighbor: Neighbor): boolean {
    const watched = this.#all.get(neighbor);
    return watched !== undefined && isUnresponsive(now, watched);
  }

  /** Probes a neighbor now, even if it sends messages, unless a probe is under way. */
  probeNow(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    if (watched !== undefined && watched.nonce === 0) this.#probe(now, watched);
  }

  congested(now: number, neighbor: Neighbor, isNow: boolean): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined) return;
    watched.congestedSince = isNow ? Math.min(watched.congestedSince, now) : never;
    this.#setTimer(now);
  }

  /**
   * Asks for a `taken` event with this mark when everything sent to a neighbor so far has arrived there. Marks are
   * above 0 and must increase. Many requests cost nothing: one probe is under way at a time, and the last mark counts.
   */
  request(now: number, neighbor: Neighbor, mark: number): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined) return;
    if (watched.mark !== 0) {
      watched.nextMark = mark;
      return;
    }
    // A probe without a mark is replaced.
    watched.nonce = 0;
    watched.mark = mark;
    this.#probe(now, watched);
  }

  receive(now: number, neighbor: Neighbor, message: Probe | Ack): void {
    if (message.type === "probe") this.#io.send(neighbor.link, { type: "ack", nonce: message.nonce });
    else {
      const watched = this.#all.get(neighbor);
      if (watched !== undefined && message.nonce === watched.nonce) this.#answered(now, watched);
    }
    this.#probeEarly(now);
  }

  /** Probes silent neighbors, and gives up those that have been silent for too long. */
  timeout(now: number): void {
    const latenessMs = now - this.#timer.dueAt;
    if (this.#health.timerLate(now, latenessMs)) {
      for (const watched of this.#all.values()) this.#forgive(now, watched);
      this.#io.emit(now, { type: "was-away", forMs: latenessMs });
    }
    for (const watched of this.#all.values()) {
      const why = this.#look(now, watched);
      if (why !== undefined) this.#io.emit(now, { type: why, neighbor: watched.neighbor });
    }
    this.#probeEarly(now);
    this.#setTimer(now);
  }

  #answered(now: number, watched: Watched): void {
    const { bestRttMs, mark, nextMark, askedAt, neighbor } = watched;
    // If a probe was sent twice, its ack may answer the first one, and measures nothing (Karn and Partridge, 1987).
    const isMeasured = watched.sentAt === askedAt;
    const rttMs = isMeasured || watched.rttMs === never ? now - askedAt : watched.rttMs;
    watched.rttMs = rttMs;
    const isFirst = bestRttMs === never;
    const inTimeMs = isFirst ? this.#config.probeTimeoutMs / 3 : Math.max(bestRttMs + jitterMaxMs, 2 * bestRttMs);
    if (isMeasured) {
      watched.bestRttMs = isFirst ? rttMs : Math.min(rttMs, bestRttMs + (rttMs - bestRttMs) * rising);
      neighbor.rttMs = watched.bestRttMs;
    }
    const isInTime = watched.silences === 0 && now - watched.unansweredSince <= inTimeMs;
    if (isInTime) this.#health.answered();
    watched.delayMs = Math.max(isInTime ? 0 : now - watched.unansweredSince, Math.floor(watched.delayMs / 2));
    watched.lateAt = isInTime || isFirst ? -never : now;
    const lateSince = now - 3 * this.#config.probeIntervalMs;
    const late = isInTime ? [] : [...this.#all.values()].filter(({ lateAt }) => lateAt >= lateSince);
    if (late.length >= lateNeighborsMin) this.#io.timers.noteOverload(now);
    watched.nonce = watched.silences = watched.mark = watched.nextMark = 0;
    watched.ackedAt = now;
    watched.unansweredSince = watched.spokeSince = never;
    this.#setTimer(now);
    if (nextMark !== 0) this.request(now, neighbor, nextMark);
    if (mark !== 0) this.#io.emit(now, { type: "taken", neighbor, mark });
    this.#io.emit(now, { type: "acked", neighbor, rttMs, isInTime, askedAt });
  }

  #probeEarly(now: number): void {
    const soon = now + this.#config.probeIntervalMs * earlyShare;
    for (const watched of this.#all.values()) {
      if (watched.nonce === 0 && this.#dueAt(watched) <= soon) this.#probe(now, watched);
    }
  }

  /** @returns why a neighbor must be given up; undefined if it stays */
  #look(now: number, watched: Watched): "silent" | "slow" | "unresponsive" | undefined {
    if (this.#givenUpAt(watched) <= now) {
      if (isCongested(watched)) {
        if (!this.#holdsForAll(isCongested)) return "slow";
      } else if (isUnresponsive(watched.heardAt, watched)) return "unresponsive";
    }
    if (this.#dueAt(watched) > now) return undefined;
    if (watched.nonce !== 0 && watched.heardAt < watched.sentAt) {
      watched.silences++;
      if (this.#holdsForAll(({ ackedAt }) => ackedAt <= watched.heardAt)) this.#health.hearsNobody(now);
      if (watched.silences === 1) this.#io.emit(now, { type: "doubted", neighbor: watched.neighbor });
      if (watched.silences >= this.#config.silencesMax) return "silent";
    }
    this.#probe(now, watched);
    return undefined;
  }

  #setTimer(now: number): void {
    let next = never;
    for (const watched of this.#all.values()) {
      const givenUpAt = this.#givenUpAt(watched);
      next = Math.min(next, this.#dueAt(watched), givenUpAt > now ? givenUpAt : never);
    }
    this.#timer.set(next);
  }

  /** When a neighbor is given up as slow or unresponsive, if nothing changes. */
  #givenUpAt(watched: Watched): number {
    if (isCongested(watched)) return watched.congestedSince + this.#config.slowMaxMs;
    return watched.unansweredSince + this.#config.unresponsiveMaxMs * this.#health.patience;
  }

  /** When the next probe is due: after a silence, and from time to time even if the neighbor sends messages. */
  #dueAt({ heardAt, ackedAt, unansweredSince, sentAt, delayMs }: Watched): number {
    const { probeIntervalMs, probeTimeoutMs } = this.#config;
    const timeoutMs = Math.max(
      probeTimeoutMs * this.#health.patience,
      Math.min(2 * delayMs, slowFactor * probeTimeoutMs),
    );
    const ackDueAt = unansweredSince === never ? 0 : sentAt + timeoutMs;
    // Probes are a third of all frames in a fleet, so they give way to the application.
    const intervalMs = probeIntervalMs * (this.#io.timers.isOverloaded ? 2 : 1);
    return Math.max(ackDueAt, Math.min(heardAt + intervalMs, ackedAt + 3 * intervalMs));
  }

  /** Whether all of several neighbors show a fault. This peer itself, or its own network, may then be the cause. */
  #holdsForAll(hasFault: (watched: Watched) => boolean): boolean {
    return this.#all.size > 1 && [...this.#all.values()].every(hasFault);
  }

  /** Gives a neighbor its full time again. */
  #forgive(now: number, watched: Watched): void {
    watched.heardAt = Math.max(watched.heardAt, now - this.#config.probeIntervalMs);
    watched.silences = 0;
    if (watched.nonce !== 0) watched.sentAt = now;
    if (watched.unansweredSince !== never) watched.unansweredSince = now;
    watched.spokeSince = never;
    if (isCongested(watched)) watched.congestedSince = now;
  }

  #probe(now: number, watched: Watched): void {
    // An unanswered probe keeps its nonce, so that a late ack still counts.
    if (watched.nonce === 0) {
      this.#lastNonce = (this.#lastNonce % noncesMax) + 1;
      watched.nonce = this.#lastNonce;
      watched.askedAt = now;
    }
    watched.sentAt = now;
    if (watched.unansweredSince === never) watched.unansweredSince = now;
    this.#io.send(watched.neighbor.link, { type: "probe", nonce: watched.nonce });
    this.#setTimer(now);
  }
}

function isCongested({ congestedSince }: Watched): boolean {
  return congestedSince !== never;
}

/**
 * Whether a neighbor has been sending messages for too long without an ack. A process that continues after a stop sends
 * first. It reads the probe only when TCP retransmits it, which may take as long again.
 */
function isUnresponsive(now: number, { spokeSince, unansweredSince }: Watched): boolean {
  return spokeSince !== never && now - spokeSince >= spokeSince - unansweredSince;
}
