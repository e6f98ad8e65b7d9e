/**
 * Releases 0.2 and 0.3 take the reliable lane only on a link of its own: a connection (0.2), or a channel (0.3). Such a
 * link stays open after its dial, until it is idle.
 */

import type { ComponentContext } from "../../../core/component.js";
import type { LinkId } from "../../../core/effects.js";
import type { ConnectionPool } from "../../../core/links/connection-pool.js";
import type { HelloSelf } from "../../../core/links/hello.js";
import { type Exchange, PendingExchanges } from "../../../core/links/pending-exchanges.js";
import type { PeerId } from "../../../core/model/identity.js";
import type { Direct, Message, Receipt } from "../../../core/model/message.js";
import type { PeerRecord } from "../../../core/model/record.js";

type Process = Pick<PeerRecord, "id" | "epoch">;

interface DirectLink extends Exchange {
  readonly process: Process;
}

/** Gets what happens on these links. */
export interface DirectLinkOwner {
  receive(now: number, link: LinkId, from: PeerId, frame: Direct | Receipt): void;
  closed(now: number, process: Process): void;
}

/** As in the older releases. Each frame is acknowledged, so a link in use is never silent. */
const idleMs = 60_000;

/**
 * The questions of a process have numbers above this one. Release 0.2 sends its answer to the asker's newest process,
 * so two processes must not use the same number. This leaves 1,024 numbers for each millisecond between them.
 */
export function questionFloorOf(epoch: number): number {
  return (Math.floor(epoch) % 2 ** 38) * 1_024;
}

/** The links of all sessions with older releases. */
export class DirectLinks extends PendingExchanges<DirectLink> {
  readonly #links: ConnectionPool;
  readonly #owner: DirectLinkOwner;

  constructor(self: HelloSelf, links: ConnectionPool, io: ComponentContext<never>, owner: DirectLinkOwner) {
    super("close-direct-links", idleMs, self, io);
    this.#links = links;
    this.#owner = owner;
  }

  /** Takes over a link after both hellos. */
  adopt(now: number, link: LinkId, process: Process): void {
    this.begin(now, link, { process, state: "greeted" });
  }

  to(process: Process): LinkId | undefined {
    return this.all.find((one) => isSame(one.process, process))?.links[0];
  }

  /** Closes all links to a process, because they may share one stuck connection. Default: to any process. */
  closeTo(process?: Process): void {
    for (const one of [...this.all]) if (process === undefined || isSame(one.process, process)) this.close(one);
  }

  receive(now: number, link: LinkId, message: Message): void {
    const one = this.on(link)!;
    this.wait(now, one);
    if (message.type === "direct" || message.type === "receipt")
      this.#owner.receive(now, link, one.process.id, message);
    else this.fail(now, one, "closed");
  }

  protected override deadlineOf(one: DirectLink): number {
    return Math.max(super.deadlineOf(one), this.#links.lastProgressOn(one.links[0]!) + idleMs);
  }

  protected failed(now: number, { process }: DirectLink): void {
    this.#owner.closed(now, process);
  }
}

function isSame(one: Process, other: Process): boolean {
  return one.id === other.id && one.epoch === other.epoch;
}
