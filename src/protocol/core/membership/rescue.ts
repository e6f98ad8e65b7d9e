import type { Handshake } from "../links/handshake.ts";
import type { Contact } from "../model/identity.ts";
import { smallNetworkMax } from "../model/members.ts";
import { sample } from "../random.ts";
import type { OverlayContext } from "./overlay-context.ts";

/** Limit for the peers that are dialed at once. It covers every member of a small network. */
const dialsMax = smallNetworkMax - 1;
/** Simultaneous neighbor requests. Each may evict a neighbor of the other side, but a single one may be refused. */
const requestsMax = 2;

/**
 * Finds a neighbor that answers, when all present ones are silent.
 *
 * Keepalive keeps such neighbors for long, because the fault is probably local. But a partition may have cut off just
 * these peers, and maps, trees and gossip would stall although other members are reachable. So this peer dials others
 * while it keeps its neighbors. A dial that fails has no consequences, so a local fault costs no neighbor or contact.
 *
 * Specification: docs/internals/protocol/membership.md, "Neighbors".
 */
export class Rescue {
  readonly #context: OverlayContext;

  constructor(context: OverlayContext) {
    this.#context = context;
  }

  /** Dials other peers if all neighbors are silent. Connected peers come first, because they need no handshake. */
  dialIfNeeded(now: number): void {
    const { views, handshakes, sources, io } = this.#context;
    // Under overload the neighbors are probably just late, and more dials would add to the load.
    if (!this.#isNeeded || this.#open.length > 0 || !io.admission.permits("redundant")) return;
    const candidates = new Map<string, Contact>();
    for (const contact of [...(sources.connected?.() ?? []), ...sample(io.random, views.passive, dialsMax)]) {
      if (candidates.size < dialsMax && views.neighbor(contact.id) === undefined) candidates.set(contact.id, contact);
    }
    for (const contact of candidates.values()) handshakes.dial(now, "rescue", contact);
  }

  /** Whether a peer that has answered one of these dials should be asked to become a neighbor. */
  get wantsNeighbor(): boolean {
    return this.#isNeeded && this.#open.filter(({ state }) => state === "asked").length < requestsMax;
  }

  get #isNeeded(): boolean {
    const { views, sources } = this.#context;
    return views.neighbors.length > 0 && views.neighbors.every((neighbor) => sources.isSilent?.(neighbor));
  }

  get #open(): Handshake[] {
    return this.#context.handshakes.all.filter(({ purpose }) => purpose === "rescue");
  }
}
