import type { ComponentContext } from "../component.ts";
import type { LinkConfig } from "../config.ts";
import type { Neighbor } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import { longAgo, never } from "../timing/timers.ts";

/** What a peer sends in its probe turns; `off` if it takes none, and probes every silent link. */
export type TurnMode = "off" | "heartbeats" | "probes";

/** A round, in which each neighbor has one turn, lasts at most this many probe intervals. */
export const roundIntervals = 5;
/**
 * A peer with fewer neighbors takes no turns. Two heartbeats per link would cost as much as the probes that they
 * replace. Round-robin probes have rounds of a fixed length, so they would be too far apart.
 */
const neighborsMin = { heartbeats: 3, probes: 4 } as const;
/**
 * In a network of four, a verdict needs all other peers, so a stall is fatal only once the last of them has probed.
 * Checks that start together would tolerate slightly less, so such a network takes no turns.
 */
const peersMin = 5;
/** A peer is calm once it has seen no trouble for this many probe intervals. */
const calmIntervals = 10;
/** A neighbor's probe turn may be late by this fraction of `probeIntervalMs` before we probe it ourselves. */
const slackShare = 0.1;

type Timing = Pick<ComponentContext<never>, "admission" | "delays">;

/**
 * Decides whether a peer takes probe turns, and when each neighbor's probe turn is due.
 *
 * A peer that takes turns contacts one neighbor per probe interval, instead of all of them. While it is *calm*, it
 * sends heartbeats. Otherwise it needs round-trip samples to adapt its timeouts to loss and load, so it probes: every
 * link in a small network, and round-robin in a large one, which could not afford more.
 *
 * Specification: docs/internals/protocol/connections.md, "Turns".
 */
export class ProbeTurns {
  /** When each neighbor's next turn is due. The times are `never` while this peer takes no turns. */
  readonly #dueAt = new Map<Neighbor, number>();
  readonly #config: LinkConfig;
  readonly #timing: Timing;
  readonly #peerCount: () => number;
  #mode: TurnMode = "off";
  #troubledAt = longAgo;

  /** @param peerCount - the size of the network; 0 if the member list has only neighbors */
  constructor(config: LinkConfig, timing: Timing, peerCount: () => number) {
    this.#config = config;
    this.#timing = timing;
    this.#peerCount = peerCount;
  }

  get mode(): TurnMode {
    return this.#mode;
  }

  get isNetworkSmall(): boolean {
    return this.#peerCount() <= smallNetworkMax;
  }

  /** The time between two turns of one neighbor. Only heartbeats can announce a round that is shorter than usual. */
  get roundMs(): number {
    const intervals = this.#mode === "heartbeats" ? Math.min(roundIntervals, this.#dueAt.size) : roundIntervals;
    return intervals * this.#config.probeIntervalMs;
  }

  /** The longest round that this peer waits for. */
  get roundMaxMs(): number {
    return roundIntervals * this.#config.probeIntervalMs;
  }

  /** How late a neighbor's own probe turn may be. */
  slackMs(now: number, { contact }: Neighbor): number {
    return this.#timing.delays.timeoutMs(contact.id, now, slackShare * this.#config.probeIntervalMs);
  }

  dueAt(neighbor: Neighbor): number {
    return this.#dueAt.get(neighbor) ?? never;
  }

  /**
   * The time of a neighbor's turn that is nearest to `at`. Undefined without turns, and if `at` is less than a round
   * ahead, because moving it would then change too much.
   */
  nearest(now: number, neighbor: Neighbor, at: number): number | undefined {
    const dueAt = this.dueAt(neighbor);
    if (dueAt === never || at - now < this.roundMs) return undefined;
    return dueAt + this.roundMs * Math.round((at - dueAt) / this.roundMs);
  }

  /** Whether this peer is not overloaded, and has seen no trouble for a while. */
  isCalm(now: number): boolean {
    const isRecent = now - this.#troubledAt < calmIntervals * this.#config.probeIntervalMs;
    return !isRecent && this.#timing.admission.permits("redundant");
  }

  /** Records a late or missing ack, or a stall of this process. Call {@link update} next. */
  onTrouble(now: number): void {
    this.#troubledAt = now;
  }

  /** A change of neighbors counts as trouble, because failures come in groups. Call {@link update} next. */
  neighborUp(now: number, neighbor: Neighbor): void {
    this.#dueAt.set(neighbor, never);
    this.#onNeighborsChanged(now);
  }

  /** See {@link neighborUp}. */
  neighborDown(now: number, neighbor: Neighbor): void {
    this.#dueAt.delete(neighbor);
    this.#onNeighborsChanged(now);
  }

  /** Changes the mode if the conditions have changed. */
  update(now: number): void {
    const mode = this.#wantedMode(now);
    if (mode === this.#mode) return;
    this.#mode = mode;
    this.#plan(now);
  }

  /** @returns whether a neighbor's turn is due. If so, its next turn is scheduled */
  take(now: number, neighbor: Neighbor): boolean {
    const dueAt = this.dueAt(neighbor);
    if (dueAt > now) return false;
    // Advance by whole rounds. Otherwise all neighbors would be probed at the same moment after a stall.
    this.#dueAt.set(neighbor, dueAt + this.roundMs * (1 + Math.floor((now - dueAt) / this.roundMs)));
    return true;
  }

  #onNeighborsChanged(now: number): void {
    this.onTrouble(now);
    if (this.#mode === "probes") this.#plan(now);
  }

  #wantedMode(now: number): TurnMode {
    const count = this.#dueAt.size;
    if (this.#peerCount() < peersMin || count < neighborsMin.heartbeats) return "off";
    if (this.isCalm(now)) return "heartbeats";
    return !this.isNetworkSmall && count >= neighborsMin.probes ? "probes" : "off";
  }

  /** Spreads the turns evenly over a round. Their order is kept, so that few neighbors see a late turn. */
  #plan(now: number): void {
    const all = [...this.#dueAt].sort(([, one], [, other]) => one - other || 0);
    const firstAt = Math.max(now, Math.min(all[0]?.[1] ?? never, now + this.#config.probeIntervalMs));
    const isOn = this.#mode !== "off";
    for (const [index, [neighbor]] of all.entries())
      this.#dueAt.set(neighbor, isOn ? firstAt + Math.floor((index * this.roundMs) / all.length) : never);
  }
}
