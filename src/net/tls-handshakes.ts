/**
 * One TLS handshake at a time with each address, and none is thrown away.
 *
 * The core dials again if a link does not come up soon, because a SYN may be lost. But once TCP is connected, the other
 * side is slow or frozen. More handshakes would make a slow peer slower, until none ends in time and the whole network
 * does nothing else. So further dials wait, and take the connection over if the core has given up on the first one.
 */
import type { Address } from "../core/address.js";
import type { LinkId } from "../core/effects.js";
import type { Connection } from "./connection.js";

/** The dialed connections of one driver that are between TCP's handshake and the end of TLS'. */
export class TlsHandshakes {
  readonly #byAddress = new Map<Address, { readonly connection: Connection; readonly queued: Set<LinkId> }>();

  /** TCP has connected. */
  begin(connection: Connection): void {
    const { remote } = connection;
    if (!this.#byAddress.has(remote)) this.#byAddress.set(remote, { connection, queued: new Set() });
  }

  has(connection: Connection): boolean {
    return this.#byAddress.get(connection.remote)?.connection === connection;
  }

  /** Lets a dial wait if a handshake with its address is under way. @returns whether it waits */
  queue(address: Address, link: LinkId): boolean {
    return this.#byAddress.get(address)?.queued.add(link) !== undefined;
  }

  /** The core has closed a link. */
  cancel(link: LinkId): void {
    for (const { queued } of this.#byAddress.values()) queued.delete(link);
  }

  /** Removes the oldest dial that waits for this connection. */
  takeNext(connection: Connection): LinkId | undefined {
    const [link] = this.has(connection) ? this.#byAddress.get(connection.remote)!.queued : [];
    if (link !== undefined) this.cancel(link);
    return link;
  }

  /** The handshake has ended, in whichever way. @returns the dials that still wait for it */
  end(connection: Connection): LinkId[] {
    if (!this.has(connection)) return [];
    const { queued } = this.#byAddress.get(connection.remote)!;
    this.#byAddress.delete(connection.remote);
    return [...queued];
  }
}
