/**
 * Detects losses that no watermark records. This peer loses contact with a neighbor, which may keep publishing, and
 * later finds only peers that started afterward. None of them is a *witness* that could say what was missed.
 *
 * Typical causes are that all lost peers were replaced at once, or that a frozen peer was killed and replaced before it
 * reconnected. The loss is reported even if they published nothing, because a freeze looks like a partition.
 */

import type { LinkConfig } from "../config.ts";
import type { EpochId } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { WatermarkList } from "../model/message.ts";

/** A process that went out of reach, and when it last answered. */
export interface LostTouch extends EpochId {
  readonly at: number;
}

/** How far back a neighbor's watermarks reached when it connected. */
interface Knowledge {
  readonly since: number;
  /** False for a neighbor that is still joining. Its short history implies a loss only if we have no other witness. */
  readonly isCaughtUp: boolean;
}

interface Watched {
  /** When we sent our last handshake frame. The neighbor's first watermarks were sent after that. */
  readonly greetedAt: number;
  /** The send time of the last probe that the neighbor answered. */
  confirmedAt: number;
  /** Undefined until the neighbor's first `watermarks` frame. */
  knowledge: Knowledge | undefined;
}

/** Assumed for a neighbor whose watermarks reach as far back as ours. */
const wholePast: Knowledge = { since: Number.NEGATIVE_INFINITY, isCaughtUp: true };

/**
 * Tracks the last neighbor that went silent, and whether any other neighbor can account for the time since.
 *
 * The suspected loss is cleared by news of that process or by a witness. Otherwise it is reported once.
 *
 * Specification: docs/internals/protocol/anti-entropy.md#losses-of-unknown-size
 */
export class Absence {
  readonly #config: LinkConfig;
  readonly #watched = new Map<Neighbor, Watched>();
  #lost: LostTouch | undefined;
  /** When this peer last lost a neighbor that had gone silent. */
  #noticedAt = 0;
  /** Whether this peer lost touch with its last witness, and no neighbor has answered since. */
  #isCutOff = false;

  constructor(config: LinkConfig) {
    this.#config = config;
  }

  neighborUp(neighbor: Neighbor): void {
    const { since, rttMs } = neighbor;
    this.#watched.set(neighbor, { greetedAt: since - rttMs, confirmedAt: since, knowledge: undefined });
    this.heardOf(neighbor.contact.id, neighbor.epoch);
  }

  /** Handles the loss of a neighbor. `isSilent` is true if its link had stopped working before it ended. */
  neighborDown(now: number, neighbor: Neighbor, isSilent: boolean): void {
    const at = this.#watched.get(neighbor)!.confirmedAt;
    this.#watched.delete(neighbor);
    if (!isSilent) return;
    this.#lost = { origin: neighbor.contact.id, epoch: neighbor.epoch, at };
    this.#noticedAt = now;
    // Newly started neighbors may have connected before we noticed the loss. They are not witnesses.
    this.#isCutOff = [...this.#watched.values()].every(({ knowledge }) => !knowledge || knowledge.since > at);
  }

  /** News of a process has arrived, so its messages and watermarks can arrive too. */
  heardOf(id: PeerId, epoch: number): void {
    if (this.#lost?.origin === id && this.#lost.epoch === epoch) this.#lost = undefined;
  }

  /**
   * A neighbor has sent watermarks. Only its first list counts: later ones repeat what this peer has told it.
   *
   * @param ownSince - how far back this peer's own watermarks reach
   */
  onWatermarks(neighbor: Neighbor, { knownForMs, isCaughtUp }: WatermarkList, ownSince: number): void {
    const watched = this.#watched.get(neighbor);
    if (watched === undefined || watched.knowledge !== undefined) return;
    const since = watched.greetedAt - knownForMs;
    // Ages exclude transit time, so peers compute slightly different times for the same start. Allow for that.
    const isShared = since <= ownSince + this.#config.probeIntervalMs;
    watched.knowledge = isShared ? wholePast : { since, isCaughtUp };
  }

  /**
   * The neighbors that must be probed again, because their last ack is older than the start of another neighbor's
   * watermarks. If such a neighbor went silent now, no peer could account for the time in between, and a false gap
   * could be reported.
   */
  unwitnessed(): Neighbor[] {
    let since = Number.NEGATIVE_INFINITY;
    for (const { knowledge = wholePast } of this.#watched.values()) since = Math.max(since, knowledge.since);
    return [...this.#watched.keys()].filter((neighbor) => this.#watched.get(neighbor)!.confirmedAt < since);
  }

  /**
   * A neighbor has answered the probe that was sent at `askedAt`.
   *
   * @returns a lost process whose last messages no neighbor can account for. Each loss is returned only once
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
