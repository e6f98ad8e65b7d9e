import type { Address } from "../model/address.ts";
import { relaysOf, reservedTags } from "../model/reserved-tags.ts";
import type { Components, EventOf } from "./components.ts";

type Targets = Pick<
  Components,
  "healthChecker" | "directory" | "links" | "overlay" | "registration" | "relays" | "reverseDials" | "untested"
>;

/** Routes the events that change how this peer or another one is reached through NAT. */
export class NatRoutes {
  readonly #components: Targets;

  constructor(components: Targets) {
    this.#components = components;
  }

  onDialTestPassed(now: number): void {
    const { relays } = this.#components;
    relays.stop();
    this.#setRelays(now, undefined);
  }

  onRelaysChanged(now: number, event: EventOf<"relays-changed">): void {
    this.#setRelays(now, event.relays);
    this.connectToRelayIfAlone(now);
  }

  /**
   * Others learn this peer's relays from its record, which only neighbors spread. The neighbor search may be stuck on
   * peers that can't be dialed, so a relay becomes the first neighbor.
   */
  connectToRelayIfAlone(now: number): void {
    const { overlay, relays } = this.#components;
    if (overlay.neighbors.length === 0 && relays.first !== undefined) overlay.forceNeighbor(now, relays.first);
  }

  /** A failing peer may be the relay of others. If it is frozen, nothing else would end the connections through it. */
  onMemberChanged({ change, record: { id, address } }: EventOf<"changed">): void {
    const { reverseDials, links, directory } = this.#components;
    reverseDials.onStatusChanged(address, directory.table.statusOf(id) === "alive");
    if (change === "suspect" || change === "dead") links.relayFailed(address, change === "dead");
  }

  /** A new record may have another address or other relays, which makes pending dials obsolete. */
  onRecordRenewed(now: number, { record, before, hasRestarted }: EventOf<"renewed">): void {
    const { links, healthChecker, reverseDials, relays, untested } = this.#components;
    const { id, epoch, address } = record;
    const hasMoved = !hasRestarted && before!.address !== address;
    if (hasMoved) links.cutFrom(id, epoch, before!.address);
    if (hasMoved || hasRestarted) healthChecker.onPeerAppeared(now, record);
    const hasNewRoute = hasMoved || before?.tags[reservedTags.relays] !== record.tags[reservedTags.relays];
    if (hasNewRoute || (hasRestarted && before !== undefined)) untested.clearFailure(id);
    if (!hasNewRoute) return;
    relays.recheck(now, id);
    reverseDials.restart(now, id);
    if (relaysOf(record).length > 0) links.switchToReverseDial(id);
  }

  /** Publishes this peer's relays. Undefined means that it can be dialed. */
  #setRelays(now: number, relays: readonly Address[] | undefined): void {
    const { directory, links, registration } = this.#components;
    directory.setRelays(now, relays);
    if (links.isUndialable === (relays !== undefined)) return;
    links.setUndialable(relays !== undefined);
    registration.renew(now);
  }
}
