/**
 * When many peers leave together, a peer that stays can lose all its neighbors, and with them the news of who else has
 * left. Its dials to those peers are refused, as after a crash. So it declares no process gone until it has had time to
 * link to the others that stay, which were told.
 *
 * Specification: docs/internals/protocol/directory.md#leaving-together
 */

import { longAgo } from "../timing/timers.ts";

/** This many departures of neighbors in quick succession may have cut a peer off: most of the usual five. */
const departuresMin = 3;
/** The time to find new neighbors among mostly departed contacts, and to compare member lists with them. */
const relinkMs = 3_000;

/** Tracks whether this peer's neighbors have just left together. */
export class Desertion {
  /** When the last neighbors left, oldest first. */
  #leftAt: readonly number[] = [];
  #until = longAgo;

  /** A neighbor has said that it leaves. */
  onNeighborLeft(now: number): void {
    this.#leftAt = [...this.#leftAt.filter((at) => now - at < relinkMs), now].slice(-departuresMin);
    if (this.#leftAt.length === departuresMin) this.#until = now + relinkMs;
  }

  /** The earliest verdict on a process that was found gone at this time. Further departures can't delay it for ever. */
  waitsUntil(goneAt: number): number {
    return Math.min(this.#until, goneAt + relinkMs);
  }
}
