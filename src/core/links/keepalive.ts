/**
 * Keepalive checks whether neighbors still answer on their links, and how far away they are.
 *
 * Everything that arrives on a link is a sign of life, so a busy link needs few probes. A silent neighbor is probed,
 * and given up after three silent probes in a row. An *unresponsive* neighbor sends messages but answers no probe: it
 * is given up after a longer time. Links keep their order. So the ack of a probe also confirms everything sent before
 * the probe.
 *
 * `failure/checker.ts` checks peers by new connections.
 */

import type { LinkConfig } from "../config.js";
import type { Neighbor } from "../identity.js";
import type { Ack, Probe } from "../message.js";
import type { PartIo } from "../part.js";
import type { NeighborState } from "../peer-events.js";
import { never, type Timer } from "../timing/timers.js";

/** Neighbors due within this share of `probeIntervalMs` are probed early, to save wake-ups. */
const earlyShare = 0.2;
/**
 * A neighbor that sends something this long after an unanswered probe has not read the probe: a round trip or a
 * retransmission is faster. Messages that a stopped process had sent before its stop arrive sooner.
 */
const unresponsiveSignMs = 1_000;
/** While all neighbors are silent, each probe gets this many times as long as the last: no new link would work either. */
const backoffFactor = 3;
/**
 * Behind bulk data, an ack may take this many times `unresponsiveMaxMs`: two minutes, in which 128 kbit/s carry 2 MB.
 * Without a limit, a neighbor that streams and never reads would stay.
 */
const transferFactor = 20;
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
}

/** Keepalive for all neighbors of one peer. */
export class Keepalive {
  /** When any neighbor last sent something. */
  lastHeardAt = -never;
  readonly #all = new Map<Neighbor, Watched>();
  readonly #config: LinkConfig;
  readonly #io: PartIo<KeepaliveEvent>;
  readonly #timer: Timer;
  #lastNonce = 0;

  constructor(config: LinkConfig, io: PartIo<KeepaliveEvent>) {
    this.#config = config;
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
      unansweredSince: never,
      spokeSince: never,
      congestedSince: never,
      nonce: 0,
      silences: 0,
      mark: 0,
      nextMark: 0,
      rttMs: never,
    };
    this.#all.set(neighbor, watched);
    this.#probe(now, watched);
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    this.#all.delete(neighbor);
    this.#io.delays.forget(neighbor.contact.id);
    this.#setTimer(now);
  }

  heard(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    // Hundreds of messages may arrive within a millisecond.
    if (watched === undefined || watched.heardAt === now) return;
    watched.heardAt = now;
    if (now - watched.unansweredSince >= unresponsiveSignMs) watched.spokeSince = Math.min(watched.spokeSince, now);
    this.lastHeardAt = now;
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

  /** Whether none of several neighbors answers. The fault is then most likely this peer's own. */
  get isIsolated(): boolean {
    for (const { silences, heardAt } of this.#all.values()) {
      if (
        silences > 0 &&
        this.#holdsForAll((other) => other.nonce !== 0 && other.ackedAt <= heardAt + this.#config.probeIntervalMs)
      )
        return true;
    }
    return false;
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
    const forMs = this.#io.load.stalledMs(this.#timer.dueAt);
    if (forMs > 0) this.#io.emit(now, { type: "was-away", forMs });
    for (const watched of this.#all.values()) {
      const why = this.#look(now, watched);
      if (why !== undefined) this.#io.emit(now, { type: why, neighbor: watched.neighbor });
    }
    this.#probeEarly(now);
    this.#setTimer(now);
  }

  #answered(now: number, watched: Watched): void {
    const { mark, nextMark, askedAt, neighbor } = watched;
    const { delays } = this.#io;
    // TCP loses nothing, so this ack answers the first copy of the probe.
    const rttMs = now - askedAt;
    if (watched.sentAt === askedAt || watched.rttMs === never) watched.rttMs = rttMs;
    const isInTime = delays.measured(now, neighbor.contact.id, rttMs) && watched.silences === 0;
    neighbor.rttMs = delays.baseRttMs(neighbor.contact.id)!;
    watched.nonce = watched.silences = watched.mark = watched.nextMark = 0;
    watched.ackedAt = now;
    watched.unansweredSince = watched.spokeSince = never;
    this.#setTimer(now);
    if (nextMark !== 0) this.request(now, neighbor, nextMark);
    if (mark !== 0) this.#io.emit(now, { type: "taken", neighbor, mark });
    this.#io.emit(now, { type: "acked", neighbor, isInTime, askedAt });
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
    const { neighbor, congestedSince, unansweredSince } = watched;
    if (isCongested(watched)) return this.#io.load.after(congestedSince, this.#config.slowMaxMs);
    if (unansweredSince === never) return never;
    return this.#io.delays.deadline(neighbor.contact.id, unansweredSince, this.#config.unresponsiveMaxMs);
  }

  /** When the next probe is due: after a silence, and from time to time even if the neighbor sends messages. */
  #dueAt({ neighbor, heardAt, ackedAt, unansweredSince, sentAt, silences }: Watched): number {
    const { probeIntervalMs, probeTimeoutMs } = this.#config;
    const probeAt = Math.min(heardAt + probeIntervalMs, ackedAt + 3 * probeIntervalMs);
    if (unansweredSince === never) return probeAt;
    const factor = silences > 0 && this.isIsolated ? backoffFactor ** Math.min(2, silences) : 1;
    return Math.max(probeAt, this.#io.delays.deadline(neighbor.contact.id, sentAt, probeTimeoutMs * factor));
  }

  /** Whether all of several neighbors show a fault. This peer itself, or its own network, may then be the cause. */
  #holdsForAll(hasFault: (watched: Watched) => boolean): boolean {
    return this.#all.size > 1 && [...this.#all.values()].every(hasFault);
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
