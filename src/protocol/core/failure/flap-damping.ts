/**
 * Flap damping: decides when a peer that was declared dead counts as alive again.
 *
 * A refutation alone is not enough, because a peer on a bad path would refute late, be accused again, and keep
 * flapping. So the neighbor that it contacts probes it repeatedly. A prompt answer adds one point, a late or missing
 * one costs three. The peer needs nine points, and more after each further death. If it answers nine of ten probes, it
 * gets there soon.
 *
 * A path that alternates between good and bad would still pass. So after its second death, an unresponsive peer must
 * also answer well for some time, which doubles with each death. The first death does not count, because a machine that
 * resumes after a stop looks the same.
 *
 * A peer with heavy packet loss can still flap a few times, because it learns of accusations late. By the time it
 * refutes, some peers have declared it dead, and the rest revive it briefly. Probation holds once all have declared it
 * dead.
 */

import { lruSet } from "../collections/lru.ts";
import type { ComponentContext } from "../component.ts";
import type { DirectoryConfig } from "../config.ts";
import type { Keepalive } from "../links/keepalive.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { Members } from "../model/members.ts";
import type { PeerRecord } from "../model/record.ts";
import { maxPauseMsOf } from "../model/reserved-tags.ts";
import { backoffMs } from "../timing/backoff.ts";
import { saysUnresponsive } from "./suspicion.ts";

/** A neighbor that was declared dead counts as alive again. */
export interface FlapDampingEvent {
  readonly type: "readmitted";
  readonly neighbor: Neighbor;
  /** The neighbor's newest record. */
  readonly record: PeerRecord;
}

interface Probation {
  record: PeerRecord;
  readonly death: Death;
  /** Points for prompt answers, less those lost by late or missing ones. */
  score: number;
  /** When the score was last zero. */
  wellSince: number;
}

/** The last death of a peer, and what was learned since. */
interface Death {
  /** Number of deaths in a row that were at most {@link againMs} apart, this one included. */
  readonly count: number;
  readonly at: number;
  /** Whether the peer was unresponsive at this death or an earlier one. */
  wasUnresponsive: boolean;
}

/** A death this long after the previous one counts as the first. */
const againMs = 600_000;
/** Score at which a peer is readmitted after its first death. */
export const scoreNeeded = 9;
/** Points lost by a late or missing answer. */
const delayCost = 3;
/** Additional points needed after each further death. */
const scoreMore = 3;
const scoreMax = 18;
/** Limit for the doublings of `flapDampingMs`. */
const doublingsMax = 5;
/** Limit for the peers whose deaths are remembered. The oldest death is forgotten first. */
const deathsMax = 4_096;

/**
 * Keeps returning neighbors on probation, and counts each peer's recent deaths.
 *
 * Probation starts with {@link onReturned}, and ends with a `readmitted` event or the loss of the link. Until then, the
 * member list keeps the peer as dead.
 *
 * Specification: docs/internals/protocol/directory.md, "Dead and departed peers".
 */
export class FlapDamping {
  readonly #config: DirectoryConfig;
  readonly #keepalive: Pick<Keepalive, "probeNow">;
  readonly #io: ComponentContext<FlapDampingEvent>;
  readonly #probations = new WeakMap<Neighbor, Probation>();
  readonly #deaths = new Map<PeerId, Death>();

  constructor(config: DirectoryConfig, keepalive: Pick<Keepalive, "probeNow">, io: ComponentContext<FlapDampingEvent>) {
    this.#config = config;
    this.#keepalive = keepalive;
    this.#io = io;
  }

  onDied(now: number, id: PeerId, wasUnresponsive: boolean): void {
    const before = this.#deaths.get(id);
    const isAgain = before !== undefined && now - before.at <= againMs;
    const count = isAgain ? before.count + 1 : 1;
    const isFlapping = wasUnresponsive || (isAgain && before.wasUnresponsive);
    lruSet(this.#deaths, id, { count, at: now, wasUnresponsive: isFlapping }, deathsMax);
  }

  /** Forgets a peer's deaths, because those of its earlier processes say nothing about the new one. */
  onRestarted(id: PeerId): void {
    this.#deaths.delete(id);
  }

  /**
   * Starts probation for a neighbor that was declared dead and says that it is alive. If this peer only heard of the
   * death from others, it does not know how often the neighbor has died. It then assumes two deaths if the neighbor was
   * unresponsive, and one otherwise.
   */
  onReturned(now: number, neighbor: Neighbor, record: PeerRecord, wasUnresponsive: boolean): void {
    const known = this.#probations.get(neighbor);
    if (known !== undefined) {
      known.record = record;
      return;
    }
    const death = this.#deaths.get(record.id) ?? { count: wasUnresponsive ? 2 : 1, at: now, wasUnresponsive };
    // An accusation of unresponsiveness may have arrived after the death was recorded.
    death.wasUnresponsive ||= wasUnresponsive;
    this.#probations.set(neighbor, { record, death, score: 0, wellSince: now });
    this.#keepalive.probeNow(now, neighbor);
  }

  onAck(now: number, neighbor: Neighbor, isInTime: boolean): void {
    const probation = this.#probations.get(neighbor);
    if (probation === undefined) return;
    const { death, record } = probation;
    const needed = Math.min(scoreMax, scoreNeeded + scoreMore * (death.count - 1));
    if (isInTime) probation.score = Math.min(needed, probation.score + 1);
    else this.onProbeMissed(now, neighbor);
    if (probation.score < needed) this.#keepalive.probeNow(now, neighbor);
    // The score is high enough. Keepalive's usual probes suffice for the rest of the probation.
    else if (now - probation.wellSince >= this.#probationMs(death)) {
      this.#probations.delete(neighbor);
      this.#io.emit(now, { type: "readmitted", neighbor, record });
    }
  }

  /** A neighbor answered a probe late, or not at all. */
  onProbeMissed(now: number, neighbor: Neighbor): void {
    const probation = this.#probations.get(neighbor);
    if (probation === undefined) return;
    probation.score = Math.max(0, probation.score - delayCost);
    if (probation.score === 0) probation.wellSince = now;
  }

  #probationMs({ wasUnresponsive, count }: Death): number {
    const { flapDampingMs } = this.#config;
    return wasUnresponsive && count > 1 ? backoffMs(count - 2, flapDampingMs, flapDampingMs * 2 ** doublingsMax) : 0;
  }
}

/**
 * Whether a dead peer was accused of sending without answering. For a peer that may pause, the same evidence means only
 * that its machine was unreachable, so it does not count.
 */
export function diedUnresponsive(members: Pick<Members, "accusationsOf">, record: PeerRecord): boolean {
  return maxPauseMsOf(record) === 0 && members.accusationsOf(record.id).some(saysUnresponsive);
}
