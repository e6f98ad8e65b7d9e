/**
 * Follows each message through a local network with classic peers. A classic text has no hop count, and the native
 * count starts again at a bridge. So the hops are counted here, from the sender of each copy.
 */
import { lruSet } from "../../protocol/core/collections/lru.ts";

/** How a message first reached a peer. */
export interface FirstArrival {
  /** Null at the origin. */
  readonly from: string | null;
  /** Hops from the origin. */
  readonly round: number;
}

/** A flood takes seconds, and only recent ones are shown. */
const messagesMax = 1_000;
const atOrigin: FirstArrival = { from: null, round: 0 };

/** The first arrivals of recent messages, by message id and peer name. */
export class Floods {
  readonly #arrivals = new Map<string, Map<string, FirstArrival>>();

  has(id: string, peer: string): boolean {
    return this.#arrivals.get(id)?.has(peer) === true;
  }

  /** The one of these peers that a message has reached first. */
  firstOf(id: string, peers: readonly string[]): string | undefined {
    return [...(this.#arrivals.get(id)?.keys() ?? [])].find((peer) => peers.includes(peer));
  }

  /** The hop count of a copy that `sender` sends. An unknown sender counts as the origin. */
  roundFrom(id: string, sender: string): number {
    return (this.#arrivals.get(id)?.get(sender)?.round ?? 0) + 1;
  }

  /**
   * Records an arrival, unless the peer has the message already. Returns its first arrival.
   *
   * @param from - undefined at the origin
   */
  arrived(id: string, peer: string, from: string | undefined): FirstArrival {
    if (!this.#arrivals.has(id)) lruSet(this.#arrivals, id, new Map(), messagesMax);
    const arrivals = this.#arrivals.get(id)!;
    if (!arrivals.has(peer))
      arrivals.set(peer, from === undefined ? atOrigin : { from, round: this.roundFrom(id, from) });
    return arrivals.get(peer)!;
  }
}
