/**
 * Chooses live peers as the owners of a key. All peers with the same member list choose the same ones.
 *
 * Each peer has a rank for each key, and the peer with the highest rank owns the key (rendezvous hashing; Thaler,
 * Ravishankar, 1998). So when a peer dies, only its own keys move, and they spread over all other peers. A peer's rank
 * comes from its stable name, or else from its id.
 */

import { type Digest, hashOf, idOfText } from "../../../protocol/core/anti-entropy/digest-index.ts";
import { Heap } from "../../../protocol/core/collections/heap.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { PeerState } from "../../../protocol/core/model/record.ts";

/** Takes the place of a peer's id where only the key is hashed. */
const nobody = "0".repeat(32) as PeerId;

/** The hashes of stable names. Callers keep their states between lookups, so each name is hashed once. */
const nameHashes = new WeakMap<PeerState, PeerId>();

/** The owner of a key among these peers. Undefined if there are none, or only observers. */
export function ownerOf<State extends PeerState>(key: string, peers: readonly State[]): State | undefined {
  const hash = hashOfKey(key);
  let owner: State | undefined;
  let highest = -1;
  for (const peer of peers) {
    if (!mayOwn(peer)) continue;
    const rank = rankOf(peer, hash);
    if (rank < highest || (rank === highest && !winsTie(peer, owner!))) continue;
    owner = peer;
    highest = rank;
  }
  return owner;
}

/** The owner of a key among these peers, and then the peers that would succeed it. It sorts only as far as it is read. */
export function* successionOf<State extends PeerState>(key: string, peers: readonly State[]): Generator<State> {
  const hash = hashOfKey(key);
  const heap = new Heap<{ readonly peer: State; readonly rank: number; place: number }>(
    (one, other) => one.rank > other.rank || (one.rank === other.rank && winsTie(one.peer, other.peer)),
  );
  for (const peer of peers) if (mayOwn(peer)) heap.add({ peer, rank: rankOf(peer, hash), place: 0 });
  while (heap.items.length > 0) yield heap.remove(heap.items[0]!).peer;
}

function mayOwn({ id, isObserver }: PeerState): boolean {
  return id !== undefined && !isObserver;
}

function hashOfKey(key: string): Digest {
  // This iterates over code points but reads code units, so each surrogate pair drops one unit from the end of the key.
  // Don't fix it: peers of all releases must compute the same owner.
  const units = Array.from(key, (_, index) => key.charCodeAt(index));
  return hashOf(nobody, key.length, units);
}

function rankOf(peer: PeerState, key: Digest): number {
  if (peer.stableName !== undefined && !nameHashes.has(peer)) nameHashes.set(peer, idOfText(peer.stableName));
  const { lower, upper } = hashOf(peer.stableName === undefined ? peer.id! : nameHashes.get(peer)!, key.lower, [
    key.upper,
  ]);
  return upper * 0x20_0000 + (lower >>> 11);
}

/** Of two processes with one stable name, the newer one wins, because the older one has been killed or is about to go. */
function winsTie(peer: PeerState, other: PeerState): boolean {
  const isRestart = peer.stableName !== undefined && peer.stableName === other.stableName && peer.epoch !== other.epoch;
  return isRestart ? peer.epoch > other.epoch : peer.id! < other.id!;
}
