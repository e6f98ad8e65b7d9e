import type { Hop, MessagePath, PeerRef, StreamEvent } from "../../src/operate/http/schemas.ts";

/** A message, and its path. */
export interface Message {
  readonly id: string;
  readonly origin: string;
  /** Missing until the event of the message has come. */
  readonly publisher?: PeerRef;
  readonly topic: string;
  readonly preview: string;
  readonly publishedAt: number;
  /** Number of other peers that should get it. Null if unknown, as for a single peer. */
  readonly expected: number | null;
  /** In the order in which they happened. The first is that of the origin. */
  readonly hops: readonly Hop[];
  /** When the endpoint's own peer got it. Null for a network, where each hop has its own time. */
  readonly receivedAt: number | null;
}

/** How many messages are kept. */
export const messagesMax = 50;
/** How many hops of a message are kept: as many as the endpoint keeps. */
const hopsMax = 1_000;

interface Entry {
  message: Message;
  readonly hops: Map<string, Hop>;
}

/** Collects messages and their hops. A hop may come before its message. */
export class Messages {
  readonly #entries = new Map<string, Entry>();
  #topic = "";

  /**
   * Collects only the messages of this topic from now on, so that others don't displace them. A `*` at its end stands
   * for any text, and an empty one for all topics.
   */
  follow(topic: string): void {
    this.#topic = topic;
  }

  /** The messages of the followed topic, newest first. */
  get latest(): Message[] {
    const wanted = [...this.#entries.values()].filter(({ message }) => this.#isWanted(message.topic));
    const all = wanted.map(({ message, hops }) => withHops(message, [...hops.values()]));
    return all.sort((a, b) => b.publishedAt - a.publishedAt);
  }

  /** Stores the messages of a response, and keeps the hops that events have delivered meanwhile. */
  answer(paths: readonly MessagePath[]): void {
    for (const { hops, delivered: _, ...path } of [...paths].reverse()) {
      if (!this.#isWanted(path.topic)) continue;
      const entry = this.#entry({ ...path, hops: [], receivedAt: null });
      for (const hop of hops) add(entry, hop);
    }
    this.#forget();
  }

  /** Takes an event. Returns false unless it is a message of the followed topic, or a hop of one. */
  onEvent(event: StreamEvent): boolean {
    if (event.type === "message") {
      const { id, topic, preview, publishedAt, expected, origin: publisher } = event;
      if (!this.#isWanted(topic)) return false;
      const origin = publisher.name ?? publisher.address;
      const receivedAt = expected === null ? event.at : null;
      const entry = this.#entry({ id, origin, publisher, topic, preview, publishedAt, expected, hops: [], receivedAt });
      // There is no event for the first hop, at the origin itself.
      if (expected !== null) add(entry, { peer: origin, from: null, round: 0, at: publishedAt });
    } else if (event.type === "hop") {
      const { message: id, origin, to: peer, from, round, at } = event;
      if (!this.#entries.has(id) && !this.#isWanted("")) return false;
      const unheard = { topic: "", preview: "", publishedAt: at, expected: null, hops: [], receivedAt: null };
      const entry = this.#entries.get(id) ?? this.#entry({ id, origin, ...unheard });
      add(entry, { peer, from, round, at });
    } else return false;
    this.#forget();
    return true;
  }

  #isWanted(topic: string): boolean {
    const wanted = this.#topic;
    return wanted === "" || wanted === topic || (wanted.endsWith("*") && topic.startsWith(wanted.slice(0, -1)));
  }

  #entry(message: Message): Entry {
    const known = this.#entries.get(message.id);
    if (known === undefined) {
      const entry = { message, hops: new Map<string, Hop>() };
      this.#entries.set(message.id, entry);
      return entry;
    }
    // If a hop came first, the message's text was unknown until now.
    if (known.message.expected === null) known.message = message;
    return known;
  }

  #forget(): void {
    for (const id of this.#entries.keys()) {
      if (this.#entries.size <= messagesMax) break;
      this.#entries.delete(id);
    }
  }
}

/** Number of peers that have a message, without its origin. */
export function deliveredOf({ hops, origin }: Message): number {
  let count = 0;
  for (const { peer } of hops) if (peer !== origin) count++;
  return count;
}

/**
 * The hops of a message, each with its number along the drawn path, and without that of the origin. A hop's `round`
 * would not do, because it starts again where a classic message passes to native peers.
 */
export function numberedHopsOf({ hops, origin }: Message): (Hop & { readonly number: number | undefined })[] {
  const senders = new Map(hops.map(({ peer, from }) => [peer, from]));
  const numberOf = (peer: string): number | undefined => {
    let at: string | null | undefined = peer;
    for (let number = 0; typeof at === "string" && number <= hops.length; number++, at = senders.get(at)) {
      if (at === origin) return number;
    }
    return undefined;
  };
  return hops.filter(({ peer }) => peer !== origin).map((hop) => ({ ...hop, number: numberOf(hop.peer) }));
}

/**
 * A network expects a message only at its own peers. A peer of another process, which is named by its address, counts
 * once it is known to have the message.
 */
function withHops(message: Message, hops: readonly Hop[]): Message {
  const outside = hops.filter(({ peer }) => peer !== message.origin && peer.includes(":")).length;
  return { ...message, hops, expected: message.expected === null ? null : message.expected + outside };
}

function add({ hops }: Entry, hop: Hop): void {
  if (!hops.has(hop.peer) && hops.size < hopsMax) hops.set(hop.peer, hop);
}
