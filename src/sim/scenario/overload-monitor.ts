/**
 * Monitors a run with simulated CPU time: which processes are starved, and whether the network recovers from overload.
 *
 * A process is *starved* when an input or a timer has waited for the CPU longer than a peer may stay silent. Others
 * can't tell that from a freeze. A shorter wait does not excuse declaring it dead.
 */
import type { PeerConfig } from "../../protocol/core/config.ts";
import type { NetworkCounters } from "../network.ts";
import type { TraceLine } from "../trace/trace-lines.ts";
import type { Scenario } from "./model.ts";
import type { SimulatedPeer } from "./simulated-peer.ts";

/** Describes a network that has not recovered from overload, with the two trace lines that show it. */
export interface FailedRecovery {
  readonly message: string;
  readonly lines: readonly [TraceLine, TraceLine];
}

/** Parts of the run that the monitor needs. */
export interface OverloadWorld {
  readonly scenario: Scenario;
  /** Virtual milliseconds since the start of the run. */
  readonly at: number;
  readonly now: number;
  readonly processes: readonly SimulatedPeer[];
  readonly network: { readonly counters: NetworkCounters };
  write(line: TraceLine): void;
}

/** The work of all peers of a run. */
export interface WorkReport {
  /** CPU time, in milliseconds. */
  readonly busyMs: number;
  /** Number of TLS handshakes. */
  readonly handshakes: number;
  /** The longest that an input or a timer of an undisturbed process has waited for the CPU, in milliseconds. */
  readonly worstLagMs: number;
}

/**
 * A process counts as lagging from this delay on, because replies may time out. `uplink.ts` uses the same threshold.
 */
const laggingMs = 500;
/** Traffic is measured over this window, which covers several rounds of probes and a shuffle by most peers. */
const windowMs = 10_000;
/** Traffic must be back to idle this long after the scenario's `calmMs`. It is twice the longest redial backoff. */
export const recoveryGraceMs = 60_000;
/**
 * Maximum frames and dials in a recovered network, per peer and second. Right after a burst of load, a healthy peer
 * sends 10 to 15 frames a second, and dials every 2 to 20 s. When 32 peers collapse on two cores, each sends over 100
 * frames and dials 20 times a second. Unlike a limit on CPU time, these limits don't depend on the configured costs.
 */
const framesPerSMax = 30;
const dialsPerSMax = 1;

/** Tracks starvation throughout a run. After the last fault, it measures traffic until one window is back to idle. */
export class OverloadMonitor {
  /** When a process last lagged, in milliseconds since 1970. */
  laggedAt = Number.NEGATIVE_INFINITY;
  readonly #world: OverloadWorld;
  readonly #starvedAfterMs: number;
  readonly #starved = new Set<SimulatedPeer>();
  /** Processes that are catching up after a freeze. Their lag is ignored, because load did not cause it. */
  readonly #thawing = new Set<SimulatedPeer>();
  #worstLagMs = 0;
  /** The counts at the beginning of the current window. */
  #window: { readonly at: number; readonly counters: NetworkCounters } | undefined;
  /** The rates of the last window, as evidence if the network never recovers. */
  #busy: TraceLine | undefined;
  #hasRecovered = false;

  constructor(world: OverloadWorld, { directory }: PeerConfig) {
    this.#world = world;
    // A frozen peer is declared dead `probeTimeoutMs` plus this long after a probe was sent to it. The probe timeout is
    // meant for the round trip, so only the rest is available for waiting on the CPU.
    this.#starvedAfterMs = directory.checkTimeoutMs + directory.silentGraceMs;
  }

  /**
   * Whether the network has yet to recover. That is not required while a hostile peer runs, since that fault never
   * ends.
   */
  get isUnsettled(): boolean {
    return !this.#hasRecovered && this.#world.processes.every(({ isUp, isHonest }) => isHonest || !isUp);
  }

  /** Samples the lag of all processes, and the network's counters. */
  watch(): void {
    for (const peer of this.#world.processes) this.checkStarvation(peer);
    if (!this.#hasRecovered && this.#world.at >= this.#world.scenario.forMs) this.#count();
  }

  /** Marks a process as disturbed if it is starved, or has been since the last call. */
  checkStarvation(peer: SimulatedPeer): void {
    if (!peer.isUp) return;
    const { at, now } = this.#world;
    const lagMs = peer.process.work!.takeLagMs();
    if (peer.process.frozen) this.#thawing.add(peer);
    else if (lagMs < laggingMs) this.#thawing.delete(peer);
    if (this.#thawing.has(peer)) return;
    this.#worstLagMs = Math.max(this.#worstLagMs, lagMs);
    if (lagMs >= laggingMs) this.laggedAt = now;
    if (lagMs < this.#starvedAfterMs) {
      this.#starved.delete(peer);
      return;
    }
    peer.calmSince = Math.max(peer.calmSince, now);
    peer.wasUnresponsive = true;
    if (!this.#starved.has(peer)) this.#world.write({ at, peer: peer.number, event: "starved", lagMs });
    this.#starved.add(peer);
  }

  /** The evidence that the network has not recovered from overload. Undefined if it has. */
  failedRecovery(): FailedRecovery | undefined {
    const busy = this.#busy;
    if (!this.isUnsettled || busy === undefined) return undefined;
    const { forMs } = this.#world.scenario;
    const message =
      `${Math.round((busy.at - forMs) / 1_000)} s after the last fault and message, each peer still makes ` +
      `${busy.framesPerS} frames and ${busy.dialsPerS} dials a second (calm: ${framesPerSMax} and ${dialsPerSMax})` +
      (busy.isLagging ? ", and processes wait for a CPU" : "");
    return { message, lines: [{ at: forMs, peer: 0, event: "faults-ended" }, busy] };
  }

  report(): WorkReport {
    let [busyMs, handshakes] = [0, 0];
    for (const { process } of this.#world.processes) {
      busyMs += process.work!.busyMs;
      handshakes += process.work!.handshakes;
    }
    return { busyMs: Math.round(busyMs), handshakes, worstLagMs: this.#worstLagMs };
  }

  #count(): void {
    const { at, now, processes, network } = this.#world;
    const before = this.#window;
    if (before !== undefined && at < before.at + windowMs) return;
    const { counters } = network;
    this.#window = { at, counters };
    if (before === undefined) return;
    // Peers keep dialing ended peers, so the rates are divided by the number of all addresses, not just the live ones.
    const peers = new Set(processes.map(({ address }) => address)).size;
    const rate = (count: number) => Math.round((count * 100_000) / (at - before.at) / peers) / 100;
    const framesPerS = rate(counters.messages - before.counters.messages);
    const dialsPerS = rate(counters.dials - before.counters.dials);
    // Saturated CPUs also keep the rates low, so low rates alone don't prove recovery.
    const isLagging = this.laggedAt > now - windowMs;
    this.#hasRecovered = framesPerS <= framesPerSMax && dialsPerS <= dialsPerSMax && !isLagging;
    this.#busy = { at, peer: 0, event: "busy", framesPerS, dialsPerS, isLagging };
  }
}
