import type { Core, LinkId } from "../effects.ts";
import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import type { Hello, Message } from "../model/message.ts";
import type { PooledConnection } from "./connection.ts";

/**
 * Receives the events of the connection pool. Only {@link requestReverseDial} is reentrant: no other event is delivered
 * while a component is calling the pool.
 */
export interface LinkOwner extends Required<Pick<Core<Message>, "linkDown" | "receive" | "congested">> {
  linkUp(now: number, link: LinkId, remote: Address): void;
  /** Something has arrived on the connection that carries this link, on whichever channel. */
  heard(now: number, link: LinkId): void;
  /** Bulk data moves on the connection that carries this link, in either direction. */
  progressed(now: number, link: LinkId, direction: "in" | "out"): void;
  /** A pooled connection has opened, closed, or stopped being congested. */
  pooledChanged(now: number, connection: PooledConnection): void;
  /** Handles a frame that belongs to the connection rather than a channel. @returns false for any other frame */
  receiveOnConnection(now: number, connection: PooledConnection, message: Message): boolean;
  /** Whether a peer cannot be dialed, and must be asked to connect to us. */
  needsReverseDial(id: PeerId): boolean;
  /** A link needs a reverse dial from this peer. This may be called from within a component's `dial`. */
  requestReverseDial(now: number, id: PeerId): void;
  /** Whether a connection to this process should stay without any channel. */
  isWanted(hello: Hello): boolean;
  /**
   * Whether a process behind NAT may be stalled within its `maxPauseMs`. Its relays could not dial it again, so they
   * keep the connection.
   */
  mayPauseBehindNat(hello: Hello): boolean;
}
