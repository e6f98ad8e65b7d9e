/** The journal of a native peer: its events as log lines and warnings. */

import type { PeerEventMap } from "../api/inbox.js";
import type { Peer } from "../api/peer.js";
import type { Address } from "../core/address.js";
import type { Tags } from "../core/record.js";
import { Journal } from "./journal.js";
import type { JournalOptions } from "./journal-options.js";
import { isOfVisit } from "./visits.js";
import { counted, printable } from "./words.js";

/** All events of a peer, except messages. */
export type ToldEvent = PeerEventMap[keyof PeerEventMap];

/** All types of events, in the order of a peer's life. */
const types: readonly (keyof PeerEventMap)[] = [
  "registered",
  "seed-failed",
  "seed-found",
  "mismatched",
  "alone",
  "joined",
  "join",
  "update",
  "suspect",
  "alive",
  "dead",
  "leave",
  "link",
  "unlink",
  "slow",
  "gap",
  "overflow",
  "turned-away",
  "credentials",
  "storage",
];

/** Limit of remembered peers of other networks. Each of them is reported once. */
const strangersMax = 1_000;

/** Writes the journal of a peer from now on. */
export function journalOf(peer: Peer, options: JournalOptions<ToldEvent>): Journal<ToldEvent> {
  const words = new PeerWords();
  const journal = new Journal<ToldEvent>(options, {
    linesOf: (event) => words.linesOf(event),
    warningOf: (event) => (isOfVisit(event, peer) ? undefined : words.warningOf(event)),
  });
  for (const type of types) peer.on(type, (event) => journal.event(event));
  return journal;
}

/** Turns a peer's events into text. Remembers what it must report only once. */
class PeerWords {
  readonly #seeds = new Set<Address>();
  /** Addresses in other networks. */
  readonly #strangers = new Set<Address>();
  #isJoined = false;

  linesOf(event: ToldEvent): string[] {
    if ("peer" in event && event.peer.isObserver)
      return event.type === "join" ? [`Observer -- ${event.peer.address}`] : [];
    switch (event.type) {
      case "registered":
        // Renewals happen all the time.
        if (this.#seeds.has(event.seed)) return [];
        this.#seeds.add(event.seed);
        return [`Registered -- ${event.seed} (${counted(event.contacts, "other peer")})`];
      case "joined":
        this.#isJoined = true;
        if (!event.alone) return ["Joined"];
        // Only a seed knows that there are no other peers. Without one, they may exist and be unreachable.
        return [this.#seeds.size > 0 ? "Joined, the first here" : "Started, no other peer found yet"];
      case "join":
        return [`Join -- ${event.peer.address}${tagsText(event.peer.tags)}`];
      case "update":
        return [`Update -- ${event.peer.address}${tagsText(event.peer.tags)}`];
      case "leave":
        return [`Leave -- ${event.peer.address}`];
      case "suspect":
        return [`Suspect -- ${event.peer.address}`];
      case "alive":
        return [`Alive -- ${event.peer.address}`];
      case "dead":
        return [`Dead -- ${event.peer.address}`];
      case "link":
        return [`Linked -- ${[event.neighbor.address, ...event.neighbor.names].map(printable).join(" ")}`];
      case "unlink":
        return [`Unlinked -- ${event.neighbor.address} (${event.reason})`];
      default:
        return [];
    }
  }

  warningOf(event: ToldEvent): string | undefined {
    switch (event.type) {
      case "seed-failed":
        // This seed belongs to another network, and will not change that. It was reported once.
        if (this.#strangers.has(event.seed)) return undefined;
        return `seed ${event.seed} ${printable(event.failure)}; next try in ${(event.retryInMs / 1000).toFixed(1)} s`;
      case "seed-found":
        return `${event.address} is a seed, but was given as a peer: it is used as a seed`;
      case "mismatched": {
        if (this.#strangers.has(event.address)) return undefined;
        if (this.#strangers.size >= strangersMax) this.#strangers.clear();
        this.#strangers.add(event.address);
        const [theirs, ours] = [printable(event.theirs), printable(event.ours)];
        return `${event.address} belongs to the network "${theirs}", and this peer to "${ours}"`;
      }
      case "alone":
        // At the start this is normal: the peer joins as the first one.
        return this.#isJoined ? "no other peer can be reached; trying again with growing pauses" : undefined;
      case "slow":
        return event.isSlow ? `neighbor ${event.neighbor.address} reads too slowly` : undefined;
      case "gap": {
        if (event.count === 0) return `messages of ${event.origin} may be lost: no peer knows what it published last`;
        const numbers = event.count === 1 ? `#${event.first}` : `#${event.first} to #${event.last}`;
        return `${counted(event.count, "message")} of ${event.origin} can't be recovered (${numbers})`;
      }
      case "overflow": {
        const what = event.topic === undefined ? "" : ` on ${JSON.stringify(event.topic)}`;
        return `dropped ${counted(event.dropped, "message")}${what}: the application reads too slowly`;
      }
      case "credentials":
      case "storage":
        return event.message;
      case "turned-away":
        return `turned away ${event.remote}: ${printable(event.message)}`;
      default:
        return undefined;
    }
  }
}

function tagsText(tags: Tags): string {
  const texts = Object.entries(tags).map(([name, value]) => `${name}=${value}`);
  return texts.length === 0 ? "" : ` (${printable(texts.join(" "))})`;
}
