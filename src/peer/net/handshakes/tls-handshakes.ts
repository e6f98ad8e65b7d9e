/**
 * Allows one TLS handshake at a time with each address, and lets it finish even if the core has given up on its dial.
 *
 * The core dials again if a link does not come up soon, because a SYN may have been lost. But once TCP is connected, a
 * delay means that the other side is slow or frozen. More handshakes would make a slow peer slower, until none finishes
 * in time and the whole network does nothing else. So further dials wait for the running handshake. If the core has
 * given up on the first dial by then, a waiting dial takes its connection over. The remaining dials connect one at a
 * time.
 */
import { isIP } from "node:net";
import type { LinkId } from "../../../protocol/core/effects.ts";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import type { Connection } from "../connections/connection.ts";

interface Handshake {
  readonly connection: Connection;
  readonly queued: Set<LinkId>;
  /** `connecting` applies only to a dial that was queued itself, and has inherited the rest of the queue. */
  state: "connecting" | "handshaking" | "complete";
}

/**
 * The outbound TLS handshakes of one driver, each with the dials queued behind it. An entry goes from `connecting`
 * through `handshaking` to `complete`. A queued dial takes over the connection, is returned by {@link end}, or is
 * canceled.
 */
export class TlsHandshakes {
  readonly #byAddress = new Map<Address, Handshake>();

  /**
   * Registers a handshake once TCP has connected. Hostnames are skipped, since the next dial may reach another machine.
   */
  begin(connection: Connection): void {
    const { remote } = connection;
    const before = this.#byAddress.get(remote);
    if (before !== undefined && before.state !== "connecting") return;
    if (isIP(splitAddress(remote).ip) === 0) return;
    this.#byAddress.set(remote, { connection, queued: before?.queued ?? new Set(), state: "handshaking" });
  }

  /** A dial that has waited is connecting now. The dials behind it, from {@link end}, keep waiting. */
  handOver(connection: Connection, queued: readonly LinkId[]): void {
    this.#byAddress.set(connection.remote, { connection, queued: new Set(queued), state: "connecting" });
  }

  isUnderWay(connection: Connection): boolean {
    return this.#of(connection)?.state === "handshaking";
  }

  /** Lets a dial wait if a handshake with its address is under way. @returns whether it waits */
  queue(address: Address, link: LinkId): boolean {
    const handshake = this.#byAddress.get(address);
    if (handshake === undefined || handshake.state === "connecting") return false;
    handshake.queued.add(link);
    return true;
  }

  /** The core has closed a link. */
  cancel(link: LinkId): void {
    for (const { queued } of this.#byAddress.values()) queued.delete(link);
  }

  /**
   * Records that a handshake is complete.
   *
   * @returns the waiting dial that takes over the connection, if the core has given up on the original dial
   */
  complete(connection: Connection): LinkId | undefined {
    const handshake = this.#of(connection);
    if (handshake === undefined) return undefined;
    handshake.state = "complete";
    const [link] = connection.isAttached ? [] : handshake.queued;
    handshake.queued.delete(link!);
    return link;
  }

  /** The handshake has ended, in whichever way. @returns the dials that still wait for it */
  end(connection: Connection): LinkId[] {
    const queued = this.#of(connection)?.queued;
    if (queued !== undefined) this.#byAddress.delete(connection.remote);
    return [...(queued ?? [])];
  }

  #of(connection: Connection): Handshake | undefined {
    const handshake = this.#byAddress.get(connection.remote);
    return handshake?.connection === connection ? handshake : undefined;
  }
}
