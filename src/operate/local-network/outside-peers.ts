/**
 * The peers that have joined a local network from another process, such as `npm run peer` in a second terminal. Each is
 * named by its address. All that is known about them comes from the seeds and peers of this process.
 */

import { now } from "../../peer/net/platform/clock.ts";
import { lruSet } from "../../protocol/core/collections/lru.ts";
import type { Dialect } from "../../protocol/core/effects.ts";
import { type Address, splitAddress } from "../../protocol/core/model/address.ts";
import type { LivenessAnswer, NetworkPeer } from "../http/schemas.ts";

/** Limit for remembered peers. The one that was seen least recently is forgotten first. */
const peersMax = 1_000;
/** Limit for remembered copies of messages. A flood takes seconds, so only recent ones matter. */
const copiesMax = 10_000;

interface OutsidePeer extends Pick<NetworkPeer, "dialect" | "status" | "startedAt" | "endedAt" | "liveness"> {
  published: number;
  delivered: number;
}

/** The links from this process to others: the name of a peer here, and the address of its neighbor. */
export type OutsideLinks = readonly (readonly [name: string, address: string])[];

/** The state of the peers in other processes. */
export class OutsidePeers {
  readonly #peers = new Map<string, OutsidePeer>();
  /** The copies that were attributed to a sender, by message, sender and receiver. */
  readonly #copies = new Map<string, true>();

  has(address: string): boolean {
    return this.#peers.has(address);
  }

  /** A peer has shown that it runs. If it had ended, it has restarted, or was only silent. */
  seen(address: string, dialect?: Dialect): void {
    const known = this.#peers.get(address);
    const peer = known?.endedAt === null ? known : newPeer();
    // A native peer also speaks the classic dialect, but not the other way round.
    if (dialect === "native") peer.dialect = dialect;
    lruSet(this.#peers, address, peer, peersMax);
  }

  /** Records the result of a neighbor's liveness test. */
  tested(address: string, liveness: LivenessAnswer): void {
    if (liveness.type === "ok") this.seen(address);
    const peer = this.#peers.get(address);
    if (liveness.type === "dead") this.ended(address, "killed");
    else if (peer?.endedAt === null) peer.liveness = liveness;
  }

  /** A peer has left, or was found dead. */
  ended(address: string, status: "killed" | "left"): void {
    const peer = this.#peers.get(address);
    if (peer?.endedAt !== null) return;
    peer.status = status;
    peer.endedAt = now();
    peer.liveness = status === "killed" ? { type: "dead", by: null, of: null } : { type: "untested" };
  }

  /** Counts a message that a peer has published, or is known to have received. */
  count(address: string, what: "published" | "delivered"): void {
    const peer = this.#peers.get(address);
    if (peer !== undefined) peer[what]++;
  }

  /**
   * The peer that has sent a copy of a message from `ip`. A classic text does not name its sender, but each neighbor
   * sends it once. So the copies are assigned to the receiver's neighbors at that IP in turn, the origin first. The
   * result is the IP itself if no neighbor is left.
   */
  senderOf(ip: string, message: { id: string; origin: Address }, receiver: string, links: OutsideLinks): string {
    const { id, origin } = message;
    const neighbors = links.flatMap(([name, address]) => (name === receiver ? [address] : []));
    // An original peer also sends to a peer that has refused the link.
    const isOriginFirst = neighbors.includes(origin) || (neighbors.length === 0 && this.has(origin));
    const keyOf = (sender: string) => `${sender} ${receiver} ${id}`;
    const sender = [...(isOriginFirst ? [origin] : []), ...neighbors].find(
      (address) => splitAddress(address as Address).ip === ip && !this.#copies.has(keyOf(address)),
    );
    if (sender === undefined) return ip;
    lruSet(this.#copies, keyOf(sender), true, copiesMax);
    return sender;
  }

  /** All peers, in order of their first appearance. Links among them can't be seen from here. */
  states(links: OutsideLinks): NetworkPeer[] {
    const states = [...this.#peers].map(([address, peer]): NetworkPeer => {
      const neighbors = links.flatMap(([name, other]) => (other === address ? [name] : []));
      // Without a neighbor here, nothing tests the peer any more, so its last answer says nothing.
      const isStale = peer.liveness.type === "ok" && neighbors.length === 0;
      const liveness = isStale ? ({ type: "untested" } as const) : peer.liveness;
      const known = { name: address, address, neighbors, liveness, expected: peer.delivered };
      return { ...peer, ...known, id: null, group: null, isOutside: true };
    });
    return states.sort((a, b) => a.startedAt - b.startedAt);
  }
}

function newPeer(): OutsidePeer {
  return {
    dialect: "classic",
    status: "joined",
    startedAt: now(),
    endedAt: null,
    liveness: { type: "untested" },
    published: 0,
    delivered: 0,
  };
}
