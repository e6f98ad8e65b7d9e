/** Maps the core's link ids to connections. */

import type { LinkId } from "../../../protocol/core/effects.ts";
import type { Connection } from "../connections/connection.ts";
import { NativeConnection } from "../connections/native-connection.ts";

/**
 * The connections of one driver. A connection stays here until its socket closes, which can be after the core has
 * closed its link. Link ids are never reused, and a dial that still waits for a socket has an id but no entry.
 */
export class ConnectionTable {
  readonly #connections = new Map<LinkId, Connection>();
  readonly byLink: ReadonlyMap<LinkId, Connection> = this.#connections;
  #nextLink = 1;
  #isUnref = false;

  /** Whether new sockets must be unreferenced too, so that they don't keep the process alive. */
  get isUnref(): boolean {
    return this.#isUnref;
  }

  nextLink(): LinkId {
    return this.#nextLink++;
  }

  native(link: LinkId): NativeConnection | undefined {
    const connection = this.#connections.get(link);
    return connection instanceof NativeConnection ? connection : undefined;
  }

  /** The connection of a link that the core still uses. */
  attached(link: LinkId): Connection | undefined {
    const connection = this.#connections.get(link);
    return connection?.isAttached ? connection : undefined;
  }

  add(connection: Connection): void {
    this.#connections.set(connection.link, connection);
  }

  /** Gives a detached connection to another link, which is dialing the same address. */
  reassign(connection: Connection, link: LinkId): void {
    this.#connections.delete(connection.link);
    this.#connections.set(link, connection);
    connection.reattach(link);
  }

  /**
   * Removes a connection, unless its link already has a newer one, as it does after a fallback from TLS to plaintext.
   */
  remove(connection: Connection): void {
    if (this.#connections.get(connection.link) === connection) this.#connections.delete(connection.link);
  }

  unref(): void {
    this.#isUnref = true;
    for (const connection of this.#connections.values()) connection.unref();
  }

  destroyAll(): void {
    for (const connection of this.#connections.values()) connection.destroy();
  }

  clear(): void {
    this.#connections.clear();
  }
}
