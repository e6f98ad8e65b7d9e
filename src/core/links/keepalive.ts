import type { ComponentContext } from "../component.js";
import type { LinkConfig } from "../config.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import type { Ack, Probe } from "../model/message.js";
import type { NeighborState } from "../peer-events.js";
import { longAgo, never, type Timer } from "../timing/timers.js";
import type { Writable } from "../writable.js";
import { LinkBarrier } from "./link-barrier.js";
import { isRoundRobinNonce, noncesMax } from "./probe-nonces.js";

/** Neighbors whose probe is due within this share of `probeIntervalMs` are probed early, to save wake-ups. */
const earlyShare = 0.2;
/**
 * Data that arrives this long after an unanswered probe suggests that the neighbor sends but does not read. Earlier
 * data proves nothing, because it may have been in flight before the probe arrived.
 */
const unresponsiveSignMs = 1_000;
/** If all neighbors are silent, replacing them would not help, so the probe timeout backs off by this factor. */
const backoffFactor = 3;
/**
 * Bulk data can delay an ack, so a transfer extends `unresponsiveMaxMs` up to this factor: two minutes, or 2 MB at 128
 * kbit/s. Without a cap, a neighbor that keeps sending but never reads would never be dropped.
 */
const transferFactor = 20;
/** A link that carries messages is still probed after this many intervals, to see whether the neighbor reads. */
const busyIntervals = 3;
/**
 * A round-robin cycle lasts this many probe intervals. With fewer than `turnsMin` neighbors, the probes would be too
 * far apart, so round-robin probing is not used.
 */
const roundIntervals = 5;
const turnsMin = 4;
/** A neighbor's round-robin probe may be late by this fraction of `probeIntervalMs` before we probe it ourselves. */
const slackShare = 0.1;

/** Events of the keepalive. */
export type KeepaliveEvent =
  /** Everything sent to the neighbor before `request` was called with this mark has arrived. */
  | { readonly type: "taken"; readonly neighbor: Neighbor; readonly mark: number }
  /** A probe was answered, so everything sent before `askedAt` has arrived. `isInTime` is false for a late ack. */
  | {
      readonly type: "acked";
      readonly neighbor: Neighbor;
      readonly isInTime: boolean;
      readonly askedAt: number;
    }
  /** A probe was not answered in time: the first sign of a failure. */
  | { readonly type: "probe-missed"; readonly neighbor: Neighbor }
  /** A probe was not answered in time, and another peer's check has failed too. */
  | { readonly type: "confirmed-silent"; readonly neighbor: Neighbor }
  /** The neighbor must be dropped: it is silent, reads too slowly, or answers no probe. */
  | { readonly type: "silent" | "slow" | "unresponsive"; readonly neighbor: Neighbor }
  /** This process was stopped or blocked for this long. */
  | { readonly type: "was-away"; readonly forMs: number };

/** The state of one neighbor. Times are `never` if there is no such event. */
interface Watched {
  readonly neighbor: Writable<Neighbor>;
  heardAt: number;
  /** When the current probe was first sent. */
  askedAt: number;
  /** When the current probe was last sent. */
  sentAt: number;
  ackedAt: number;
  /**
   * When the link was last known to work in both directions. This is when the last answered probe was sent, or when the
   * neighbor last acknowledged bulk data.
   */
  confirmedAt: number;
  /** When the oldest unanswered probe was sent. */
  unansweredSince: number;
  /** When the neighbor first sent something {@link unresponsiveSignMs} or more after `unansweredSince`. */
  spokeSince: number;
  congestedSince: number;
  /** The number of the probe that waits for its ack; 0 for none. */
  nonce: number;
  /** Probes in a row after which nothing arrived. */
  silences: number;
  readonly barrier: LinkBarrier;
  rttMs: number;
  /** When it is this neighbor's turn to be probed. */
  turnAt: number;
  /** Whether the neighbor probes round-robin, and when its next probe is overdue. Until then, silence is normal. */
  takesTurns: boolean;
  expectedAt: number;
  /** Whether another peer has accused the neighbor since its last ack, while it was silent on this link too. */
  isAccused: boolean;
}

