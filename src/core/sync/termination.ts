/**
 * Termination detection: finds out that everything has arrived when all peers are new, and none can vouch for that.
 *
 * Each newcomer tells its neighbors its distance from the nearest peer that still waits for something. If there is no
 * such peer, the distances grow with each exchange, up to a limit above the network's diameter.
 */
import type { Neighbor } from "../identity.js";
import type { Timer, TimerName, Timers } from "../timers.js";

/** The count waits this long for a search for more neighbors. Among many dead contacts, some dial is always open. */
export const searchMaxMs = 10_000;
/** In a fleet that starts together, each step costs a frame on every link. A busy peer collects steps for this long. */
const busyPauseMs = 50;

/** One peer's count for one set of data. Its owner calls {@link set} with {@link next} while it waits for nothing. */
export class Termination {
  distance: number;
  /** Each neighbor's distance; undefined before it has told one. The owner adds and removes them. */
  readonly neighbors = new Map<Neighbor, number | undefined>();
  readonly #max: number;
  readonly #timers: Timers;
  readonly #timer: Timer;
  readonly #tell: (neighbor: Neighbor) => void;

  /** @param tell - sends {@link distance} to a neighbor */
  constructor(first: number, max: number, timers: Timers, timerName: TimerName, tell: (neighbor: Neighbor) => void) {
    this.distance = first;
    this.#max = max;
    this.#timers = timers;
    this.#timer = timers.add(timerName, () => this.#tellAll());
    this.#tell = tell;
  }

  /** New neighbors only halt the count. If it began again, steady changes would keep all peers from its end. */
  get next(): number {
    const halted = Math.min(this.distance, this.#max - 1);
    let next = this.neighbors.size === 0 ? halted : this.#max;
    for (const distance of this.neighbors.values()) next = Math.min(next, (distance ?? halted - 1) + 1);
    return next;
  }

  set(distance: number): void {
    if (distance === this.distance) return;
    this.distance = distance;
    const { isBusy, slowdown, ranAt } = this.#timers;
    if (isBusy) this.#timer.setBy(ranAt + busyPauseMs * slowdown);
    else this.#tellAll();
  }

  /** Ends the count. @returns the neighbors */
  end(): Map<Neighbor, number | undefined> {
    const neighbors = new Map(this.neighbors);
    this.neighbors.clear();
    this.#timer.clear();
    return neighbors;
  }

  #tellAll(): void {
    this.#timer.clear();
    for (const neighbor of this.neighbors.keys()) this.#tell(neighbor);
  }
}
