/**
 * Watches a run whose work takes time: which processes are starved, and whether the network becomes calm again.
 *
 * A process is *starved* when an input or a timer has waited for the processor longer than a peer may stay silent. It
 * is then as good as frozen. Any shorter wait is no excuse for a death.
 */
import type { PeerConfig } from "../../core/config.js";
import type { NetworkCounters } from "../network.js";
import type { TraceLine } from "../trace/trace-lines.js";
import type { Life } from "./life.js";
import type { Scenario } from "./model.js";

/** What a network that is not calm does, and the two lines that show it. */
export interface Unrest {
  readonly message: string;
  readonly lines: readonly [TraceLine, TraceLine];
}

/** Parts of the run that are watched. */
export interface StrainWorld {
  readonly scenario: Scenario;
  /** Virtual milliseconds since the start of the run. */
  readonly at: number;
  readonly now: number;
  readonly lives: readonly Life[];
  readonly network: { readonly counters: NetworkCounters };
  write(line: TraceLine): void;
}

/** The work of all peers of a run. */
export interface WorkReport {
  /** Processor time, in milliseconds. */
  readonly busyMs: number;
  readonly handshakes: number;
  /** The longest that an input or a timer of an undisturbed process has waited for the processor, in milliseconds. */
  readonly worstLagMs: number;
}

/** From this lag on, answers may time out. It is the same as for packets that wait for bandwidth. */
const laggingMs = 500;
/** Calm is judged over this time, which has several rounds of probes and a shuffle of most peers. */
const windowMs = 10_000;
/** Calm must come this long after the scenario's own calm. The pause between two dials grows to half of it. */
export const calmingGraceMs = 60_000;
/**
 * Most frames and dials of a calm network, for each peer and second. Right after a load, a calm peer sends 10 to 15
 * frames, and dials every 2 to 20 s. In a collapse on two cores, each of 32 sends over 100, and dials 20 times a second.
 * Unlike a bound on processor time, counts hold for any costs.
 */
const framesPerSMax = 30;
const dialsPerSMax = 1;

/** The starved processes and the calm of one run. */
export class Strain {
  /** When a process last lagged, in milliseconds since 1970. */
  laggedAt = Number.NEGATIVE_INFINITY;
  readonly #world: StrainWorld;
  readonly #starvedAfterMs: number;
  readonly #starved = new Set<Life>();
  /** Processes whose lag is that of a freeze, until they have caught up. */
  readonly #thawing = new Set<Life>();
  #worstLagMs = 0;
  /** The counts at the beginning of the current window. */
  #window: { readonly at: number; readonly counters: NetworkCounters } | undefined;
  /** The last window that was not calm. */
  #busy: TraceLine | undefined;
  #hasCalmed = false;

  constructor(world: StrainWorld, { directory }: PeerConfig) {
    this.#world = world;
    // A frozen peer is dead `probeTimeoutMs` + this after a probe has left for it. That timeout is what the failure
    // detector allows for the way there and back, so only the rest is left for the wait.
    this.#starvedAfterMs = directory.checkTimeoutMs + directory.silentGraceMs;
  }

  /** Whether the network has yet to become calm. A hostile peer is a fault that never ends. */
  get isUnsettled(): boolean {
    return !this.#hasCalmed && this.#world.lives.every(({ isUp, isHonest }) => isHonest || !isUp);
  }

  /** Looks at all processes, and at the counts. */
  watch(): void {
    for (const life of this.#world.lives) this.look(life);
    if (!this.#hasCalmed && this.#world.at >= this.#world.scenario.forMs) this.#count();
  }

  /** Marks a process as disturbed if it is starved, or has been since the last look. */
  look(life: Life): void {
    if (!life.isUp) return;
    const { at, now } = this.#world;
    const lagMs = life.process.work!.takeLagMs();
    if (life.process.frozen) this.#thawing.add(life);
    else if (lagMs < laggingMs) this.#thawing.delete(life);
    if (this.#thawing.has(life)) return;
    this.#worstLagMs = Math.max(this.#worstLagMs, lagMs);
    if (lagMs >= laggingMs) this.laggedAt = now;
    if (lagMs < this.#starvedAfterMs) {
      this.#starved.delete(life);
      return;
    }
    life.calmSince = Math.max(life.calmSince, now);
    life.wasDeafened = true;
    if (!this.#starved.has(life)) this.#world.write({ at, peer: life.number, event: "starved", lagMs });
    this.#starved.add(life);
  }

  /** Undefined if the network has become calm. */
  unrest(): Unrest | undefined {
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
    for (const { process } of this.#world.lives) {
      busyMs += process.work!.busyMs;
      handshakes += process.work!.handshakes;
    }
    return { busyMs: Math.round(busyMs), handshakes, worstLagMs: this.#worstLagMs };
  }

  #count(): void {
    const { at, now, lives, network } = this.#world;
    const before = this.#window;
    if (before !== undefined && at < before.at + windowMs) return;
    const { counters } = network;
    this.#window = { at, counters };
    if (before === undefined) return;
    // A peer also dials those that have ended, so these count.
    const peers = new Set(lives.map(({ address }) => address)).size;
    const rate = (count: number) => Math.round((count * 100_000) / (at - before.at) / peers) / 100;
    const framesPerS = rate(counters.messages - before.counters.messages);
    const dialsPerS = rate(counters.dials - before.counters.dials);
    // Full cores keep the counts low, too.
    const isLagging = this.laggedAt > now - windowMs;
    this.#hasCalmed = framesPerS <= framesPerSMax && dialsPerS <= dialsPerSMax && !isLagging;
    this.#busy = { at, peer: 0, event: "busy", framesPerS, dialsPerS, isLagging };
  }
}
