/** Tracks the peers that are new at their address. Such a peer may be behind a NAT, and not have found out yet. */
import { setRecent } from "../collections/recent.js";
import type { PeerId } from "../identity.js";
import { never } from "../timing/timers.js";

const rememberedMax = 4_096;

/** The peers that have not had time to test their address. */
export class UntestedPeers {
  /** When each one has had that time. Oldest first. */
  readonly #until = new Map<PeerId, number>();

  add(id: PeerId, until: number): void {
    setRecent(this.#until, id, until, rememberedMax);
  }

  /** When a peer stops counting as untested. */
  until(id: PeerId): number {
    return this.#until.get(id) ?? -never;
  }

  /** Frees the entries that have expired. */
  expire(now: number): void {
    for (const [id, until] of this.#until) {
      if (until > now) break;
      this.#until.delete(id);
    }
  }
}
