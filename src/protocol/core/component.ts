import type { LinkId } from "./effects.ts";
import type { Address } from "./model/address.ts";
import type { Neighbor, PeerId } from "./model/identity.ts";
import type { Message } from "./model/message.ts";
import type { Signatures } from "./model/signatures.ts";
import type { PeerSelf } from "./peer-events.ts";
import type { Random } from "./random.ts";
import type { Timing } from "./timing/timing.ts";

/** This peer's identity and signing key, as its components see them. */
export type ComponentSelf = PeerSelf & { readonly signatures: Signatures };

/** What a component may do. `wiring/event-router.ts` delivers each emitted event to the components that need it. */
export interface ComponentContext<Event> extends Timing {
  readonly random: Random;
  /**
   * The neighbors that the components know of, by slot. It trails the overlay's list until the overlay's events are
   * routed.
   */
  readonly neighbors: readonly Neighbor[];
  /**
   * Opens a native link. Given the peer's id, it can reach a peer behind NAT, and reuses a pooled connection unless
   * `isFresh`.
   */
  dial(address: Address, id?: PeerId, isFresh?: boolean): LinkId;
  send(link: LinkId, message: Message): void;
  close(link: LinkId): void;
  /** Whether a dial still waits for an answer of the other machine. */
  isConnecting?(link: LinkId): boolean;
  /** Puts an event into the outbox. It is handled after this component has returned, within the same input. */
  emit(now: number, event: Event): void;
}
