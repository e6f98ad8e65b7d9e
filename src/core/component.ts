import type { LinkId } from "./effects.js";
import type { Address } from "./model/address.js";
import type { Neighbor, PeerId } from "./model/identity.js";
import type { Message } from "./model/message.js";
import type { Signatures } from "./model/signatures.js";
import type { PeerSelf } from "./peer-events.js";
import type { Random } from "./random.js";
import type { Timing } from "./timing/timing.js";

/** A peer as its own parts see it. */
export type ComponentSelf = PeerSelf & { readonly signatures: Signatures };

/** What a part of a peer may do. `event-router.ts` passes each emitted event on to the parts that need it. */
export interface ComponentContext<Event> extends Timing {
  readonly random: Random;
  /** The neighbors that the parts were told of, by slot. The overlay's own list is ahead while its events wait. */
  readonly neighbors: readonly Neighbor[];
  /**
   * Opens a link in Hearsay's own protocol. With the peer's id, it may share a connection that exists, unless
   * `isFresh`. And only with its id is a peer reached that can't be dialed.
   */
  dial(address: Address, id?: PeerId, isFresh?: boolean): LinkId;
  send(link: LinkId, message: Message): void;
  close(link: LinkId): void;
  /** Whether a dial still waits for an answer of the other machine. */
  isConnecting?(link: LinkId): boolean;
  /** Puts an event into the outbox. It is handled after this part has returned, within the same input. */
  emit(now: number, event: Event): void;
}
