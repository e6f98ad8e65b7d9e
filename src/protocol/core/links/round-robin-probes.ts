/**
 * The keepalive's mode for a peer of a large network that can't send heartbeats: each probe turn is a probe.
 *
 * Such a peer needs round-trip samples, because it sees loss or load. It gets them for one probe per interval, where
 * probing every link would multiply the idle traffic of a whole network in trouble. The nonce of the probe tells the
 * neighbor to expect the next one a round later.
 *
 * The cost: a peer that stalls just as a bad link gets it accused can be dead after only `probeTimeoutMs` +
 * `silentGraceMs`. See {@link RoundRobinProbes.onAccused}.
 *
 * Specification: docs/internals/protocol/connections.md, "Turns".
 */
import type { ComponentContext } from "../component.ts";
import type { LinkConfig } from "../config.ts";
import type { Neighbor } from "../model/identity.ts";
import type { Probe } from "../model/message.ts";
import { longAgo } from "../timing/timers.ts";
import { isRoundRobinNonce } from "./probe-nonces.ts";
import type { ProbeTurns } from "./probe-turns.ts";
import type { Watched } from "./watched-neighbor.ts";

/** A probe was not answered in time, and another peer's check has failed too. */
export interface ConfirmedSilentEvent {
  readonly type: "confirmed-silent";
  readonly neighbor: Neighbor;
}

/** Follows the neighbors that send round-robin probes, and confirms accusations of them. It does so in every mode. */
export class RoundRobinProbes {
  readonly #config: LinkConfig;
  readonly #io: ComponentContext<ConfirmedSilentEvent>;
  readonly #turns: ProbeTurns;

  constructor(config: LinkConfig, io: ComponentContext<ConfirmedSilentEvent>, turns: ProbeTurns) {
    this.#config = config;
    this.#io = io;
    this.#turns = turns;
  }

  /** @returns whether the probe announces another one, for which this peer now waits */
  onProbe(now: number, watched: Watched, { nonce }: Probe): boolean {
    if (!isRoundRobinNonce(nonce)) return false;
    watched.takesTurns = true;
    watched.expectedAt = now + this.#turns.roundMaxMs + this.#turns.slackMs(now, watched.neighbor);
    return true;
  }

  /**
   * Another peer reports that a neighbor has failed its health check. With probe turns, peers notice a failure at
   * different times, so to save time in a large network, one missed probe here confirms the report. But if we heard
   * from the neighbor during the accuser's check, only the accuser's link was at fault, and a later silence needs a
   * full check. A neighbor that sends heartbeats always gets full checks, which `turn-missed` starts early.
   *
   * @returns whether this peer has stopped waiting for the neighbor's probe turn
   */
  onAccused(now: number, watched: Watched, checkTimeoutMs: number): boolean {
    if (!watched.takesTurns || watched.isAccused) return false;
    const wasSilent = now - watched.heardAt >= this.#config.probeTimeoutMs + checkTimeoutMs;
    watched.isAccused = wasSilent && now >= watched.reportsUntil && !this.#turns.isNetworkSmall;
    watched.expectedAt = longAgo;
    if (watched.silences > 0) this.onProbeMissed(now, watched);
    return true;
  }

  /** Confirms the accusation of a neighbor, if there is one. */
  onProbeMissed(now: number, { neighbor, isAccused }: Watched): void {
    if (isAccused) this.#io.emit(now, { type: "confirmed-silent", neighbor });
  }

  /** The neighbor has answered a probe, so a later silence confirms no earlier accusation. */
  onAck(watched: Watched): void {
    watched.isAccused = false;
  }
}
