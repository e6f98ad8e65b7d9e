import type { ComponentContext } from "../component.js";
import type { LinkConfig } from "../config.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import type { Ack, Heartbeat, Probe } from "../model/message.js";
import type { NeighborState } from "../peer-events.js";
import { longAgo, never, type Timer } from "../timing/timers.js";
import type { Writable } from "../writable.js";
import { LinkBarrier } from "./link-barrier.js";
import { isRoundRobinNonce, noncesMax } from "./probe-nonces.js";
import { ProbeTurns, roundIntervals } from "./probe-turns.js";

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
/** A link is busy once data has arrived this many times since its last ack. Upkeep alone stays below that. */
const busyArrivals = 16;
/** Heartbeats measure no round trip, so a probe turn includes a probe once the last ack is this many rounds old. */
const measuredRounds = 7.5;
/** A neighbor's probe turn may be late by this fraction of `probeIntervalMs` before we probe it ourselves. */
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
  /** A neighbor that sends heartbeats has fallen silent. Other peers should check it now, not when their own is due. */
  | { readonly type: "turn-missed"; readonly neighbor: Neighbor }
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
   * neighbor last sent a heartbeat or acknowledged bulk data.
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
  /** How often data has arrived since the last ack. */
  arrivals: number;
  /** The nonce of the neighbor's last probe. */
  theirNonce: number;
  /** When this peer last sent the neighbor a heartbeat; `longAgo` if it has not. */
  heartbeatAt: number;
  /** Whether the neighbor takes probe turns, so that a silence between them is normal. */
  takesTurns: boolean;
  /** Until when the neighbor counts as a sender of heartbeats, whose silence is reported as `turn-missed`. */
  reportsUntil: number;
  /** Whether `turn-missed` was emitted, and no heartbeat or ack has arrived since. */
  isReported: boolean;
  /**
   * Until when the neighbor's silence is normal, because its probe turn is not due. Any sign of a failure ends that.
   */
  expectedAt: number;
  /** When the next heartbeat, which the last one has announced, is overdue. */
  announcedAt: number;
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
 * To save traffic, a peer may instead contact one neighbor per interval, which is that neighbor's *probe turn*: see
 * {@link ProbeTurns}. Each neighbor knows when its next probe turn is due, and probes back only if that is late. So in
 * every interval some neighbor would notice a frozen peer. While all is well, most probe turns are only a heartbeat,
 * which needs no reply. A link that fails in one direction is still noticed, because both ends send heartbeats.
 *
 * Each neighbor has at most one nonce outstanding. Its ack also completes the {@link LinkBarrier}.
 *
 * Probe turns can add about a second to the detection of a freeze. And in a large network, a peer without heartbeats
 * that stalls just as a bad link gets it accused can be dead after only `probeTimeoutMs` + `silentGraceMs`: see
 * {@link onAccused}.
 *
 * Specification: docs/internals/protocol/connections.md, "Keepalive".
 */
export class Keepalive {
  #lastHeardAt = longAgo;
  readonly #all = new Map<Neighbor, Watched>();
  readonly #config: LinkConfig;
  readonly #io: ComponentContext<KeepaliveEvent>;
  readonly #timer: Timer;
  readonly #turns: ProbeTurns;
  readonly #doChecksCoverProbe: boolean;
  #lastNonce = 0;
  /** When any link was last known to work in both directions. */
  #lastConfirmedAt = longAgo;