/**
 * Probes neighbors, to see whether they still answer and how far away they are.
 *
 * Any frame is a sign of life, so a busy link needs few probes. A neighbor is dropped when it is:
 * - `silent`: nothing has arrived after three probes in a row. The first miss starts a health check.
 * - `unresponsive`: it sends frames, but has answered no probe for `unresponsiveMaxMs`.
 * - `slow`: its link has been congested for `slowMaxMs`.
 *
 * In a large network a peer probes its neighbors round-robin (they "take turns"), and says so in the nonce. Each
 * neighbor then knows when the next probe is due, and probes back only if it is late. So in every interval some
 * neighbor would notice a frozen peer, at the cost of one probe instead of one per link.
 *
 * Each neighbor has at most one nonce outstanding. Its ack also completes the {@link LinkBarrier}.
 *
 * Round-robin probing can add about a second to the detection of a freeze. And an idle peer that stalls just as a bad
 * link gets it accused can be dead after only `probeTimeoutMs` + `silentGraceMs`: see {@link onAccused}.
 *
 * Specification: docs/internals/protocol/connections.md, "Keepalive".
 */
export class Keepalive {
  #lastHeardAt = longAgo;
  readonly #all = new Map<Neighbor, Watched>();
  readonly #config: LinkConfig;
  readonly #io: ComponentContext<KeepaliveEvent>;
  readonly #timer: Timer;
  readonly #isLarge: () => boolean;
  #lastNonce = 0;
  #takesTurns = false;

  /** @param isLarge - whether the network is large enough for round-robin probing instead of probing every idle link */
  constructor(config: LinkConfig, io: ComponentContext<KeepaliveEvent>, isLarge: () => boolean = () => false) {
    this.#isLarge = isLarge;
    this.#config = config;
    this.#io = io;
    this.#timer = io.timers.add("probe-neighbors", (now) => this.timeout(now));
  }

  /** When any neighbor last sent something. */
  get lastHeardAt(): number {
    return this.#lastHeardAt;
  }

  stateOf(neighbor: Neighbor): NeighborState {
    const { id, address, names = [] } = neighbor.contact;
    const { since } = neighbor;
    const watched = this.#all.get(neighbor);
    const rttMs = watched === undefined || watched.rttMs === never ? undefined : watched.rttMs;
    const isSlow = watched !== undefined && isCongested(watched);
    return { id, address, dialect: "native", names, since, rttMs, isCongested: isSlow };
  }

  /** Adds a neighbor and probes it at once, because many timeouts are derived from its round-trip time. */
  neighborUp(now: number, neighbor: Neighbor): void {
    const watched: Watched = {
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
      turnAt: never,
      takesTurns: false,
      expectedAt: longAgo,
      isAccused: false,
    };
    this.#all.set(neighbor, watched);
    this.#planTurns(now);
    this.#probe(now, watched);
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    this.#all.delete(neighbor);
    this.#io.delays.forget(neighbor.contact.id);
    this.#planTurns(now);
    this.#setTimer(now);
  }

  onFrame(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    // Fast path: hundreds of frames may arrive within one millisecond.
    if (watched === undefined || watched.heardAt === now) return;
    watched.heardAt = now;
    if (now - watched.unansweredSince >= unresponsiveSignMs) watched.spokeSince = Math.min(watched.spokeSince, now);
    this.#lastHeardAt = now;
  }

  /** Bulk data is moving on a neighbor's link. A probe or its ack may be queued behind it, so the timeouts restart. */
  onProgress(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined || watched.unansweredSince === never) return;
    if (now - watched.askedAt > transferFactor * this.#config.unresponsiveMaxMs) return;
    watched.unansweredSince = now;
    watched.spokeSince = never;
    watched.silences = 0;
    // Keep a congested neighbor while data moves. If it were replaced, both backlogs would compete for the uplink.
    if (isCongested(watched)) watched.congestedSince = now;
  }

  /**
   * Bulk data can delay a probe, so an ack of that data also counts as proof that the link works. The ack is ignored
   * after a local stall or a long silence, because it may be stale.
   */
  onUploadAcked(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined || this.hasLostTouch(now, neighbor)) return;
    if (this.#io.load.stalledMs(watched.confirmedAt) === 0) watched.confirmedAt = now;
  }

