/**
 * The keepalive's mode for calm peers: each probe turn is a heartbeat, which announces the next one and needs no reply.
 *
 * This keeps an idle peer cheap, because it sends one frame per interval, instead of a probe and an ack on every link.
 * A link that fails in one direction is still noticed, because both ends send heartbeats.
 *
 * Specification: docs/internals/protocol/connections.md, "Turns".
 */
import type { ComponentContext } from "../component.ts";
import type { LinkConfig } from "../config.ts";
import type { Neighbor } from "../model/identity.ts";
import type { Heartbeat, Probe } from "../model/message.ts";
import { longAgo, never } from "../timing/timers.ts";
import type { ProbeTurns } from "./probe-turns.ts";
import { isBusy, type Watched } from "./watched-neighbor.ts";

/** Heartbeats measure no round trip, so a probe turn includes a probe once the last ack is this many rounds old. */
const measuredRounds = 7.5;

/** A neighbor that sends heartbeats has fallen silent. Other peers should check it now, not when their own is due. */
export interface TurnMissedEvent {
  readonly type: "turn-missed";
  readonly neighbor: Neighbor;
}

/** Sends this peer's heartbeats, and reports neighbors that miss theirs. It reads heartbeats in every mode. */
export class Heartbeats {
  readonly #config: LinkConfig;
  readonly #io: ComponentContext<TurnMissedEvent>;
  readonly #turns: ProbeTurns;
  readonly #doChecksCoverProbe: boolean;

  /** @param doChecksCoverProbe - see the function of that name. If false, `turn-missed` waits for a missed probe */
  constructor(
    config: LinkConfig,
    io: ComponentContext<TurnMissedEvent>,
    turns: ProbeTurns,
    doChecksCoverProbe: boolean,
  ) {
    this.#config = config;
    this.#io = io;
    this.#turns = turns;
    this.#doChecksCoverProbe = doChecksCoverProbe;
  }

  // Sending

  /** Sends a heartbeat, which announces the neighbor's next probe turn. */
  send(now: number, watched: Watched): void {
    watched.heartbeatAt = now;
    const nextMs = Math.max(1, Math.ceil(this.#turns.dueAt(watched.neighbor) - now));
    this.#io.send(watched.neighbor.link, { type: "heartbeat", nextMs });
  }

  /** Tells a neighbor that no further heartbeat will come, if it has ever had one. */
  sendLast({ neighbor, heartbeatAt }: Watched): void {
    if (heartbeatAt !== longAgo) this.#io.send(neighbor.link, { type: "heartbeat", nextMs: 0 });
  }

  /**
   * Whether a heartbeat is not enough for this probe turn.
   *
   * @param lastConfirmedAt - when any link was last known to work in both directions
   */
  needsProbe(now: number, watched: Watched, lastConfirmedAt: number): boolean {
    if (isBusy(watched) || watched.announcedAt === never) return true;
    // The heartbeats of all neighbors may arrive in the same part of a round. In the rest of it, only a probe would
    // show that this peer has lost its network.
    if (now - lastConfirmedAt > this.#config.probeIntervalMs) return true;
    return now - watched.ackedAt >= measuredRounds * this.#turns.roundMs;
  }

  /**
   * Until when a neighbor must not be dropped as silent. One that has received our heartbeat assumes that we keep the
   * link for as long as after an ack: see `Keepalive.hasSureNeighbor`.
   */
  keptUntil({ heartbeatAt }: Watched): number {
    const { probeIntervalMs, probeTimeoutMs, silencesMax } = this.#config;
    return heartbeatAt + probeIntervalMs + silencesMax * probeTimeoutMs;
  }

  /**
   * A repeated probe suggests that our frames don't reach the neighbor. Heartbeats get no reply, so only a probe of our
   * own can tell.
   *
   * @returns whether to probe the neighbor
   */
  onProbe(watched: Watched, { nonce }: Probe): boolean {
    const isRepeated = nonce === watched.theirNonce;
    watched.theirNonce = nonce;
    return isRepeated && watched.heartbeatAt > watched.ackedAt;
  }

  // Waiting for the neighbors' heartbeats

  /** @returns whether the heartbeat announces another one, for which this peer now waits */
  receive(now: number, watched: Watched, { nextMs }: Heartbeat): boolean {
    const { isNetworkSmall, roundMaxMs } = this.#turns;
    // A neighbor stops its heartbeats when one of its links breaks. The other end of that link may accuse it a whole
    // round later, and one missed probe here would then confirm the accusation: see `RoundRobinProbes.onAccused`. So
    // the neighbor counts as a sender of heartbeats for two more rounds. A small network confirms no accusation that
    // way, and needs no such delay.
    const hasEnded = nextMs === 0 && isNetworkSmall;
    watched.reportsUntil = hasEnded ? longAgo : now + 2 * roundMaxMs;
    watched.isReported = false;
    // A neighbor with a longer `probeIntervalMs` must not slow down our detection.
    if (nextMs === 0 || nextMs > roundMaxMs) {
      watched.announcedAt = never;
      // Treat the neighbor's silence as unusual again, so that it is probed. The exception is a neighbor that has stopped
      // its heartbeats in a large network: it now probes its neighbors one after another, so its silence is normal until
      // it gets to this peer, and probing it meanwhile would only add traffic.
      if (nextMs > 0 || hasEnded) watched.expectedAt = longAgo;
      return false;
    }
    watched.takesTurns = true;
    watched.expectedAt = watched.announcedAt = now + nextMs + this.#turns.slackMs(now, watched.neighbor);
    return true;
  }

  /** The neighbor has answered a probe, so its next silence is reported again. */
  onAck(watched: Watched): void {
    watched.isReported = false;
  }

  /** A heartbeat that arrived during a stall of this process is still unread, so it must not count as missed yet. */
  onStall(now: number, watched: Watched): void {
    watched.announcedAt = Math.max(watched.announcedAt, now + this.#turns.slackMs(now, watched.neighbor));
  }

  /**
   * When to call {@link onOverdue}. In a large network, the peers that are then asked to check have no connection to
   * the silent one, so their checks fail sooner. A stall that a peer survives without heartbeats could then be fatal,
   * so the report waits for half a probe timeout.
   */
  overdueAt({ announcedAt, heardAt }: Watched): number {
    const { probeIntervalMs, probeTimeoutMs } = this.#config;
    const waitMs = this.#turns.isNetworkSmall ? 0 : Math.ceil(probeTimeoutMs / 2);
    return Math.max(announcedAt, heardAt + probeIntervalMs) + waitMs;
  }

  /** In a large network each check is a dial, which adds load. So a busy or troubled peer waits for a missed probe. */
  onOverdue(now: number, watched: Watched): void {
    watched.announcedAt = never;
    const isAffordable = this.#turns.isCalm(now) && this.#io.admission.permits("optional");
    if (this.#doChecksCoverProbe && (this.#turns.isNetworkSmall || isAffordable)) this.reportSilence(now, watched);
  }

  /** Emits `turn-missed` once for each silence of a neighbor that sends heartbeats. */
  reportSilence(now: number, watched: Watched): void {
    if (watched.isReported || now >= watched.reportsUntil) return;
    watched.isReported = true;
    this.#io.emit(now, { type: "turn-missed", neighbor: watched.neighbor });
  }
}
