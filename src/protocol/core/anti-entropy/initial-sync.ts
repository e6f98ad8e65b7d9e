/**
 * Decides when a new peer has received a whole set of data: the member list, the retained messages, or the shared maps.
 *
 * Usually a full reply from a neighbor that is already synced is enough. If all peers are new, none is synced, and
 * termination detection takes over. Each newcomer tells its neighbors its *distance*: the hops to the nearest peer that
 * still waits for something. If there is no such peer, the distances grow with each exchange, up to a limit.
 *
 * The wait for a silent neighbor ends with its link, never with a timer.
 */

import type { Neighbor } from "../model/identity.ts";
import type { Timer, TimerName, Timers } from "../timing/timers.ts";
import type { Writable } from "../writable.ts";

/**
 * Time between two checks. A busy peer sends its distance only then, because each update costs a frame on every link.
 */
export const checkMs = 50;
/** The longest wait for the neighbor search. With many dead contacts, it would never end. */
export const searchMaxMs = 10_000;

/** The parameters of one kind of initial sync. */
export interface SyncRules {
  readonly timer: TimerName;
  /** Bounds for the hop count to the nearest peer that awaits data. Reaching the maximum means that there is none. */
  readonly distanceMin: number;
  readonly distanceMax: number;
  /**
   * The distance starts to grow when the neighbor search ends. These are the shortest and the longest wait for that,
   * measured from the first link.
   */
  readonly searchMinMs: number;
  readonly searchMaxMs: number;
}

/** The new distance, and whether any requested or announced data is still missing. */
export type Progress = { readonly distance: number; readonly isWaiting: boolean };

/**
 * One peer's initial sync of one set of data. A subclass requests the data, and calls {@link decide} at each answer.
 *
 * The sync first waits for the neighbor search, and then counts up its distance. It is done when no data is
 * outstanding, and either a synced neighbor has answered or the distance has reached its limit. It is also done if
 * there is no other peer. It never restarts.
 *
 * Specification: docs/internals/protocol/anti-entropy.md, "Catching up".
 */
export abstract class InitialSync<Request = unknown> {
  readonly #writable: Writable<InitialSync<Request>> = this;
  /** Whether everything has arrived, or there was no other peer. */
  readonly isDone: boolean = false;
  protected distance: number;
  protected hasSearched = false;
  /** Whether a synced neighbor has sent its full reply. */
  protected isVouchedFor = false;
  /** The neighbors, oldest first, each with its last reported distance and the subclass's state of requests to it. */
  protected readonly sources = new Map<Neighbor, Partial<Request & { distance: number }>>();
  readonly #rules: SyncRules;
  readonly #timers: Timers;
  readonly #isSearching: () => boolean;
  readonly #timer: Timer;
  #isStatusSent = true;
  #linkedAt = Number.POSITIVE_INFINITY;

  /** @param isSearching - whether a seed or a dial may still bring a neighbor that knows more */
  constructor(rules: SyncRules, timers: Timers, isSearching: () => boolean) {
    this.distance = rules.distanceMin;
    this.#rules = rules;
    this.#timers = timers;
    this.#isSearching = isSearching;
    this.#timer = timers.add(rules.timer, (now) => this.check(now));
  }

  /** Sends this peer's sync status to a neighbor, when its link comes up and when the distance changes. */
  protected abstract sendStatus(neighbor: Neighbor): void;
  /**
   * Runs before each decision, and may request more data. `next` is the distance that follows from the neighbors'
   * reports.
   */
  protected abstract advance(next: number): Progress;
  protected abstract ended(now: number, isAlone: boolean): void;

  neighborUp(now: number, neighbor: Neighbor): void {
    if (this.isDone) return;
    this.#linkedAt = Math.min(this.#linkedAt, now);
    this.sources.set(neighbor, {});
    this.sendStatus(neighbor);
    this.#timer.setBy(Math.max(now + checkMs, this.#linkedAt + this.#rules.searchMinMs));
  }

  neighborDown(neighbor: Neighbor): void {
    this.sources.delete(neighbor);
  }

  /** Ends the sync because there is no other peer to get data from. */
  alone(now: number): void {
    if (!this.isDone) this.#end(now, true);
  }

  protected heard(now: number, neighbor: Neighbor, distance: number): void {
    const source: { distance?: number } | undefined = this.sources.get(neighbor);
    if (source === undefined) return;
    source.distance = distance;
    this.decide(now);
  }

  protected check(now: number): void {
    if (this.sources.size > 0) this.#timer.set(this.#timers.load.coalesce(now + this.#timers.load.scale(checkMs)));
    this.decide(now, true);
  }

  protected decide(now: number, maySendStatus = this.#timers.load.batchingMs(0, checkMs) === 0): void {
    const { distanceMax, searchMinMs, searchMaxMs } = this.#rules;
    const searchedMs = now - this.#linkedAt;
    // A peer with few neighbors keeps searching for more, so only the end of its first search is awaited.
    this.hasSearched ||= searchedMs >= searchMinMs && (searchedMs >= searchMaxMs || !this.#isSearching());
    const { distance, isWaiting } = this.advance(this.hasSearched ? this.#nextDistance() : this.distance);
    this.#isStatusSent &&= distance === this.distance;
    this.distance = distance;
    if ((distance === distanceMax || this.isVouchedFor) && !isWaiting) this.#end(now, false);
    else if (maySendStatus && !this.#isStatusSent) {
      this.#isStatusSent = true;
      for (const neighbor of this.sources.keys()) this.sendStatus(neighbor);
    }
  }

  /**
   * Computes the next distance, which is one hop more than the lowest that a neighbor reports. If each new neighbor
   * reset the distance, no sync would end under churn. So a neighbor that has not reported yet only keeps the distance
   * from growing.
   */
  #nextDistance(): number {
    const { distanceMax } = this.#rules;
    const halted = Math.min(this.distance, distanceMax - 1);
    let next = this.sources.size === 0 ? halted : distanceMax;
    for (const { distance } of this.sources.values()) next = Math.min(next, (distance ?? halted - 1) + 1);
    return next;
  }

  #end(now: number, isAlone: boolean): void {
    this.#writable.isDone = true;
    this.#timer.clear();
    this.ended(now, isAlone);
    this.sources.clear();
  }
}
