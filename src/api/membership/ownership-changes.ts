/** Turns the many kinds of membership change into the one event `ownership`. */
import type { PeerId } from "../../core/model/identity.js";
import type { Topics } from "../../core/topics/topics.js";
import type { Emitter } from "../events/emitter.js";
import type { OwnershipEvent } from "../events/membership-events.js";
import type { ApplicationEvent, PeerEventMap } from "../events/peer-events.js";
import type { Schedule } from "../scheduling/schedule.js";

/** What the event needs from its peer. */
export interface OwnershipSources {
  readonly schedule: Schedule;
  readonly events: Pick<Emitter<PeerEventMap>, "has" | "onRelease">;
  emit(event: OwnershipEvent): void;
}

/** Decides which changes can move a key. All methods are safe to call during a core input. */
export class OwnershipChanges {
  readonly #events: OwnershipSources["events"];
  readonly #table: Pick<Topics, "knowsPeers">;
  readonly #emitSoon: () => void;
  /** A suspect keeps its keys, so its `alive` moves none. That of a dead peer does. */
  readonly #suspects = new Set<PeerId>();
  #knewPeers = false;
  #isUnreported = false;

  constructor(sources: OwnershipSources, table: Pick<Topics, "knowsPeers">) {
    this.#events = sources.events;
    this.#table = table;
    // An application must not move its data by a partial member list. `listChanged` reports when the list is whole.
    this.#emitSoon = sources.schedule.once(() => {
      this.#isUnreported = false;
      if (table.knowsPeers) sources.emit({ type: "ownership" });
    });
    // Listeners that are added right after the start get one event for all changes before.
    sources.events.onRelease = () => {
      if (this.#isUnreported) this.changed();
    };
  }

  /** Takes any event of the core. */
  heard(event: ApplicationEvent): void {
    if (!("peer" in event) || event.peer.id === undefined || event.peer.isObserver) return;
    const { id } = event.peer;
    if (event.type === "suspect") this.#suspects.add(id);
    else if (event.type === "update" || !this.#suspects.delete(id) || event.type !== "alive") this.changed();
  }

  /** Notices that the member list has become known: at the join, and again after a long absence. */
  listChanged(): void {
    if (this.#knewPeers === this.#table.knowsPeers) return;
    this.#knewPeers = !this.#knewPeers;
    if (this.#knewPeers) this.changed();
  }

  /** Reports a change that has no membership event: a drain, or new tags of this peer. */
  changed(): void {
    this.#isUnreported = true;
    if (this.#events.has("ownership")) this.#emitSoon();
  }
}
