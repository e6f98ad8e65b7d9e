/**
 * Fetches the member list when a peer starts. With an incomplete list, the peer would consider itself the owner of too
 * many keys.
 *
 * The peer sends each new neighbor an empty digest, and so gets the whole member list. A probe follows that request. A
 * link keeps its order, so the ack comes after the last record. Unlike the other initial syncs, this one waits only for
 * direct neighbors.
 */

import { InitialSync, type Progress, type SyncRules } from "../anti-entropy/initial-sync.ts";
import type { ComponentContext } from "../component.ts";
import type { Neighbor } from "../model/identity.ts";
import { never } from "../timing/timers.ts";

const rules: SyncRules = { timer: "check-join", distanceMin: 0, distanceMax: 1, searchMinMs: 0, searchMaxMs: never };
/** A neighbor whose process is younger than this may still be joining itself, and know only part of the member list. */
export const youngMs = 5_000;

/** The member list is known, or there is no other peer. */
export type JoinEvent = { readonly type: "join-ended"; readonly isAlone: boolean };

/**
 * The initial sync of the member list. Call `neighborUp` before the neighbor is first probed, because the first ack is
 * taken as the end of its reply.
 *
 * {@link InitialSync} describes the states.
 *
 * Specification: docs/internals/protocol/directory.md, "Records".
 */
export class DirectoryBootstrap extends InitialSync {
  readonly #io: ComponentContext<JoinEvent>;
  #firstAnswerAt = never;

  /** @param searchingSince - when the oldest open dial for a neighbor began; `Infinity` if there is none */
  constructor(searchingSince: () => number, io: ComponentContext<JoinEvent>) {
    // Peers that start together often meet each other first, so the first reply may hold only part of the member list.
    // Also wait for the dials that began before that reply.
    super(rules, io.timers, () => searchingSince() <= this.#firstAnswerAt);
    this.#io = io;
  }

  onAck(now: number, neighbor: Neighbor): void {
    this.#firstAnswerAt = Math.min(this.#firstAnswerAt, now);
    this.heard(now, neighbor, 0);
  }

  protected sendStatus({ link }: Neighbor): void {
    this.#io.send(link, { type: "summary", set: "directory", lower: 0, upper: 0, count: 0 });
  }

  protected advance(distance: number): Progress {
    const [first] = this.sources;
    this.isVouchedFor = first?.[1].distance !== undefined && first[0].since - first[0].epoch >= youngMs;
    return { distance, isWaiting: false };
  }

  protected ended(now: number, isAlone: boolean): void {
    this.#io.emit(now, { type: "join-ended", isAlone });
  }
}