  /**
   * @param peerCount - the size of the network; 0 if the member list has only neighbors
   * @param doChecksCoverProbe - whether a check that another peer runs on request waits as long as a probe and the
   * check that follows it. If not, `turn-missed` waits for the missed probe, or a shorter stall would be fatal
   */
  constructor(
    config: LinkConfig,
    io: ComponentContext<KeepaliveEvent>,
    peerCount: () => number = () => 0,
    doChecksCoverProbe = true,
  ) {
    this.#doChecksCoverProbe = doChecksCoverProbe;
    this.#turns = new ProbeTurns(config, io.admission, peerCount);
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
      arrivals: 0,
      theirNonce: 0,
      heartbeatAt: longAgo,
      takesTurns: false,
      reportsUntil: longAgo,
      isReported: false,
      expectedAt: longAgo,
      announcedAt: never,
      isAccused: false,
    };
    this.#all.set(neighbor, watched);
    this.#turns.neighborUp(now, neighbor);
    this.#updateTurns(now);
    this.#probe(now, watched);
  }

  neighborDown(now: number, neighbor: Neighbor): void {
    this.#all.delete(neighbor);
    this.#io.delays.forget(neighbor.contact.id);
    this.#turns.neighborDown(now, neighbor);
    this.#updateTurns(now);
    this.#setTimer(now);
  }

  onFrame(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    // Fast path: hundreds of frames may arrive within one millisecond.
    if (watched === undefined || watched.heardAt === now) return;
    watched.heardAt = now;
    watched.arrivals++;
    if (now - watched.unansweredSince >= unresponsiveSignMs) watched.spokeSince = Math.min(watched.spokeSince, now);
    this.#lastHeardAt = now;
  }

  /** Bulk data is moving on a neighbor's link. A probe or its ack may be queued behind it, so the timeouts restart. */
  onProgress(now: number, neighbor: Neighbor): void {
    const watched = this.#all.get(neighbor);
    if (watched === undefined) return;
    watched.arrivals = busyArrivals;
    if (watched.unansweredSince === never) return;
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
    if (this.#io.load.stalledMs(watched.confirmedAt) === 0) this.#confirm(watched, now);
  }

  /** The time of a neighbor's turn that is nearest to `at`, if that is more than a round ahead. */
  turnNear(now: number, neighbor: Neighbor, at: number): number | undefined {
    return this.#turns.nearest(now, neighbor, at);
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
    const isOlder = (since: number, intervals: number): boolean =>
      now - since > (intervals + 2) * this.#intervalMs(since);
    if (this.#turns.mode === "off" && !watched.takesTurns) return isOlder(watched.confirmedAt, busyIntervals);
    // With probe turns, each link is confirmed only once per round, which would hide a short pause of this peer. But
    // some link is confirmed in every interval, so a gap on all links shows that pause.
    const isPaused = this.#turns.isNetworkSmall && isOlder(this.#lastConfirmedAt, busyIntervals);
    return isPaused || isOlder(watched.confirmedAt, roundIntervals);
  }

  /**
   * Whether some neighbor has confirmed its link so recently that it cannot have dropped this peer as silent yet. One
   * probe timeout is left as a margin for the next frame to reach it.
   */
  hasSureNeighbor(now: number): boolean {
    const { probeIntervalMs, probeTimeoutMs, silencesMax } = this.#config;
    const since = now - probeIntervalMs - (silencesMax - 1) * probeTimeoutMs;
    return [...this.#all.values()].some(({ confirmedAt }) => confirmedAt > since);
  }

  /**
   * Another peer reports that a neighbor has failed its health check. With turns, peers notice a failure at different
   * times, so to save time in a large network, one missed probe here confirms the report. But if we heard from the
   * neighbor during the accuser's check, only the accuser's link was at fault, and a later silence needs a full check.
   * A neighbor that sends heartbeats always gets full checks, which `turn-missed` starts early.
   */
  onAccused(now: number, id: PeerId, checkTimeoutMs: number): void {
    const watched = [...this.#all.values()].find(({ neighbor }) => neighbor.contact.id === id);
    if (watched === undefined || !watched.takesTurns || watched.isAccused) return;
    const wasSilent = now - watched.heardAt >= this.#config.probeTimeoutMs + checkTimeoutMs;
    watched.isAccused = wasSilent && now >= watched.reportsUntil && !this.#turns.isNetworkSmall;
    watched.expectedAt = longAgo;
    if (watched.isAccused && watched.silences > 0)
      this.#io.emit(now, { type: "confirmed-silent", neighbor: watched.neighbor });
    this.#setTimer(now);
  }

  /**
   * A neighbor has asked for a check of some peer. Peers that share a host fail together, so our own neighbors may be
   * affected too, and their heartbeats may not be due for seconds. A peer that sends heartbeats therefore probes its
   * silent neighbors now. In the other modes it sends probes anyway.
   */
  onProbeRequest(now: number): void {
    if (this.#turns.mode !== "heartbeats") return;
    for (const { neighbor, heardAt } of this.#all.values())
      if (now - heardAt >= this.#config.probeIntervalMs) this.probeNow(now, neighbor);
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

  receive(now: number, neighbor: Neighbor, message: Probe | Ack | Heartbeat): void {
    if (message.type === "probe") this.#io.send(neighbor.link, { type: "ack", nonce: message.nonce });
    const watched = this.#all.get(neighbor);
    if (watched !== undefined) {
      if (message.type === "probe") this.#onProbe(now, watched, message);
      else if (message.type === "heartbeat") this.#onHeartbeat(now, watched, message);
      else if (message.nonce === watched.nonce) this.#onAck(now, watched);
    }
    this.#probeEarly(now);
  }

  /** Probes silent neighbors, and drops those that have been silent for too long. */
  timeout(now: number): void {
    const forMs = this.#io.load.stalledMs(this.#timer.dueAt);
    if (forMs > 0) this.#onStall(now, forMs);
    this.#updateTurns(now);
    for (const watched of this.#all.values()) {
      if (this.#turns.take(now, watched.neighbor)) this.#takeTurn(now, watched);
      if (this.#turnOverdueAt(watched) <= now) this.#onTurnOverdue(now, watched);
      const why = this.#evaluate(now, watched);
      if (why !== undefined) this.#io.emit(now, { type: why, neighbor: watched.neighbor });
    }
    this.#probeEarly(now);
    this.#setTimer(now);
  }

  #onStall(now: number, forMs: number): void {
    this.#io.emit(now, { type: "was-away", forMs });
    this.#turns.onTrouble(now);
    // Heartbeats that arrived during the stall are still unread, so they must not count as missed yet.
    for (const one of this.#all.values()) one.announcedAt = Math.max(one.announcedAt, now + this.#slackMs(now, one));
  }

  #onProbe(now: number, watched: Watched, { nonce }: Probe): void {
    // A repeated probe suggests that our frames don't reach the neighbor. Heartbeats get no reply, so only a probe of
    // our own can tell.
    if (nonce === watched.theirNonce && watched.heartbeatAt > watched.ackedAt) this.probeNow(now, watched.neighbor);
    watched.theirNonce = nonce;
    if (!isRoundRobinNonce(nonce)) return;
    watched.takesTurns = true;
    watched.expectedAt = now + this.#roundMaxMs + this.#slackMs(now, watched);
    this.#setTimer(now);
  }

  #onHeartbeat(now: number, watched: Watched, { nextMs }: Heartbeat): void {
    // A neighbor stops its heartbeats when one of its links breaks. The other end of that link may accuse it a whole
    // round later, and one missed probe here would then confirm the accusation: see `onAccused`. So the neighbor counts
    // as a sender of heartbeats for two more rounds. A small network confirms no accusation that way, and needs no
    // delay.
    const hasEnded = nextMs === 0 && this.#turns.isNetworkSmall;
    watched.reportsUntil = hasEnded ? longAgo : now + 2 * this.#roundMaxMs;
    watched.isReported = false;
    // A neighbor with a longer `probeIntervalMs` must not slow down our detection.
    if (nextMs === 0 || nextMs > this.#roundMaxMs) {
      watched.announcedAt = never;
      // In a large network, a neighbor that has stopped its heartbeats sends round-robin probes, so keep waiting.
      if (nextMs > 0 || hasEnded) watched.expectedAt = longAgo;
    } else {
      watched.takesTurns = true;
      watched.expectedAt = watched.announcedAt = now + nextMs + this.#slackMs(now, watched);
      // After a stall or an outage, the heartbeat may be old, and only an ack can confirm the link.
      const isStalled =
        this.#io.load.stalledMs(watched.confirmedAt) > 0 || now - this.#timer.at > this.#slackMs(now, watched);
      if (isStalled) this.probeNow(now, watched.neighbor);
      else if (watched.nonce === 0) this.#confirm(watched, now);
    }
    this.#setTimer(now);
  }

  #confirm(watched: Watched, at: number): void {
    watched.confirmedAt = Math.max(watched.confirmedAt, at);
    this.#lastConfirmedAt = Math.max(this.#lastConfirmedAt, at);
  }

  #onAck(now: number, watched: Watched): void {
    const { barrier, askedAt, neighbor } = watched;
    const { delays } = this.#io;
    // The probe may have been repeated, but TCP delivers in order, so this ack answers the first copy.
    const rttMs = now - askedAt;
    if (watched.sentAt === askedAt || watched.rttMs === never) watched.rttMs = rttMs;
    const isInTime = delays.measured(now, neighbor.contact.id, rttMs) && watched.silences === 0;
    neighbor.rttMs = delays.baseRttMs(neighbor.contact.id)!;
    watched.nonce = watched.silences = watched.arrivals = 0;
    watched.ackedAt = now;
    this.#confirm(watched, askedAt);
    if (!isInTime) this.#turns.onTrouble(now);
    // While frames trigger all probes early, the timer never fires, so the heartbeats must also be able to start here.
    this.#updateTurns(now);
    if (watched.announcedAt === never && watched.expectedAt <= now && this.#turns.isNetworkSmall)
      watched.takesTurns = false;
    watched.isAccused = watched.isReported = false;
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

  get #roundMaxMs(): number {
    return roundIntervals * this.#config.probeIntervalMs;
  }

  #slackMs(now: number, { neighbor }: Watched): number {
    return this.#io.delays.timeoutMs(neighbor.contact.id, now, slackShare * this.#config.probeIntervalMs);
  }

  /**
   * Tells all neighbors at once when this peer starts or stops sending heartbeats. If each learned it only in its own
   * probe turn, there would be a round in which no neighbor is about to miss a heartbeat, and a freeze would go
   * unnoticed.
   */
  #updateTurns(now: number): void {
    // Send no heartbeats while a neighbor is silent. Each one promises to keep the link, so it would never be dropped.
    for (const { silences } of this.#all.values()) if (silences > 0) this.#turns.onTrouble(now);
    const wasSending = this.#turns.mode === "heartbeats";
    this.#turns.update(now);
    if (wasSending === (this.#turns.mode === "heartbeats")) return;
    for (const watched of this.#all.values()) {
      if (!wasSending) this.#sendHeartbeat(now, watched);
      else if (watched.heartbeatAt !== longAgo) this.#io.send(watched.neighbor.link, { type: "heartbeat", nextMs: 0 });
    }
  }

  #takeTurn(now: number, watched: Watched): void {
    if (this.#turns.mode === "probes") {
      if (watched.nonce === 0) this.#probe(now, watched, noncesMax);
      return;
    }
    this.#sendHeartbeat(now, watched);
    if (this.#needsProbe(now, watched)) this.probeNow(now, watched.neighbor);
  }

  #sendHeartbeat(now: number, watched: Watched): void {
    watched.heartbeatAt = now;
    const nextMs = Math.max(1, Math.ceil(this.#turns.dueAt(watched.neighbor) - now));
    this.#io.send(watched.neighbor.link, { type: "heartbeat", nextMs });
  }

  /** Whether a heartbeat is not enough for this probe turn. */
  #needsProbe(now: number, watched: Watched): boolean {
    if (isBusy(watched) || watched.announcedAt === never) return true;
    // The heartbeats of all neighbors may arrive in the same part of a round. In the rest of it, only a probe would
    // show that this peer has lost its network.
    if (now - this.#lastConfirmedAt > this.#config.probeIntervalMs) return true;
    return now - watched.ackedAt >= measuredRounds * this.#turns.roundMs;
  }

  /**
   * When a missed heartbeat is reported. In a large network, the peers that are then asked to check have no connection
   * to the silent one, so their checks fail sooner. A stall that a peer survives without heartbeats could then be
   * fatal, so the report waits for half a probe timeout.
   */
  #turnOverdueAt({ announcedAt, heardAt }: Watched): number {
    const { probeIntervalMs, probeTimeoutMs } = this.#config;
    const waitMs = this.#turns.isNetworkSmall ? 0 : Math.ceil(probeTimeoutMs / 2);
    return Math.max(announcedAt, heardAt + probeIntervalMs) + waitMs;
  }

  /** In a large network each check is a dial, which adds load. So a busy or troubled peer waits for a missed probe. */
  #onTurnOverdue(now: number, watched: Watched): void {
    watched.announcedAt = never;
    const isAffordable = this.#turns.isCalm(now) && this.#io.admission.permits("optional");
    if (this.#doChecksCoverProbe && (this.#turns.isNetworkSmall || isAffordable)) this.#reportMissedTurn(now, watched);
  }

  #reportMissedTurn(now: number, watched: Watched): void {
    if (watched.isReported || now >= watched.reportsUntil) return;
    watched.isReported = true;
    this.#io.emit(now, { type: "turn-missed", neighbor: watched.neighbor });
  }

  /** More links may be broken, so stop waiting for probe turns, and probe every silent neighbor. */
  #onProbeMissed(now: number, watched: Watched): void {
    const { neighbor, isAccused } = watched;
    for (const other of this.#all.values()) other.expectedAt = longAgo;
    this.#reportMissedTurn(now, watched);
    this.#io.emit(now, { type: "probe-missed", neighbor });
    if (isAccused) this.#io.emit(now, { type: "confirmed-silent", neighbor });
  }

  /**
   * Until when a silent neighbor is not probed. A small network waits only on links where both ends take probe turns.
   */
  #waitsUntil({ expectedAt }: Watched): number {
    return this.#turns.mode !== "off" || !this.#turns.isNetworkSmall ? expectedAt : longAgo;
  }

  #probeEarly(now: number): void {
    const soon = now + this.#config.probeIntervalMs * earlyShare;
    for (const watched of this.#all.values()) {
      if (watched.nonce === 0 && this.#waitsUntil(watched) <= now && this.#dueAt(watched) <= soon)
        this.#probe(now, watched);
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
      this.#updateTurns(now);
      if (watched.silences === 1) this.#onProbeMissed(now, watched);
      // A neighbor that has received our heartbeat assumes that we keep the link for as long as after an ack: see
      // `hasSureNeighbor`. Dropping it sooner would break that promise.
      const { probeIntervalMs, probeTimeoutMs, silencesMax } = this.#config;
      const keptUntil = watched.heartbeatAt + probeIntervalMs + silencesMax * probeTimeoutMs;
      if (watched.silences >= silencesMax && now >= keptUntil) return "silent";
    }
    this.#probe(now, watched);
    return undefined;
  }

  #setTimer(now: number): void {
    let next = never;
    for (const watched of this.#all.values()) {
      const dropAt = this.#dropAt(watched);
      const turnAt = Math.min(this.#turns.dueAt(watched.neighbor), this.#turnOverdueAt(watched));
      next = Math.min(next, this.#dueAt(watched), turnAt, dropAt > now ? dropAt : never);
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
  #dueAt(watched: Watched): number {
    const { neighbor, heardAt, ackedAt, unansweredSince, sentAt, silences } = watched;
    const { probeTimeoutMs } = this.#config;
    const probeIntervalMs = this.#intervalMs();
    const silentAt = heardAt + probeIntervalMs;
    const unreadAt = ackedAt + busyIntervals * probeIntervalMs;
    if (unansweredSince === never) {
      const waitsUntil = this.#waitsUntil(watched);
      const idleAt = Math.max(silentAt, waitsUntil);
      if (this.#turns.mode === "off") return Math.min(idleAt, unreadAt);
      if (!this.#turns.isNetworkSmall) return idleAt;
      return Math.min(idleAt, isBusy(watched) ? unreadAt : Math.max(unreadAt, waitsUntil));
    }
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

/** Whether a link carries enough data for queues to build up, which only probes can measure. */
function isBusy(watched: Watched): boolean {
  return watched.arrivals >= busyArrivals || isCongested(watched);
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
