/** Records which peers consider which other peers suspect or dead. Classic peers have no directory, and no opinion. */
import type { PeerStatus } from "../core/model/record.js";

/** How many peers consider one peer suspect or dead. */
export interface Opinion {
  readonly suspect: number;
  readonly dead: number;
  /** Number of peers asked. */
  readonly of: number;
}

/** The opinions of all peers. */
export class Opinions {
  /** By subject, then by observer. `alive` is not kept. */
  readonly #byPeer = new Map<string, Map<string, PeerStatus>>();

  /** Records an opinion. Returns whether it is the first one with this status. */
  record(observer: string, about: string, status: PeerStatus): boolean {
    const opinions = this.#byPeer.get(about) ?? new Map<string, PeerStatus>();
    const isFirst = ![...opinions.values()].includes(status);
    if (status === "alive") opinions.delete(observer);
    else opinions.set(observer, status);
    if (opinions.size === 0) this.#byPeer.delete(about);
    else this.#byPeer.set(about, opinions);
    return isFirst;
  }

  /** The opinions that `observers` have of one peer. Undefined if all peers consider it alive. */
  of(about: string, observers: () => readonly string[]): Opinion | undefined {
    const opinions = this.#byPeer.get(about);
    if (opinions === undefined) return undefined;
    const asked = observers();
    const count = (status: PeerStatus) => asked.filter((observer) => opinions.get(observer) === status).length;
    return { suspect: count("suspect"), dead: count("dead"), of: asked.length };
  }
}
