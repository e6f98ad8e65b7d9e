import type { LinkId } from "../effects.ts";
import type { PeerId } from "../model/identity.ts";
import type { Target } from "./channel-mux.ts";

/**
 * The links to peers that cannot be dialed. Each waits for its peer to connect to us, which `nat/reverse-dials.ts` asks
 * it to do.
 *
 * A link has no connection while it is here. It is removed when it becomes a channel, is dialed after all, fails or is
 * closed.
 *
 * Specification: docs/internals/protocol/connections.md#reverse-dialing
 */
export class PendingReverseDials {
  readonly #targets = new Map<LinkId, Target>();

  add(link: LinkId, target: Target): void {
    this.#targets.set(link, target);
  }

  /** @returns whether the link was waiting */
  delete(link: LinkId): boolean {
    return this.#targets.delete(link);
  }

  /** A snapshot of the links that wait for a peer, oldest first. */
  to(id: PeerId): [LinkId, Target][] {
    return [...this.#targets].filter(([, target]) => target.id === id);
  }

  /** Removes and returns the links that wait for a peer. */
  take(id: PeerId): [LinkId, Target][] {
    const taken = this.to(id);
    for (const [link] of taken) this.#targets.delete(link);
    return taken;
  }
}
