/** The events, dependencies and helpers that the classes of the overlay share. */

import type { ComponentContext } from "../component.ts";
import type { DownReason } from "../effects.ts";
import type { Handshake, Handshakes } from "../links/handshake.ts";
import { type Address, splitAddress } from "../model/address.ts";
import type { Contact, Neighbor, PeerId } from "../model/identity.ts";
import type { Message } from "../model/message.ts";
import type { PeerEventOf } from "../peer-events.ts";
import type { Reconnect, ReconnectSources } from "./reconnect.ts";
import type { UntriedAddresses } from "./untried-addresses.ts";
import type { Views } from "./views.ts";

/**
 * How a neighbor was lost. `parted`: one side said goodbye. `closed`: the other side closed the link without a goodbye.
 * `lost`: the link broke, or the neighbor did not answer.
 */
export type Loss = "parted" | "closed" | "lost";

/** Why a neighbor is dropped. One that is `silent` or `unresponsive` is dialed again later. */
export type DropReason = "silent" | "unresponsive" | "slow" | "misbehaved";

/** `left`: this peer leaves. `gone`: all other reasons. */
export type UnlinkReason = DropReason | "left" | "gone";

/** Events of the overlay. */
export type OverlayEvent =
  | PeerEventOf<"duplicate-identity">
  | { readonly type: "neighbor-up"; readonly neighbor: Neighbor }
  /** Nothing may be sent on the neighbor's link any more. */
  | { readonly type: "neighbor-down"; readonly neighbor: Neighbor; readonly how: Loss; readonly reason: UnlinkReason }
  /** A dial to a peer that should be alive has failed. */
  | { readonly type: "dial-failed"; readonly contact: Contact; readonly reason: DownReason }
  /** No peer was found at an address that was configured without an id. */
  | { readonly type: "address-failed"; readonly address: Address; readonly reason: DownReason }
  /**
   * This peer has no contacts left to ask, and needs new ones from the seeds or the member list. Repeated, with pauses.
   */
  | { readonly type: "contacts-needed" }
  /** There is no other peer, and all seeds have answered or failed. */
  | { readonly type: "alone" }
  /** This peer is part of the network, or (`alone`) its first member. Emitted once. */
  | { readonly type: "joined"; readonly alone: boolean }
  /** A seed answered at an address where a peer was expected. The search waits for `Overlay.search`. */
  | { readonly type: "seed-found"; readonly address: Address }
  /** The peer at this address belongs to another network, or has another `directory`. */
  | Omit<PeerEventOf<"mismatched">, "ours">
  /** A peer that is not a neighbor sent an unexpected message. Its link is closed. */
  | PeerEventOf<"turned-away">;

/** What the overlay reads from other components. */
export interface OverlaySources extends ReconnectSources {
  /** Whether a seed was asked that has neither answered nor failed. */
  isWaitingForSeeds(): boolean;
  /** Whether the member list shows another peer as alive or suspect. Default: false. */
  listsOthers?(): boolean;
  /** Whether this peer has received the member list, or has found that there is no other peer. */
  isDirectoryKnown?(): boolean;
  /** The reply to a request from a peer that is not a neighbor; undefined if it gets none. */
  answerTo(now: number, message: Message): Message | undefined;
  isUndialable?(id: PeerId): boolean;
  /** Whether the member list has so many peers that dials to them are rate-limited. Default: false. */
  isLarge?(): boolean;
  /** Whether a neighbor has missed a probe, and has sent nothing since. Default: false. */
  isSilent?(neighbor: Neighbor): boolean;
  /** The members with a usable connection, except observers. Those that were heard last come first. Default: none. */
  connected?(): readonly Contact[];
  /** How many trees would need a repair without this neighbor. */
  usesOf(now: number, neighbor: Neighbor): number;
}

/** The objects that all classes of one overlay work with. */
export interface OverlayContext {
  readonly views: Views;
  readonly handshakes: Handshakes;
  readonly reconnect: Reconnect;
  readonly untried: UntriedAddresses;
  readonly sources: OverlaySources;
  readonly io: ComponentContext<OverlayEvent>;
}

/** Dials a peer, unless it is a neighbor or may soon be one. */
export function dialUnlessLinked(
  now: number,
  { views, handshakes }: OverlayContext,
  purpose: "shuffle" | "call" | "near",
  contact: Contact,
): void {
  if (views.neighbor(contact.id) !== undefined || handshakes.searches(contact.id).length > 0) return;
  handshakes.dial(now, purpose, contact);
}

/** The IP at the other end of a handshake, or the name that was dialed. */
export function ipOf({ address }: Handshake): string {
  return splitAddress(address).ip;
}
