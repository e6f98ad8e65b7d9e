/**
 * Records which peers consider which other peers suspect or dead. Classic peers have no member list, so they have no
 * view.
 */
import type { PeerStatus } from "../../protocol/core/model/record.ts";

/** How many peers consider one peer suspect or dead. */
export interface StatusTally {
  readonly suspect: number;
  readonly dead: number;
  /** Number of peers asked. */
  readonly of: number;
}

/** Each peer's view of the status of the others. */
export class StatusViews {
  /** The statuses by observed peer, then by observer. `alive` is not stored. */
  readonly #byPeer = new Map<string, Map<string, PeerStatus>>();

  /** Records the status that an observer sees. Returns whether it is the first observer to see it. */
  record(observer: string, about: string, status: PeerStatus): boolean {
    const views = this.#byPeer.get(about) ?? new Map<string, PeerStatus>();
    const isFirst = ![...views.values()].includes(status);
    if (status === "alive") views.delete(observer);
    else views.set(observer, status);
    if (views.size === 0) this.#byPeer.delete(about);
    else this.#byPeer.set(about, views);
    return isFirst;
  }

  /** Drops the views of a peer that has ended. It can never correct them, so they would hide every later change. */
  forget(observer: string): void {
    for (const about of this.#byPeer.keys()) this.record(observer, about, "alive");
  }

  /** Counts the statuses that `observers` see for one peer. Undefined if all peers consider it alive. */
  of(about: string, observers: () => readonly string[]): StatusTally | undefined {
    const views = this.#byPeer.get(about);
    if (views === undefined) return undefined;
    const asked = observers();
    const count = (status: PeerStatus) => asked.filter((observer) => views.get(observer) === status).length;
    return { suspect: count("suspect"), dead: count("dead"), of: asked.length };
  }
}
