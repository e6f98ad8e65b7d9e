import type { DownReason, LinkId } from "../effects.ts";
import type { Address } from "../model/address.ts";
import type { PeerId } from "../model/identity.ts";
import type { Channel } from "../model/message.ts";
import type { Timer } from "../timing/timers.ts";
import type { Timing } from "../timing/timing.ts";
import type { Connection } from "./connection.ts";
import type { LinkOwner } from "./link-owner.ts";

/** The destination of a dial. */
export interface Target {
  readonly address: Address;
  readonly id: PeerId | undefined;
}

/** The connection and channel that carry a component's link. */
interface Place {
  readonly connection: Connection;
  readonly number: number;
}

/** What the multiplexer needs from the connection pool. */
interface Pool {
  owner(): LinkOwner;
  write(connection: Connection, frame: Channel): void;
  /** Opens a new connection for a link whose channel was not accepted. */
  redial(target: Target, link: LinkId): void;
}

/** A channel that is not accepted within this time is replaced by a new connection. */
export const acceptMs = 1_000;
/** Limit for the channels of one connection. Two correct peers need fewer. */
const channelsMax = 16;

/** Whether a link was opened as a channel of a pooled connection, rather than as a connection of its own. */
export function isChannel(link: LinkId): boolean {
  return link < 0;
}

/**
 * Maps the links of components to numbered channels of connections, and handles `channel` frames.
 *
 * An outgoing channel is *opening* until the other side accepts it, and then *open* until either side closes it. If it
 * ends while opening, its link moves to a new connection without the component noticing.
 *
 * Invariants:
 * - {@link places} and the `channels` of all connections are inverses of each other.
 * - Link IDs allocated here are negative, so they never collide with the driver's.
 *
 * Specification: docs/internals/protocol/connections.md#132-channel
 */
export class ChannelMux {
  readonly #places = new Map<LinkId, Place>();
  readonly #opening = new Map<LinkId, Target & { readonly deadline: number }>();
  /** Keyed by the link ID that the component knows. */
  readonly places: ReadonlyMap<LinkId, Place> = this.#places;
  /** The outgoing channels that have not been accepted yet. */
  readonly opening: ReadonlyMap<LinkId, Target & { readonly deadline: number }> = this.#opening;
  readonly #pool: Pool;
  readonly #timing: Timing;
  readonly #tendTimer: Timer;
  #lastId = 0;

  constructor(pool: Pool, timing: Timing) {
    this.#pool = pool;
    this.#timing = timing;
    this.#tendTimer = timing.timers.get("tend-links");
  }

  newLinkId(): LinkId {
    return --this.#lastId;
  }

  /** Asks the other side to accept a new channel for this link. */
  open(now: number, link: LinkId, connection: Connection, target: Target): LinkId {
    const number = connection.takeChannelNumber();
    this.attach(link, connection, number);
    const deadline = this.#timing.delays.deadline(target.id, now, acceptMs);
    this.#opening.set(link, { ...target, deadline });
    this.#tendTimer.setBy(deadline);
    this.sendControl(connection, "open", number);
    return link;
  }

  /** Stops waiting for a channel to be accepted. @returns whether it was still opening */
  cancelOpening(link: LinkId): boolean {
    return this.#opening.delete(link);
  }

  /** @returns `invalid` for a protocol violation, and `idle` if the connection's last channel has closed */
  receive(now: number, connection: Connection, { action, number }: Channel): "handled" | "invalid" | "idle" {
    const link = connection.channels.get(number);
    switch (action) {
      case "use":
        connection.switchIncomingChannel(number);
        return "handled";
      case "open":
        if (link !== undefined || number <= 0 || !connection.isRemoteChannel(number)) return "invalid";
        if (connection.isRetired || connection.channels.size >= channelsMax)
          this.sendControl(connection, "close", number);
        else {
          const incoming = this.newLinkId();
          this.attach(incoming, connection, number);
          this.#greet(now, incoming, connection);
        }
        return "handled";
      case "accept":
        if (link !== undefined && this.#opening.delete(link)) this.#greet(now, link, connection);
        return "handled";
      case "close":
        if (link === undefined) return "handled";
        this.end(now, link, "closed");
        return connection.channels.size > 0 ? "handled" : "idle";
    }
  }

  /** A link has lost its channel. Its component is notified, unless the channel was still opening. */
  end(now: number, link: LinkId, reason: DownReason): void {
    const opening = this.#opening.get(link);
    this.#opening.delete(link);
    this.detach(link);
    if (opening === undefined) this.#pool.owner().linkDown(now, link, reason);
    else this.#pool.redial(opening, link);
  }

  attach(link: LinkId, connection: Connection, number: number): void {
    connection.channels.set(number, link);
    this.#places.set(link, { connection, number });
  }

  /** Removes a link's channel, and discards its queued frames. */
  detach(link: LinkId): Place | undefined {
    const place = this.#places.get(link);
    this.#places.delete(link);
    place?.connection.channels.delete(place.number);
    place?.connection.queue.dropChannel(place.number);
    return place;
  }

  sendControl(connection: Connection, action: Channel["action"], number: number): void {
    this.#pool.write(connection, { type: "channel", action, number });
  }

  /** Components expect every link to start with a hello, so replay the connection's verified hello for a channel. */
  #greet(now: number, link: LinkId, { remote, hello }: Connection): void {
    this.#pool.owner().linkUp(now, link, remote);
    if (this.#places.has(link)) this.#pool.owner().receive(now, link, hello!);
  }
}
