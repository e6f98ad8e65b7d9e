/**
 * Chooses one live peer as the owner of a key. All peers with the same member list choose the same one.
 *
 * Each peer has a rank for each key, and the peer with the highest rank owns the key (rendezvous hashing; Thaler,
 * Ravishankar, 1998). So when a peer dies, only its own keys move, and they spread over all other peers.
 */

import { hashOf } from "../../core/anti-entropy/digest-index.js";
import type { PeerId } from "../../core/model/identity.js";
import type { PeerState } from "../../core/model/record.js";

/** Takes the place of a peer's id where only the key is hashed. */
const nobody = "0".repeat(32) as PeerId;

/** The owner of a key among these peers. Undefined if there are none, or only observers. */
export function ownerOf<State extends PeerState>(key: string, peers: readonly State[]): State | undefined {
  // This iterates over code points but reads code units, so each surrogate pair drops one unit from the end of the key.
  // Don't fix it: peers of all releases must compute the same owner.
  const units = Array.from(key, (_, index) => key.charCodeAt(index));
  const { lower, upper } = hashOf(nobody, key.length, units);
  let owner: State | undefined;
  let highest = -1;
  for (const peer of peers) {
    if (peer.id === undefined || peer.isObserver) continue;
    const rank = hashOf(peer.id, lower, [upper]);
    const height = rank.upper * 0x20_0000 + (rank.lower >>> 11);
    if (height < highest || (height === highest && peer.id > owner!.id!)) continue;
    owner = peer;
    highest = height;
  }
  return owner;
}
