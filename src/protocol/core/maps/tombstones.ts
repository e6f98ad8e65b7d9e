/**
 * Tombstones that no list of live keys (`roster.ts`) replaces: those of `latest` maps, and presence keys that their
 * owner has not compacted yet.
 *
 * The invariant: the newest 10,000 tombstones stay, whatever any clock says. Further ones stay for a week, up to a
 * million. Peers with the same tombstones drop the same ones, and do not accept them again.
 */
import { costs, type Job } from "../timing/work-scheduler.ts";
import type { StoredEntry } from "./entry.ts";

/** How long a tombstone is kept if it is not among the newest. */
export const tombstoneAgeMs = 604_800_000;
const keptMin = 10_000;
const keptMax = 1_000_000;
/** Ages count in whole hours, so that all peers drop tombstones at about the same time. */
const hourMs = 3_600_000;

/**
 * The tombstones of one kind of map.
 *
 * Specification: docs/internals/protocol/maps.md, "Deletion".
 */
export class Tombstones {
  readonly #all = new Set<StoredEntry>();
  /** The timestamps of the tombstones at positions {@link keptMin} and {@link keptMax}, counted from the newest. */
  #newestFrom = 0;
  #capacityFrom = 0;
  #collectedUpTo = 0;

  add(stored: StoredEntry): void {
    this.#all.add(stored);
  }

  delete(stored: StoredEntry): void {
    this.#all.delete(stored);
  }

  /** Whether a tombstone of this time is no longer kept. `clockMs`: the time of the machine's clock. */
  isOver(clockMs: number, time: number): boolean {
    return time < this.#capacityFrom || time < Math.min(this.#newestFrom, weekAgo(clockMs));
  }

  /** Removes the expired tombstones. */
  *collect(clockMs: number, remove: (stored: StoredEntry) => void): Job {
    // Lift a cutoff when the count falls below its limit. Otherwise neighbors would offer older tombstones forever.
    if (this.#all.size < keptMax) this.#capacityFrom = 0;
    if (this.#all.size < keptMin) this.#newestFrom = 0;
    if (this.#all.size <= (this.#collectedUpTo === weekAgo(clockMs) ? keptMax : keptMin)) return;
    this.#collectedUpTo = weekAgo(clockMs);
    const times = new Float64Array(this.#all.size);
    let count = 0;
    for (const { entry } of this.#all) {
      if (count === times.length) break;
      times[count++] = entry.time;
      yield costs.look;
    }
    times.sort();
    this.#newestFrom = times.at(-keptMin)!;
    // Tombstones from a fast clock could push the cutoff into the future, rejecting new deletions. So cap it at now.
    this.#capacityFrom = Math.min(times.at(-keptMax) ?? 0, clockMs);
    for (const stored of this.#all) {
      if (this.isOver(clockMs, stored.entry.time)) remove(stored);
      yield costs.entry;
    }
  }
}

function weekAgo(clockMs: number): number {
  return Math.floor(clockMs / hourMs) * hourMs - tombstoneAgeMs;
}
