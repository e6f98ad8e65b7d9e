/** Turns the classic texts between the programs of a local network into events. */

import { wireText } from "../../peer/observe/log-lines.ts";
import type { ClassicMessage, Gossip } from "../../protocol/core/classic.ts";
import { lruSet } from "../../protocol/core/collections/lru.ts";
import { type Address, withIp } from "../../protocol/core/model/address.ts";
import type { TextEvent } from "./events.ts";
import { keyOf } from "./faults.ts";
import { Floods } from "./floods.ts";
import { classicMessageId } from "./local-peer.ts";

/** Limit for remembered registrations and links. The next renewal of a forgotten one counts as new. */
const pairsMax = 50_000;
const messagesMax = 1_000;

/** A message of which a copy has come from another process. */
export interface OutsideCopy extends Pick<Gossip, "origin" | "body"> {
  readonly id: string;
}

/** Names the sender of a copy that has come from another process, of which the connection shows only the IP. */
type OutsideSender = (ip: string, message: OutsideCopy, receiver: string) => string;

/** Tells new texts from duplicates, and from the renewals that programs send all the time. */
export class ClassicTexts {
  readonly floods = new Floods();
  /** The pairs of programs with a registration or a link. */
  readonly #pairs = new Map<string, true>();
  /** The id and the printable text of recent gossip, by its text on the wire. */
  readonly #messages = new Map<string, { readonly id: string; readonly text: string }>();
  readonly #nameOf: (address: string) => string;
  readonly #outsideSender: OutsideSender;

  constructor(nameOf: (address: string) => string, outsideSender: OutsideSender = (ip) => ip) {
    this.#nameOf = nameOf;
    this.#outsideSender = outsideSender;
  }

  /** The event for a text that has reached its receiver. */
  received(sender: string, receiver: string, message: ClassicMessage): TextEvent {
    const [from, to] = [this.#nameOf(statedAddress(sender, message) ?? sender), this.#nameOf(receiver)];
    if (message.type === "gossip") return this.#gossip(from, to, message, from === sender);
    const event = { type: "text", from, to, kind: message.type, text: wireText(message) } as const;
    if (message.type === "death-report") return { ...event, outcome: "new", dead: this.#nameOf(message.dead) };
    return { ...event, outcome: this.#isRoutine(keyOf(from, to), message) ? "routine" : "new" };
  }

  /** A link has ended, so the next connect request between these peers is new. */
  unlinked(peer: string, neighbor: string): void {
    this.#pairs.delete(keyOf(peer, neighbor));
  }

  #gossip(sender: string, to: string, gossip: Gossip, isFromOutside: boolean): TextEvent {
    // Each message arrives hundreds of times in a large network, so its id and its text are computed only once.
    if (!this.#messages.has(gossip.text)) {
      lruSet(this.#messages, gossip.text, { id: classicMessageId(gossip), text: wireText(gossip) }, messagesMax);
    }
    const { id, text } = this.#messages.get(gossip.text)!;
    const from = isFromOutside ? this.#outsideSender(sender, { ...gossip, id }, to) : sender;
    const round = this.floods.roundFrom(id, from);
    const outcome = this.floods.has(id, to) ? "duplicate" : "new";
    if (outcome === "new") this.floods.arrived(id, to, from);
    return { type: "text", from, to, kind: "gossip", text, outcome, round };
  }

  #isRoutine(pair: string, { type }: ClassicMessage): boolean {
    if (type === "liveness-request" || type === "liveness-reply") return true;
    // A list for a peer in another process is not seen here, so a registration is remembered apart from its answer.
    const key = type === "registration" ? `${type} ${pair}` : pair;
    const isRenewal = this.#pairs.has(key);
    if (type !== "connect-request") lruSet(this.#pairs, key, true, pairsMax);
    return isRenewal;
  }
}

/** Of a sender in another process, only the IP is known, unless its text names its port. */
function statedAddress(sender: string, message: ClassicMessage): Address | undefined {
  if (message.type === "registration") return withIp(message.address, sender);
  return message.type === "connect-request" ? withIp(message.from, sender) : undefined;
}
