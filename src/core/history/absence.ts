/**
 * Notices an absence that has no witness. This peer lost touch with a neighbor, which may have gone on publishing.
 * Later it meets peers that began anew after that. They can't tell what it has missed, and so nobody can.
 */
import type { LinkConfig } from "../config.js";
import { isCapable, type Neighbor, type PeerId } from "../identity.js";
import { historyCapability } from "../message.js";

/** A working link confirms a probe every three intervals. After this many, one of its ends was away. */
const intervalsMax = 5;

/** A process that went out of reach, and when it last answered. */
export interface LostTouch {
  readonly origin: PeerId;
  readonly epoch: number;
  readonly at: number;
}

/** Whether one peer may have been away. */
export class Absence {
  readonly #config: LinkConfig;
  /** For each neighbor: when the last probe was sent that it has answered. */
  readonly #confirmedAt = new Map<Neighbor, number>();
  #lost: LostTouch | undefined;
  /** Whether this peer lost touch with its last neighbor, and no new one has told what it knows. */
  #isCutOff = false;

  constructor(config: LinkConfig) {
    this.#config = config;
  }

  neighborUp(neighbor: Neighbor): void {
    this.#confirmedAt.set(neighbor, neighbor.since);
    this.heardOf(neighbor.contact.id, neighbor.epoch);
    if (!isCapable(neighbor, historyCapability)) this.#isCutOff = false;
  }

  confirmed(neighbor: Neighbor, askedAt: number): void {
    if (this.#confirmedAt.has(neighbor)) this.#confirmedAt.set(neighbor, askedAt);
  }

  /** `isSilent`: this peer gave the neighbor up. A peer that was frozen finds its links closed instead. */
  neighborDown(now: number, neighbor: Neighbor, isSilent: boolean): void {
    const at = this.#confirmedAt.get(neighbor)!;
    this.#confirmedAt.delete(neighbor);
    if (!isSilent && now - at <= intervalsMax * this.#config.probeIntervalMs) return;
    this.#lost = { origin: neighbor.contact.id, epoch: neighbor.epoch, at };
    this.#isCutOff = this.#confirmedAt.size === 0;
  }

  /** News of a process has arrived, so its messages and watermarks can arrive too. */
  heardOf(id: PeerId, epoch: number): void {
    if (this.#lost?.origin === id && this.#lost.epoch === epoch) this.#lost = undefined;
  }

  /**
   * A neighbor has told since when it knows what was published.
   *
   * @param isCaughtUp - false for a newcomer. A peer that still has neighbors expects no knowledge from it
   * @returns the process whose last messages nobody knows; once
   */
  unwitnessed(knownSince: number, isCaughtUp: boolean): LostTouch | undefined {
    const lost = this.#lost;
    const isUnwitnessed = lost !== undefined && knownSince > lost.at && (this.#isCutOff || isCaughtUp);
    if (isUnwitnessed || this.#isCutOff) this.#lost = undefined;
    this.#isCutOff = false;
    return isUnwitnessed ? lost : undefined;
  }
}
