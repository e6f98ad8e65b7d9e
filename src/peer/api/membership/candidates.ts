/** The peers that may own keys, and the lookups of `Peer.owner`, `Peer.owners` and `Peer.follow` among them. */
import type { PeerState } from "../../../protocol/core/model/record.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import { successionOf } from "./ownership.ts";
import { isWanted, type NativePeerState, type PeersWhere } from "./peer-filter.ts";

/** Finds the first `count` owners of a key. */
export type OwnerLookup = (key: string, count: number) => NativePeerState[];

/**
 * Caches the native peers that are alive or suspect, without observers, until the member list changes.
 *
 * `seenAt`, `rttMs` and a few other fields change without notice, so they are outdated in the cache. The application
 * therefore only sees states that were read for its own call.
 */
export class Candidates {
  readonly #schedule: Schedule;
  #cached: readonly NativePeerState[] | undefined;
  #lastDeathAt: number | undefined;

  constructor(schedule: Schedule) {
    this.#schedule = schedule;
  }

  /** All candidates, also those that drain. Empty until this peer has joined. */
  get all(): readonly NativePeerState[] {
    // Call the runner even if the cache seems current. After a long stall, this call runs the overdue timers that
    // invalidate the cache.
    return this.#schedule.runner.call((core) => {
      if (!core.isDirectoryKnown) return [];
      this.#cached ??= this.#read(core.peers());
      return this.#cached;
    });
  }

  /** When a peer that is still listed as dead has last died, as of the last reading of {@link all}. */
  get lastDeathAt(): number | undefined {
    return this.#lastDeathAt;
  }

  #read(peers: readonly PeerState[]): NativePeerState[] {
    const dead = peers.filter(({ status, isObserver }) => status === "dead" && !isObserver);
    this.#lastDeathAt = dead.length === 0 ? undefined : dead.reduce((last, { since }) => Math.max(last, since), 0);
    return peers.filter(isCandidate);
  }

  /** Safe to call during a core input. */
  invalidate(): void {
    this.#cached = undefined;
  }

  /**
   * Prepares lookups among the candidates that match a filter. Processes that share a stable name count as one.
   *
   * @throws HearsayError `bad-option` for an invalid filter
   */
  lookup(where: PeersWhere | undefined, draining: "with-draining" | "without-draining"): OwnerLookup {
    const matches = isWanted(where);
    // A predicate may read any field, so it is asked with current states, and only until enough peers have matched.
    const isPredicate = typeof where === "function";
    const isEligible = (peer: PeerState): boolean =>
      (draining === "with-draining" || !peer.isDraining) && (isPredicate || matches(peer));
    return (key, count) => {
      const owners: NativePeerState[] = [];
      for (const cached of successionOf(key, this.all.filter(isEligible))) {
        // Processes with one name have one rank, so they follow each other.
        if (cached.stableName !== undefined && cached.stableName === owners.at(-1)?.stableName) continue;
        const peer = this.#schedule.runner.call((core) => core.peer(cached.id) as NativePeerState) ?? cached;
        if ((!isPredicate || matches(peer)) && owners.push(peer) === count) break;
      }
      return owners;
    };
  }
}

function isCandidate(peer: PeerState): peer is NativePeerState {
  return peer.id !== undefined && !peer.isObserver && (peer.status === "alive" || peer.status === "suspect");
}
