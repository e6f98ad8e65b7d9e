import type { ComponentContext } from "../component.ts";
import type { LinkConfig } from "../config.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { Ack, Heartbeat, Probe } from "../model/message.ts";
import type { NeighborState } from "../peer-events.ts";
import { longAgo, never, type Timer } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";
import { Heartbeats, type TurnMissedEvent } from "./heartbeats.ts";
import { noncesMax } from "./probe-nonces.ts";
import { ProbeTurns, roundIntervals } from "./probe-turns.ts";
import { type ConfirmedSilentEvent, RoundRobinProbes } from "./round-robin-probes.ts";
import { busyArrivals, isBusy, isCongested, isUnresponsive, newWatched, type Watched } from "./watched-neighbor.ts";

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
  | TurnMissedEvent
  | ConfirmedSilentEvent
  /** The neighbor must be dropped: it is silent, reads too slowly, or answers no probe. */
  | { readonly type: "silent" | "slow" | "unresponsive"; readonly neighbor: Neighbor }
  /** This process was stopped or blocked for this long. */
  | { readonly type: "was-away"; readonly forMs: number };

/**
 * Probes neighbors, to see whether they still answer and how far away they are.
 *
 * Any frame is a sign of life, so a busy link needs few probes. A neighbor is dropped when it is:
 * - `silent`: nothing has arrived after three probes in a row. The first miss starts a health check.
 * - `unresponsive`: it sends frames, but has answered no probe for `unresponsiveMaxMs`.
 * - `slow`: its link has been congested for `slowMaxMs`.
 *
 * By default a peer probes every silent link. To save traffic, it may instead contact one neighbor per interval, which
 * is that neighbor's *probe turn*. Each neighbor knows when its next probe turn is due, and probes back only if that is
 * late. So in every interval some neighbor would notice a frozen peer, up to a second later than without probe turns.
 * {@link ProbeTurns} chooses among that default, {@link Heartbeats} and {@link RoundRobinProbes}.
 *
 * Each neighbor has at most one nonce outstanding. Its ack also completes the link's `LinkBarrier`.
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
  readonly #heartbeats: Heartbeats;
  readonly #roundRobin: RoundRobinProbes;
  #lastNonce = 0;
  /** When any link was last known to work in both directions. */
  #lastConfirmedAt = longAgo;

  /**
   * @param peerCount - the size of the network; 0 if the member list has only neighbors
   * @param doChecksCoverProbe - see the function of that name in health-checker.ts
   */
  constructor(
    config: LinkConfig,
    io: ComponentContext<KeepaliveEvent>,
    peerCount: () => number = () => 0,
    doChecksCoverProbe = true,
  ) {
    this.#turns = new ProbeTurns(config, io, peerCount);
    this.#heartbeats = new Heartbeats(config, io, this.#turns, doChecksCoverProbe);
    this.#roundRobin = new RoundRobinProbes(config, io, this.#turns);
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
    const watched = newWatched(now, neighbor);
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

  /** The time of a neighbor's probe turn that is nearest to `at`, if that is more than a round ahead. */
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

  /** Another peer reports that a neighbor has failed its health check: see {@link RoundRobinProbes.onAccused}. */
  onAccused(now: number, id: PeerId, checkTimeoutMs: number): void {
    const watched = [...this.#all.values()].find(({ neighbor }) => neighbor.contact.id === id);
    if (watched !== undefined && this.#roundRobin.onAccused(now, watched, checkTimeoutMs)) this.#setTimer(now);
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

  /** @param isAckDelayed - whether another component answers the probe */
  receive(now: number, neighbor: Neighbor, message: Probe | Ack | Heartbeat, isAckDelayed = false): void {
    if (message.type === "probe" && !isAckDelayed) this.#io.send(neighbor.link, { type: "ack", nonce: message.nonce });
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
      if (this.#heartbeats.overdueAt(watched) <= now) this.#heartbeats.onOverdue(now, watched);
      const why = this.#evaluate(now, watched);
      if (why !== undefined) this.#io.emit(now, { type: why, neighbor: watched.neighbor });
    }
    this.#probeEarly(now);
    this.#setTimer(now);
  }

  #onStall(now: number, forMs: number): void {
    this.#io.emit(now, { type: "was-away", forMs });
    this.#turns.onTrouble(now);
    for (const watched of this.#all.values()) this.#heartbeats.onStall(now, watched);
  }

  #onProbe(now: number, watched: Watched, probe: Probe): void {
    if (this.#heartbeats.onProbe(watched, probe)) this.probeNow(now, watched.neighbor);
    if (this.#roundRobin.onProbe(now, watched, probe)) this.#setTimer(now);
  }

  #onHeartbeat(now: number, watched: Watched, heartbeat: Heartbeat): void {
    const { neighbor, confirmedAt } = watched;
    if (this.#heartbeats.receive(now, watched, heartbeat)) {
      // After a stall or an outage, the heartbeat may be old, and only an ack can confirm the link.
      const isStalled =
        this.#io.load.stalledMs(confirmedAt) > 0 || now - this.#timer.at > this.#turns.slackMs(now, neighbor);
      if (isStalled) this.probeNow(now, neighbor);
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
    this.#heartbeats.onAck(watched);
    this.#roundRobin.onAck(watched);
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
      if (wasSending) this.#heartbeats.sendLast(watched);
      else this.#heartbeats.send(now, watched);
    }
  }

  #takeTurn(now: number, watched: Watched): void {
    if (this.#turns.mode === "probes") {
      if (watched.nonce === 0) this.#probe(now, watched, noncesMax);
      return;
    }
    this.#heartbeats.send(now, watched);
    if (this.#heartbeats.needsProbe(now, watched, this.#lastConfirmedAt)) this.probeNow(now, watched.neighbor);
  }

  /** More links may be broken, so stop waiting for probe turns, and probe every silent neighbor. */
  #onProbeMissed(now: number, watched: Watched): void {
    for (const other of this.#all.values()) other.expectedAt = longAgo;
    this.#heartbeats.reportSilence(now, watched);
    this.#io.emit(now, { type: "probe-missed", neighbor: watched.neighbor });
    this.#roundRobin.onProbeMissed(now, watched);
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
      if (watched.silences >= this.#config.silencesMax && now >= this.#heartbeats.keptUntil(watched)) return "silent";
    }
    this.#probe(now, watched);
    return undefined;
  }

  #setTimer(now: number): void {
    let next = never;
    for (const watched of this.#all.values()) {
      const dropAt = this.#dropAt(watched);
      const turnAt = Math.min(this.#turns.dueAt(watched.neighbor), this.#heartbeats.overdueAt(watched));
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