  /** When the neighbor last sent something; −Infinity if it is not a neighbor. */
  heardAt(neighbor: Neighbor): number {
    return this.#all.get(neighbor)?.heardAt ?? longAgo;
  }

  /** Whether a neighbor has missed a probe, and has sent nothing since. */
  isSilent(neighbor: Neighbor): boolean {
    const watched = this.#all.get(neighbor);
    return watched !== undefined && watched.silences > 0 && watched.heardAt < watched.sentAt;
  }

  /** Whether there are several neighbors and none of them answers. The fault is then most likely local. */
  get isIsolated(): boolean {
    const since = this.#io.timers.ranAt - this.#config.probeIntervalMs - this.#config.probeTimeoutMs / 2;
    return this.#holdsForAll(({ nonce, heardAt, silences }) => nonce !== 0 && (silences > 0 || heardAt < since));
  }

  /**
   * Whether our own network may be down: we have at most one neighbor, or none responds. Seeds are probed only in this
   * case, because probing them for every late neighbor would add load to a saturated fleet.
   */
  get mayBeIsolated(): boolean {
    return this.#io.neighbors.length <= 1 || this.isIsolated;
  }

  /** Whether the link has gone unconfirmed for longer than normal probing allows, as after a pause or partition. */
  hasLostTouch(now: number, neighbor: Neighbor): boolean {
    const watched = this.#all.get(neighbor);
    if (watched === undefined) return false;
    const intervals = watched.turnAt === never && !watched.takesTurns ? busyIntervals : roundIntervals;
    return now - watched.confirmedAt > (intervals + 2) * this.#intervalMs(watched.confirmedAt);
  }

  /**
   * Whether some neighbor has answered a probe so recently that it cannot have dropped this peer as silent yet. One
   * probe timeout is left as a margin for the next frame to reach it.
   */
  hasSureNeighbor(now: number): boolean {
    const { probeIntervalMs, probeTimeoutMs, silencesMax } = this.#config;
    const since = now - probeIntervalMs - (silencesMax - 1) * probeTimeoutMs;
    return [...this.#all.values()].some(({ confirmedAt }) => confirmedAt > since);
  }

  /**
   * Another peer reports that a neighbor has failed its health check. With round-robin probing, peers notice a failure
   * at different times, so to save time, one missed probe here confirms the report. But if we heard from the neighbor
   * during the accuser's check, only the accuser's link was at fault, and a later silence needs a full check.
   */
  onAccused(now: number, id: PeerId, checkTimeoutMs: number): void {
    const watched = [...this.#all.values()].find(({ neighbor }) => neighbor.contact.id === id);
    if (watched === undefined || !watched.takesTurns || watched.isAccused) return;
    watched.isAccused = now - watched.heardAt >= this.#config.probeTimeoutMs + checkTimeoutMs;
    watched.expectedAt = longAgo;
    if (watched.isAccused && watched.silences > 0)
      this.#io.emit(now, { type: "confirmed-silent", neighbor: watched.neighbor });
    this.#setTimer(now);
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

  onCongestion(now: number, neighbor: Writable<Neighbor>, isNow: boolean): void {
    neighbor.isCongested = isNow;
    const watched = this.#all.get(neighbor);
    if (watched === undefined) return;
    watched.congestedSince = isNow ? Math.min(watched.congestedSince, now) : never;
    this.#setTimer(now);
  }

  /**
   * Requests a `taken` event once the neighbor has received everything sent so far. `mark` identifies the request, and
   * must be positive and increasing. Requests made while another is in flight are merged, and report the last mark.
   */
  request(now: number, neighbor: Neighbor, mark: number): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined || !watched.barrier.request(mark)) return;
    // A pending probe predates this data, so its ack cannot confirm delivery. Send a new one.
    watched.nonce = 0;
    this.#probe(now, watched);
  }

  receive(now: number, neighbor: Neighbor, message: Probe | Ack): void {
    const watched = this.#all.get(neighbor);
    if (message.type === "probe") {
      this.#io.send(neighbor.link, { type: "ack", nonce: message.nonce });
      if (watched !== undefined && isRoundRobinNonce(message.nonce)) {
        const { probeIntervalMs } = this.#config;
        watched.takesTurns = true;
        watched.expectedAt =
          now + this.#roundMs + this.#io.delays.timeoutMs(neighbor.contact.id, now, slackShare * probeIntervalMs);
        this.#setTimer(now);
      }
    } else if (watched !== undefined && message.nonce === watched.nonce) this.#onAck(now, watched);
    this.#probeEarly(now);
  }

  /** Probes silent neighbors, and drops those that have been silent for too long. */
  timeout(now: number): void {
    const forMs = this.#io.load.stalledMs(this.#timer.dueAt);
    if (forMs > 0) this.#io.emit(now, { type: "was-away", forMs });
    if (this.#takesTurns !== this.#mayTakeTurns) this.#planTurns(now);
    for (const watched of this.#all.values()) {
      if (watched.turnAt <= now) this.#takeTurn(now, watched);
      const why = this.#evaluate(now, watched);
      if (why !== undefined) this.#io.emit(now, { type: why, neighbor: watched.neighbor });
    }
    this.#probeEarly(now);
    this.#setTimer(now);
  }

  #onAck(now: number, watched: Watched): void {
    const { barrier, askedAt, neighbor } = watched;
    const { delays } = this.#io;
    // The probe may have been repeated, but TCP delivers in order, so this ack answers the first copy.
    const rttMs = now - askedAt;
    if (watched.sentAt === askedAt || watched.rttMs === never) watched.rttMs = rttMs;
    const isInTime = delays.measured(now, neighbor.contact.id, rttMs) && watched.silences === 0;
    neighbor.rttMs = delays.baseRttMs(neighbor.contact.id)!;
    watched.nonce = watched.silences = 0;
    watched.ackedAt = now;
    watched.confirmedAt = Math.max(watched.confirmedAt, askedAt);
    watched.isAccused = false;
    watched.unansweredSince = watched.spokeSince = never;
    this.#setTimer(now);
    const mark = barrier.onAck();
    if (barrier.isPending) this.#probe(now, watched);
    if (mark !== undefined) this.#io.emit(now, { type: "taken", neighbor, mark });
    this.#io.emit(now, { type: "acked", neighbor, isInTime, askedAt });
  }

  /**
   * The current probe interval. Under overload it at most doubles, which is less than for other maintenance, because
   * failure detection depends on it.
   */
  #intervalMs(since?: number): number {
    const { probeIntervalMs } = this.#config;
    return Math.min(2 * probeIntervalMs, this.#io.load.scale(probeIntervalMs, since));
  }

  get #roundMs(): number {
    return roundIntervals * this.#config.probeIntervalMs;
  }

