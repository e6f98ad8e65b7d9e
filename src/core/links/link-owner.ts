import type { Core, LinkId } from "../effects.js";
import type { Address } from "../model/address.js";
import type { PeerId } from "../model/identity.js";
import type { Hello, Message } from "../model/message.js";
import type { PooledConnection } from "./connection.js";

/** Receives the events of the connection pool. Except for {@link requestReverseDial}, none interrupts a component. */
export interface LinkOwner extends Required<Pick<Core<Message>, "linkDown" | "receive" | "congested">> {
  linkUp(now: number, link: LinkId, remote: Address): void;
  /** Something has arrived on the connection that carries this link, on whichever channel. */
  heard(now: number, link: LinkId): void;
  /** Bulk data moves on the connection that carries this link, in either direction. */
  progressed(now: number, link: LinkId, direction: "in" | "out"): void;
  /** A standing link has come up, has ended, or is no longer congested. */
  pooledChanged(now: number, connection: PooledConnection): void;
  /** Takes a frame that needs no channel. @returns false for any other frame */
  receiveOnConnection(now: number, connection: PooledConnection, message: Message): boolean;
  /** Whether a peer must be called, because it can't be dialed. */
  needsReverseDial(id: PeerId): boolean;
  /** A link waits for a connection from this peer. The only event that comes during a call of a part. */
  requestReverseDial(now: number, id: PeerId): void;
  /** Whether a connection to this process should stay without any channel. */
  isWanted(hello: Hello): boolean;
  /** Whether a process may be in a declared pause, and can't be dialed. Its relays must not lose their links to it. */
  mayPauseBehindNat(hello: Hello): boolean;
}
