/** Records the opinions of many peers about each other: the number of known peers, and those considered dead. */
import type { PeerId } from "../../../src/protocol/core/model/identity.ts";
import type { PeerEvent } from "../../../src/protocol/core/peer-events.ts";

/** A change of a peer's opinion about another peer. */
export interface Verdict {
  readonly observer: number;
  readonly subject: PeerId;
  readonly status: "dead" | "left" | "back";
  /** Milliseconds since 1970. */
  readonly at: number;
}

/** The opinions of all peers in a world. */
export class Opinions {
  /** All deaths, leaves and returns since the last {@link forget}. */
  verdicts: Verdict[] = [];
  readonly #known: number[] = [];
  readonly #gone: Set<PeerId>[] = [];

  /** A peer has sent an event to its application. */
  told(observer: number, event: PeerEvent, at: number): void {
    switch (event.type) {
      case "join":
      case "alive": {
        const subject = event.peer.id!;
        const isBack = this.#goneAt(observer).delete(subject);
        if (isBack) this.verdicts.push({ observer, subject, status: "back", at });
        if (isBack || event.type === "join") this.#known[observer] = this.knownTo(observer) + 1;
        break;
      }
      case "dead":
      case "leave": {
        const subject = event.peer.id!;
        this.#goneAt(observer).add(subject);
        this.#known[observer] = this.knownTo(observer) - 1;
        this.verdicts.push({ observer, subject, status: event.type === "dead" ? "dead" : "left", at });
        break;
      }
    }
  }

  /** Number of other peers that a peer considers present. */
  knownTo(observer: number): number {
    return this.#known[observer] ?? 0;
  }

  /** Whether a peer considers another one dead, or knows that it has left. */
  isGone(observer: number, subject: PeerId): boolean {
    return this.#gone[observer]?.has(subject) === true;
  }

  /** Drops all recorded changes. */
  forget(): void {
    this.verdicts = [];
  }

  #goneAt(observer: number): Set<PeerId> {
    let gone = this.#gone[observer];
    if (gone === undefined) this.#gone[observer] = gone = new Set();
    return gone;
  }
}
