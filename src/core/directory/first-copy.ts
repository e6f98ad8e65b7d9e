/**
 * Decides when a starting peer knows the directory. Before that, it would take itself for the owner of too many keys.
 *
 * The peer shows each new neighbor an empty directory, and so gets the whole one. A probe follows that request. A link
 * keeps its order, so the ack comes after the last record.
 */
import type { Neighbor } from "../identity.js";
import type { PartIo } from "../part.js";

/** A neighbor whose process is younger than this may still be joining itself, and know only a part. */
const youngMs = 5_000;

/** The first copy of the directory, while it arrives. */
export class FirstCopy {
  readonly #io: Pick<PartIo<never>, "send">;
  /** The neighbors that were asked, first one first, and whether each has sent everything. */
  readonly #asked = new Map<Neighbor, boolean>();
  #firstAnswerAt = Number.POSITIVE_INFINITY;

  constructor(io: Pick<PartIo<never>, "send">) {
    this.#io = io;
  }

  /** Call it before the neighbor gets its first probe. */
  neighborUp(neighbor: Neighbor): void {
    this.#asked.set(neighbor, false);
    this.#io.send(neighbor.link, { type: "summary", set: "directory", lower: 0, upper: 0, count: 0 });
  }

  neighborDown(neighbor: Neighbor): void {
    this.#asked.delete(neighbor);
  }

  acked(now: number, neighbor: Neighbor): void {
    if (!this.#asked.has(neighbor)) return;
    this.#asked.set(neighbor, true);
    this.#firstAnswerAt = Math.min(this.#firstAnswerAt, now);
  }

  /**
   * Whether the directory is here. If the first neighbor is young, all others that were being dialed must answer or
   * fail too: peers that start together often meet each other first.
   *
   * @param searchingSince - when the oldest open dial for a neighbor began; `Infinity` if there is none
   */
  isWhole(searchingSince: number): boolean {
    const [first] = this.#asked.keys();
    if (first === undefined || !this.#asked.get(first)) return false;
    if (first.since - first.epoch >= youngMs) return true;
    return searchingSince > this.#firstAnswerAt && [...this.#asked.values()].every(Boolean);
  }
}
