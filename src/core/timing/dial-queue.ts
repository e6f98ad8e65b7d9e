/**
 * Dials wait here for a permit. A handshake takes some 3 ms of CPU time on both sides, so dials that all began at once
 * would delay probes, messages and each other.
 */
import type { PeerDelays } from "./peer-delays.js";
import { Throttle } from "./rate-limits.js";
import { never, type Timer, type Timers } from "./timers.js";

/** What waits for a dial, the most urgent first. */
export type DialPriority = "check" | "call" | "broadcast" | "maintenance";

/** Starts a dial. @returns false if it is no longer needed, which gives the permit back */
export type DialStart = (now: number) => boolean;

/** Maintenance leaves this time per known peer, so a whole network that builds its links needs half of a core. */
const pausePerPeerMs = 6;
/** A handshake around the world takes less. One that takes longer most likely leads nowhere, and costs nothing. */
const quickDialMs = 1_000;
/** A handshake takes this many round trips. */
const dialTrips = 4;

interface Lane {
  readonly waiting: Map<unknown, DialStart>;
  readonly throttle: Throttle;
  readonly pauseMs: () => number;
  readonly runningMax: number;
  /** When each dial under way began. */
  readonly running: Map<unknown, number>;
}

/** The dials of one peer that wait or run. A key names one dial. */
export class DialQueue {
  readonly #lanes: Readonly<Record<DialPriority, Lane>>;
  readonly #byUrgency: readonly Lane[];
  readonly #timers: Timers;
  readonly #timer: Timer;

  constructor(timers: Timers, delays: PeerDelays, peerCount: () => number) {
    const { load } = timers;
    this.#timers = timers;
    this.#timer = timers.add("admit-dials", (now) => this.#admit(now));
    this.#lanes = {
      check: laneOf(16, 16, () => load.scale(250)),
      call: laneOf(64, 1, () => 0),
      broadcast: laneOf(32, 1, () => dialTrips * (1 + load.lagMs)),
      maintenance: laneOf(32, 1, () => Math.max(pausePerPeerMs * peerCount(), dialTrips * delays.queueingMs)),
    };
    this.#byUrgency = Object.values(this.#lanes);
  }

  /** Calls `start` now, or when a permit is free. A key that waits already keeps its place, or changes its priority. */
  request(now: number, key: unknown, priority: DialPriority, start: DialStart): void {
    const lane = this.#lanes[priority];
    for (const other of this.#byUrgency) if (other !== lane) other.waiting.delete(key);
    if (lane.waiting.size === 0 && this.#permitAt(lane, now) <= now) this.#start(now, lane, key, start);
    else {
      lane.waiting.set(key, start);
      this.#timer.setBy(this.#permitAt(lane, now));
    }
  }

  isWaiting(key: unknown): boolean {
    return this.#byUrgency.some(({ waiting }) => waiting.has(key));
  }

  /** A dial has ended, and its permit is free. */
  release(now: number, key: unknown): void {
    for (const { running } of this.#byUrgency) running.delete(key);
    this.#setTimer(now);
  }

  #admit(now: number): void {
    for (const lane of this.#byUrgency) {
      for (const [key, start] of lane.waiting) {
        if (this.#permitAt(lane, now) > now) break;
        lane.waiting.delete(key);
        this.#start(now, lane, key, start);
      }
    }
    this.#setTimer(now);
  }

  #start(now: number, lane: Lane, key: unknown, start: DialStart): void {
    if (!start(now)) return;
    lane.running.set(key, now);
    lane.throttle.passed(now, lane.pauseMs());
  }

  #setTimer(now: number): void {
    for (const lane of this.#byUrgency) if (lane.waiting.size > 0) this.#timer.setBy(this.#permitAt(lane, now));
  }

  #permitAt(lane: Lane, now: number): number {
    if (lane.running.size >= lane.runningMax) return never;
    let at = lane.throttle.nextAt(now);
    if (lane !== this.#lanes.maintenance) return at;
    for (const { running } of this.#byUrgency) {
      for (const begunAt of running.values()) at = Math.max(at, begunAt + this.#timers.load.scale(quickDialMs));
    }
    return at;
  }
}

function laneOf(runningMax: number, burst: number, pauseMs: () => number): Lane {
  const throttle = new Throttle(burst);
  return { waiting: new Map(), running: new Map(), throttle, pauseMs, runningMax };
}
