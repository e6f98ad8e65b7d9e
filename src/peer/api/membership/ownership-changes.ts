/** Turns the many kinds of membership change into the one event `ownership`. */
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import type { Emitter } from "../events/emitter.ts";
import type { OwnershipEvent } from "../events/membership-events.ts";
import type { ApplicationEvent, PeerEventMap } from "../events/peer-events.ts";
import type { Schedule } from "../scheduling/schedule.ts";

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
  #knewPeers = false;
  #isUnreported = false;

  constructor(sources: OwnershipSources, table: Pick<Topics, "knowsPeers">) {
    this.#events = sources.events;
    this.#table = table;
    // An application must not move its data by a partial member list. Another event follows when the list is whole.
    this.#emitSoon = sources.schedule.once(() => {
      this.#isUnreported = false;
      if (table.knowsPeers) sources.emit({ type: "ownership" });
    });
    // Listeners that are added right after the start get one event for all changes before.
    sources.events.onRelease = () => {
      if (this.#isUnreported) this.changed();
    };
  }

  /** Takes any event of the core. A suspicion counts too, because a filter may ask for the status `alive`. */
  heard(event: ApplicationEvent): void {
    if ("peer" in event && event.peer.id !== undefined && !event.peer.isObserver) this.changed();
  }

  /** Whether the member list has become known since the last call: at the join, and again after a long absence. */
  hasLearnedList(): boolean {
    if (this.#knewPeers === this.#table.knowsPeers) return false;
    this.#knewPeers = !this.#knewPeers;
    return this.#knewPeers;
  }

  /** Schedules the event. */
  changed(): void {
    this.#isUnreported = true;
    if (this.#events.has("ownership")) this.#emitSoon();
  }
}
