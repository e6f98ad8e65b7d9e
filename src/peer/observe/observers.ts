/** Hides failures of observers from logs and pages. Observers are tools, which people stop and kill all the time. */

import type { PeerState, PeerStatus } from "../../protocol/core/model/record.ts";
import type { Peer } from "../api/peer.ts";
import type { LoggedEvent } from "./events.ts";

/** The status that operators see. An observer is shown only as `alive` or `left`. */
export function shownStatusOf({ status, isObserver }: PeerState): PeerStatus {
  if (!isObserver) return status;
  return status === "alive" || status === "suspect" ? "alive" : "left";
}

/** Whether an event would report trouble, and its only cause is an observer. */
export function isCausedByObserver(event: LoggedEvent, peer: Peer): boolean {
  switch (event.type) {
    case "suspect":
      return event.peer.isObserver;
    case "slow":
      return peer.peers().some(({ id, isObserver }) => isObserver && id === event.neighbor.id);
    case "alone": {
      const others = peer.peers({ where: { isSelf: false } });
      return others.length > 0 && others.every(({ isObserver }) => isObserver);
    }
    default:
      return false;
  }
}