  get #mayTakeTurns(): boolean {
    return this.#all.size >= turnsMin && this.#isLarge();
  }

  /**
   * Spreads the round-robin probes evenly over a cycle. Their order is kept, so that few neighbors see a late probe.
   */
  #planTurns(now: number): void {
    this.#takesTurns = this.#mayTakeTurns;
    const all = [...this.#all.values()].sort((one, other) => one.turnAt - other.turnAt || 0);
    const firstAt = Math.max(now, Math.min(all[0]?.turnAt ?? never, now + this.#config.probeIntervalMs));
    for (const [index, watched] of all.entries()) {
      watched.turnAt = this.#takesTurns ? firstAt + Math.floor((index * this.#roundMs) / all.length) : never;
    }
  }

  #takeTurn(now: number, watched: Watched): void {
    // Advance by whole rounds. Otherwise all neighbors would be probed at the same moment after a stall.
    watched.turnAt += this.#roundMs * (1 + Math.floor((now - watched.turnAt) / this.#roundMs));
    if (watched.nonce === 0) this.#probe(now, watched, noncesMax);
  }

  /** More links may be broken, so stop waiting for round-robin probes, and probe every silent neighbor. */
  #onProbeMissed(now: number, { neighbor, isAccused }: Watched): void {
    for (const other of this.#all.values()) other.expectedAt = longAgo;
    this.#io.emit(now, { type: "probe-missed", neighbor });
    if (isAccused) this.#io.emit(now, { type: "confirmed-silent", neighbor });
  }

  #probeEarly(now: number): void {
    const soon = now + this.#config.probeIntervalMs * earlyShare;
    for (const watched of this.#all.values()) {
      if (watched.nonce === 0 && watched.expectedAt <= now && this.#dueAt(watched) <= soon) this.#probe(now, watched);
    }
  }

  /** @returns why a neighbor must be dropped; undefined if it stays */
  #evaluate(now: number, watched: Watched): "silent" | "slow" | "unresponsive" | undefined {
    if (this.#dropAt(watched) <= now) {
      if (isCongested(watched)) {
        if (!this.#holdsForAll(isCongested)) return "slow";
      } else if (isUnresponsive(watched.heardAt, watched)) return "unresponsive";
    }
    if (this.#dueAt(watched) > now) return undefined;
    if (watched.nonce !== 0 && watched.heardAt < watched.sentAt) {
      watched.silences++;
      if (watched.silences === 1) this.#onProbeMissed(now, watched);
      if (watched.silences >= this.#config.silencesMax) return "silent";
    }
    this.#probe(now, watched);
    return undefined;
  }

  #setTimer(now: number): void {
    let next = never;
    for (const watched of this.#all.values()) {
      const dropAt = this.#dropAt(watched);
      next = Math.min(next, this.#dueAt(watched), watched.turnAt, dropAt > now ? dropAt : never);
    }
    // Timeouts shrink when load drops, which can move a deadline into the past. Clamp it, because a timer that fires
    // late would be mistaken for a stall of this process.
    this.#timer.set(Math.max(next, Math.min(now, this.#timer.at)));
  }

  /** When a neighbor is dropped as slow or unresponsive, if nothing changes. */
  #dropAt(watched: Watched): number {
    const { neighbor, congestedSince, unansweredSince } = watched;
    if (isCongested(watched)) return this.#io.load.after(congestedSince, this.#config.slowMaxMs);
    if (unansweredSince === never) return never;
    return this.#io.delays.deadline(neighbor.contact.id, unansweredSince, this.#config.unresponsiveMaxMs);
  }

  /** When the next probe is due: after a silence, and from time to time even if the neighbor sends messages. */
  #dueAt({ neighbor, heardAt, ackedAt, unansweredSince, sentAt, silences, expectedAt }: Watched): number {
    const { probeTimeoutMs } = this.#config;
    const probeIntervalMs = this.#intervalMs();
    const silentAt = heardAt + probeIntervalMs;
    const unreadAt = ackedAt + busyIntervals * probeIntervalMs;
    if (unansweredSince === never) return Math.min(Math.max(silentAt, expectedAt), this.#takesTurns ? never : unreadAt);
    const factor = silences > 0 && this.isIsolated ? backoffFactor ** Math.min(2, silences) : 1;
    return Math.max(
      Math.min(silentAt, unreadAt),
      this.#io.delays.deadline(neighbor.contact.id, sentAt, probeTimeoutMs * factor),
    );
  }

  /** Whether there are several neighbors and all show a fault. This peer or its own network may then be the cause. */
  #holdsForAll(hasFault: (watched: Watched) => boolean): boolean {
    return this.#all.size > 1 && [...this.#all.values()].every(hasFault);
  }

  #probe(now: number, watched: Watched, nonceOffset = 0): void {
    // An unanswered probe keeps its nonce, so that a late ack still counts.
    if (watched.nonce === 0) {
      this.#lastNonce = (this.#lastNonce % noncesMax) + 1;
      watched.nonce = this.#lastNonce + nonceOffset;
      watched.askedAt = now;
    }
    watched.sentAt = now;
    this.#io.delays.probed(now, watched.neighbor.contact.id);
    if (watched.unansweredSince === never) watched.unansweredSince = now;
    this.#io.send(watched.neighbor.link, { type: "probe", nonce: watched.nonce });
    this.#setTimer(now);
  }
}

function isCongested({ congestedSince }: Watched): boolean {
  return congestedSince !== never;
}

/**
 * Whether a neighbor has been sending for too long without acknowledging our probe. After a pause, a process may send
 * before TCP has retransmitted the probe to it. TCP's backoff can last as long as the pause did, so allow that long.
 */
function isUnresponsive(now: number, { spokeSince, unansweredSince }: Watched): boolean {
  return spokeSince !== never && now - spokeSince >= spokeSince - unansweredSince;
}
