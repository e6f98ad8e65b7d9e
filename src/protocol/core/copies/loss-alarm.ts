/**
 * Only the sender of a late frame can confirm that it was lost, but other peers have to send the copies that help. So
 * the sender tells them in an *alarm*.
 */

import type { ComponentContext } from "../component.ts";
import type { PooledConnection } from "../links/connection.ts";
import type { ConnectionPool } from "../links/connection-pool.ts";
import type { Alarm } from "../model/message.ts";
import { longAgo } from "../timing/timers.ts";

/** How long an alarm lasts. Copies don't hide a loss from its detection, so a lasting loss renews the alarm. */
const lastsMs = 30_000;
/** Rate limit for the alarms that a peer raises or passes on. */
const intervalMs = 10_000;
/** On trees, only a batch's first hop shows a loss. With fewer hops, most peers of a large network would get no alarm. */
const hopsMax = 3;

/** What the alarm needs from the other components. */
export interface AlarmSources {
  readonly links: Pick<ConnectionPool, "sendOnConnection">;
  /** The connections that may get an alarm. */
  partners(): readonly PooledConnection[];
}

/**
 * Whether packets have been lost near this peer lately.
 *
 * An alarm goes to all peers that are connected to the one that raises it, and on through their neighbors for a few
 * hops. So only new losses keep it on, and one bad link does not make a thousand peers send copies.
 *
 * Specification: docs/internals/protocol/sessions.md#copies
 */
export class LossAlarm {
  readonly #sources: AlarmSources;
  readonly #io: Pick<ComponentContext<never>, "neighbors">;
  #endsAt = longAgo;
  #sentAt = longAgo;

  constructor(sources: AlarmSources, io: Pick<ComponentContext<never>, "neighbors">) {
    this.#sources = sources;
    this.#io = io;
  }

  isOn(now: number): boolean {
    return now < this.#endsAt;
  }

  /** This peer has confirmed the loss of one of its frames. */
  raise(now: number): void {
    this.#endsAt = now + lastsMs;
    this.#send(now, hopsMax - 1, () => true);
  }

  receive(now: number, { hopsLeft }: Alarm): void {
    this.#endsAt = now + lastsMs;
    const isNeighbor = ({ hello }: PooledConnection) =>
      this.#io.neighbors.some(({ contact }) => contact.id === hello.self.id);
    if (hopsLeft > 0) this.#send(now, Math.min(hopsLeft, hopsMax) - 1, isNeighbor);
  }

  #send(now: number, hopsLeft: number, isReceiver: (connection: PooledConnection) => boolean): void {
    if (now - this.#sentAt < intervalMs) return;
    this.#sentAt = now;
    const { links, partners } = this.#sources;
    for (const connection of partners().filter(isReceiver))
      links.sendOnConnection(connection, { type: "loss-alarm", hopsLeft });
  }
}
