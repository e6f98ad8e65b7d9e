/** Peer ids, contacts (an id and its address), and neighbors (contacts with a link to this peer). */

import type { LinkId } from "../effects.ts";
import type { Address } from "./address.ts";

declare const peerIdBrand: unique symbol;

/**
 * A peer's identity: the first 16 bytes of the SHA-256 of its Ed25519 public key, as 32 lower-case hex digits. The
 * simulator uses any 32 hex digits. Only `parsePeerId` makes a `PeerId`.
 */
export type PeerId = string & { readonly [peerIdBrand]: true };

/** Bytes of a {@link PeerId} on the wire. */
export const peerIdBytes = 16;

/** Reads 32 lower-case hex digits. Undefined for any other text. */
export function parsePeerId(text: string): PeerId | undefined {
  return /^[0-9a-f]{32}$/.test(text) ? (text as PeerId) : undefined;
}

/** A peer, and its current address. */
export interface Contact {
  readonly id: PeerId;
  readonly address: Address;
}

/** The contact of the peer at the other end of a link. */
export interface LinkedContact extends Contact {
  /** The names in the peer's certificate, if any. They are not forwarded to other peers. */
  readonly names?: readonly string[];
}

/** Upper limit for the neighbors of a peer. */
export const slotsMax = 8;

/** A peer with a link to this one. Only `Keepalive` changes it: it updates `rttMs` and `isCongested`. */
export interface Neighbor {
  readonly contact: LinkedContact;
  readonly link: LinkId;
  /** The lowest number from 0 to 7 that was free when the link came up. It is unique among the current neighbors. */
  readonly slot: number;
  /** When the neighbor's process started, in milliseconds since 1970. */
  readonly epoch: number;
  /** The capability bits of its hello. Default: none. */
  readonly capabilities?: number;
  /** When the peer became a neighbor. */
  readonly since: number;
  /** The IP at the other end of the link, or the name that was dialed. The peer itself may claim another address. */
  readonly ip: string;
  /** The fastest recent round trip, in milliseconds. */
  readonly rttMs: number;
  /** Whether the neighbor reads more slowly than this peer sends. Default: false. */
  readonly isCongested?: boolean;
}

/** Sorts by slot. Messages are sent in this order. */
export function bySlot(a: { readonly neighbor: Neighbor }, b: { readonly neighbor: Neighbor }): number {
  return a.neighbor.slot - b.neighbor.slot;
}
