/**
 * Notices an absence that has no witness. This peer lost touch with a neighbor, which may have gone on publishing.
 * It meets peers that began anew after that. They can't tell what it has missed, and so nobody can.
 */

import type { LinkConfig } from "../config.js";
import type { EpochId } from "../model/batch.js";
import { capabilitiesOf } from "../model/capabilities.js";
import type { Neighbor, PeerId } from "../model/identity.js";
import type { WatermarkList } from "../model/message.js";

/** A process that went out of reach, and when it last answered. */
export interface LostTouch extends EpochId {
  readonly at: number;
}

/** What a neighbor knew of the past when it came. */
interface Knowledge {
  readonly since: number;
  /** False for a newcomer. A peer that still has witnesses expects no knowledge from it. */
  readonly isCaughtUp: boolean;
}

interface Watched {
  /** When this peer last spoke in the handshake. The neighbor sent its first list after that. */
  readonly greetedAt: number;
  /** When the last probe was sent that the neighbor has answered. */
  confirmedAt: number;
  /** Undefined before its first list. */
  knowledge: Knowledge | undefined;
}

/** The knowledge of a neighbor that shares this peer's past, or is of release 0.2 and can't tell. */
const wholePast: Knowledge = { since: Number.NEGATIVE_INFINITY, isCaughtUp: true };

/** Whether one peer may have been away. */
export class Absence {
  readonly #config: LinkConfig;
  readonly #watched = new Map<Neighbor, Watched>();
  #lost: LostTouch | undefined;
  /** When this peer last noticed a loss. */
  #noticedAt = 0;
  /** Whether this peer lost touch with its last witness, and no neighbor has answered since. */
  #isCutOff = false;

  constructor(config: LinkConfig) {
    this.#config = config;
  }

  neighborUp(neighbor: Neighbor): void {
    const { since, rttMs } = neighbor;
    const knowledge = capabilitiesOf(neighbor).watermarks ? undefined : wholePast;
    this.#watched.set(neighbor, { greetedAt: since - rttMs, confirmedAt: since, knowledge });
    this.heardOf(neighbor.contact.id, neighbor.epoch);
    if (knowledge !== undefined) this.#isCutOff = false;
  }

  /** `isSilent`: the link had stopped working before it ended. */
  neighborDown(now: number, neighbor: Neighbor, isSilent: boolean): void {
    const at = this.#watched.get(neighbor)!.confirmedAt;
    this.#watched.delete(neighbor);
    if (!isSilent) return;
    this.#lost = { origin: neighbor.contact.id, epoch: neighbor.epoch, at };
    this.#noticedAt = now;
    // Successors may have come before this peer noticed the loss.
    this.#isCutOff = [...this.#watched.values()].every(({ knowledge }) => !knowledge || knowledge.since > at);
  }

  /** News of a process has arrived, so its messages and watermarks can arrive too. */
  heardOf(id: PeerId, epoch: number): void {
    if (this.#lost?.origin === id && this.#lost.epoch === epoch) this.#lost = undefined;
  }

  /**
   * A neighbor has sent watermarks. Only its first list counts: later ones repeat what this peer has told it.
   *
   * @param ownSince - since when this peer knows what was published
   */
  onWatermarks(neighbor: Neighbor, { knownForMs, isCaughtUp }: WatermarkList, ownSince: number): void {
    const watched = this.#watched.get(neighbor);
    if (watched === undefined || watched.knowledge !== undefined) return;
    const since = watched.greetedAt - knownForMs;
    // An age lacks the time that it was under way, so peers put the same beginning at slightly different moments.
    const isShared = since <= ownSince + this.#config.probeIntervalMs;
    watched.knowledge = isShared ? wholePast : { since, isCaughtUp };
  }

  /**
   * The neighbors whose last answer is older than another neighbor's knowledge. They must be probed: if one fell silent
   * now, the other would not count as its witness, although this peer was in touch with both.
   */
  unwitnessed(): Neighbor[] {
    let since = Number.NEGATIVE_INFINITY;
    for (const { knowledge = wholePast } of this.#watched.values()) since = Math.max(since, knowledge.since);
    return [...this.#watched.keys()].filter((neighbor) => this.#watched.get(neighbor)!.confirmedAt < since);
  }

  /**
   * A neighbor has answered the probe that was sent at `askedAt`.
   *
   * @returns the process whose last messages nobody knows; once
   */
  confirmed(neighbor: Neighbor, askedAt: number): LostTouch | undefined {
    const watched = this.#watched.get(neighbor);
    if (watched === undefined) return undefined;
    watched.confirmedAt = askedAt;
    const { knowledge } = watched;
    // A neighbor that has not answered since the loss may be out of reach as well.
    if (knowledge === undefined || askedAt < this.#noticedAt) return undefined;
    const lost = this.#lost;
    const isUnwitnessed = lost !== undefined && knowledge.since > lost.at && (this.#isCutOff || knowledge.isCaughtUp);
    if (isUnwitnessed || this.#isCutOff) this.#lost = undefined;
    this.#isCutOff = false;
    return isUnwitnessed ? lost : undefined;
  }
}
