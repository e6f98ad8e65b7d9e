/**
 * Dials wait here for a permit. A handshake takes some 3 ms of CPU time on both sides, so dials that all began at once
 * would delay probes, messages and each other.
 */

import type { PeerDelays } from "./peer-delays.ts";
import { Throttle } from "./rate-limits.ts";
import { longAgo, never, type Timer, type Timers } from "./timers.ts";

/** The purpose of a dial, from most to least urgent. */
export type DialPriority = "check" | "call" | "broadcast" | "maintenance";

/** Starts a dial. @returns false if it is no longer needed, which gives the permit back */
export type DialStart = (now: number) => boolean;

/** The pause between maintenance dials, per known peer. A whole network then spends half a CPU core on handshakes. */
const pausePerPeerMs = 6;
/** Maintenance waits this long for a running dial. A slower one is probably unanswered, and so uses no CPU. */
const quickDialMs = 1_000;
/** A handshake takes this many round trips. */
const dialTrips = 4;

interface DialLane {
  readonly waiting: Map<unknown, { readonly start: DialStart; readonly notBefore: number }>;
  readonly throttle: Throttle;
  readonly pauseMs: () => number;
  readonly runningMax: number;
  /** When each dial under way began. */
  readonly running: Map<unknown, number>;
}

/**
 * Queues dials by priority, each priority with its own rate and concurrency limit.
 *
 * A dial is named by a key. It waits in at most one queue, and then holds a permit until {@link release}.
 *
 * Specification: docs/internals/protocol/timing.md, "Dials".
 */
export class DialQueue {
  readonly #lanes: Readonly<Record<DialPriority, DialLane>>;
  readonly #byUrgency: readonly DialLane[];
  readonly #timers: Timers;
  readonly #delays: PeerDelays;
  readonly #timer: Timer;

  constructor(timers: Timers, delays: PeerDelays, peerCount: () => number) {
    const { load } = timers;
    this.#timers = timers;
    this.#delays = delays;
    this.#timer = timers.add("admit-dials", (now) => this.#admit(now));
    this.#lanes = {
      check: laneOf(16, 16, () => load.scale(250)),
      call: laneOf(64, 1, () => 0),
      broadcast: laneOf(32, 1, () => dialTrips * (1 + load.lagMs)),
      maintenance: laneOf(32, 1, () => pausePerPeerMs * peerCount()),
    };
    this.#byUrgency = Object.values(this.#lanes);
  }

  /**
   * Calls `start` once a permit is free. A repeated request keeps its queue position, unless its priority differs.
   *
   * @param notBefore - the end of a backoff. It causes no wakeup unless a permit is free by then
   */
  request(now: number, key: unknown, priority: DialPriority, start: DialStart, notBefore = longAgo): void {
    const lane = this.#lanes[priority];
    for (const other of this.#byUrgency) if (other !== lane) other.waiting.delete(key);
    const at = Math.max(notBefore, this.#permitAt(lane, now));
    if (at <= now && firstDueAt(lane) > now) this.#start(now, lane, key, start);
    else {
      lane.waiting.set(key, { start, notBefore });
      this.#timer.setBy(at);
    }
  }

  /** A waiting dial is no longer needed. */
  withdraw(key: unknown): void {
    for (const { waiting } of this.#byUrgency) waiting.delete(key);
  }

  /** Whether a dial waits with this priority, or with any. */
  isWaiting(key: unknown, priority?: DialPriority): boolean {
    if (priority !== undefined) return this.#lanes[priority].waiting.has(key);
    return this.#byUrgency.some(({ waiting }) => waiting.has(key));
  }

  /** Frees the permit of a dial that has ended. */
  release(now: number, key: unknown): void {
    for (const { running } of this.#byUrgency) running.delete(key);
    this.#setTimer(now);
  }

  #admit(now: number): void {
    for (const lane of this.#byUrgency) {
      for (const [key, { start, notBefore }] of lane.waiting) {
        if (notBefore > now) continue;
        if (this.#permitAt(lane, now) > now) break;
        this.#start(now, lane, key, start);
      }
    }
    this.#setTimer(now);
  }

  #start(now: number, lane: DialLane, key: unknown, start: DialStart): void {
    lane.waiting.delete(key);
    if (!start(now)) return;
    lane.running.set(key, now);
    lane.throttle.passed(now, lane.pauseMs());
  }

  #setTimer(now: number): void {
    let next = never;
    for (const lane of this.#byUrgency) {
      if (lane.waiting.size > 0) next = Math.min(next, Math.max(firstDueAt(lane), this.#permitAt(lane, now)));
    }
    this.#timer.set(next);
  }

  #permitAt(lane: DialLane, now: number): number {
    if (lane.running.size >= lane.runningMax) return never;
    let at = lane.throttle.nextAt(now);
    if (lane !== this.#lanes.maintenance) return at;
    const yieldMs = this.#timers.load.scale(quickDialMs);
    // Missing connections are one cause of queueing, so maintenance dials continue under load, one at a time. They
    // pause only if a handshake would take longer than `yieldMs`, because they would then overlap.
    if (dialTrips * this.#delays.queueingMs > yieldMs) at = Math.max(at, now + yieldMs);
    for (const { running } of this.#byUrgency) {
      for (const begunAt of running.values()) at = Math.max(at, begunAt + yieldMs);
    }
    return at;
  }
}

function firstDueAt({ waiting }: DialLane): number {
  let first = never;
  for (const { notBefore } of waiting.values()) first = Math.min(first, notBefore);
  return first;
}

function laneOf(runningMax: number, burst: number, pauseMs: () => number): DialLane {
  const throttle = new Throttle(burst);
  return { waiting: new Map(), running: new Map(), throttle, pauseMs, runningMax };
}
