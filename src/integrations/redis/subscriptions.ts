/** Which clients of this peer subscribe to what, and the delivery of a message to them. */
import { GlobIndex, globMatcher } from "../../index.ts";
import type { Piece } from "./backlog.ts";
import { type Binary, bytesOf, copyOf } from "./resp/binary.ts";
import { bulk, type Protocol, pushHeader } from "./resp/replies.ts";

/** What a client can subscribe to. Each kind has names of its own. */
export const kinds = ["channel", "pattern", "shard"] as const;
/** One of {@link kinds}. */
export type Kind = (typeof kinds)[number];
/** What a message can be published on. */
export type ChannelKind = Exclude<Kind, "pattern">;

/** The part of a client that message delivery uses. */
export interface Subscriber {
  readonly protocol: Protocol;
  /** The client's subscriptions, oldest first. {@link Subscriptions} keeps them up to date. */
  readonly names: Readonly<Record<Kind, Set<Binary>>>;
  push(piece: Piece): void;
  disconnect(): void;
}

/** The subscribers of one name, and when each subscribed, by the peer's clock. */
interface Audience {
  readonly name: Binary;
  readonly since: Map<Subscriber, number>;
  /** The encoded beginning of each message to these subscribers, by protocol version. */
  readonly heads: Readonly<Record<Protocol, Binary>>;
}

/** A larger message is encoded once, and its subscribers share the memory. */
const copiedMaxBytes = 16_384;
const channelHeads = { channel: headsOf(3, "message"), shard: headsOf(3, "smessage") };

/** The subscriptions of all clients of one peer. */
export class Subscriptions {
  /** Messages that were given to subscribers. */
  deliveries = 0;
  readonly #audiences: Record<Kind, Map<Binary, Audience>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  readonly #patterns = new GlobIndex<Audience>(bytesOf);
  readonly #now: () => number;

  /** @param now - the clock of the peer */
  constructor(now: () => number) {
    this.#now = now;
  }

  add(subscriber: Subscriber, kind: Kind, name: Binary): void {
    if (subscriber.names[kind].has(name)) return;
    const audience = this.#audiences[kind].get(name) ?? this.#open(kind, copyOf(name));
    audience.since.set(subscriber, this.#now());
    subscriber.names[kind].add(audience.name);
  }

  remove(subscriber: Subscriber, kind: Kind, name: Binary): void {
    if (!subscriber.names[kind].delete(name)) return;
    const audience = this.#audiences[kind].get(name)!;
    audience.since.delete(subscriber);
    if (audience.since.size > 0) return;
    this.#audiences[kind].delete(name);
    if (kind === "pattern") this.#patterns.delete(name, audience);
  }

  removeAll(subscriber: Subscriber): void {
    for (const kind of kinds) for (const name of subscriber.names[kind]) this.remove(subscriber, kind, name);
  }

  /** Number of subscribers of a name. */
  count(kind: Kind, name: Binary): number {
    return this.#audiences[kind].get(name)?.since.size ?? 0;
  }

  /** Number of deliveries that a message on a channel would cause, including those to pattern subscribers. */
  receivers(kind: Kind, name: Binary): number {
    const matching = kind === "channel" ? this.#patterns.find(name) : [];
    return matching.reduce((sum, { since }) => sum + since.size, this.count(kind, name));
  }

  /** Number of names that have subscribers. */
  size(kind: Kind): number {
    return this.#audiences[kind].size;
  }

  /** The names that have subscribers, or those of them that match a pattern. */
  names(kind: Kind, pattern: Binary | undefined): Binary[] {
    const names = [...this.#audiences[kind].keys()];
    if (pattern === undefined) return names;
    const matches = globMatcher(bytesOf(pattern));
    return names.filter((name) => matches(bytesOf(name)));
  }

  /** All clients that subscribe to anything. */
  subscribers(): Set<Subscriber> {
    const audiences = kinds.flatMap((kind) => [...this.#audiences[kind].values()]);
    return new Set(audiences.flatMap(({ since }) => [...since.keys()]));
  }

  /**
   * Gives a message to the subscribers of its channel, and then to those of matching patterns.
   *
   * @param publishedBy - the latest time at which the message can have been published. Later subscriptions don't get it
   * @returns the number of deliveries
   */
  deliver(kind: ChannelKind, name: Binary, payload: Piece, publishedBy: number): number {
    const before = this.deliveries;
    const exact = this.#audiences[kind].get(name);
    let body: Piece | undefined;
    if (exact !== undefined) {
      body = bodyOf(name, payload);
      this.#send(exact, body, publishedBy);
    }
    if (kind === "shard" || this.#audiences.pattern.size === 0) return this.deliveries - before;
    for (const audience of this.#patterns.find(name)) {
      body ??= bodyOf(name, payload);
      this.#send(audience, body, publishedBy);
    }
    return this.deliveries - before;
  }

  #send(audience: Audience, body: Piece, publishedBy: number): void {
    const { heads } = audience;
    for (const [subscriber, since] of audience.since) {
      if (since > publishedBy) continue;
      const head = heads[subscriber.protocol];
      if (typeof body === "string") subscriber.push(head + body);
      else for (const piece of [head, body]) subscriber.push(piece);
      this.deliveries++;
    }
  }

  #open(kind: Kind, name: Binary): Audience {
    const audience = {
      name,
      since: new Map(),
      heads: kind === "pattern" ? headsOf(4, "pmessage", name) : channelHeads[kind],
    };
    this.#audiences[kind].set(name, audience);
    if (kind === "pattern") this.#patterns.add(name, audience);
    return audience;
  }
}

function headsOf(itemCount: number, ...words: Binary[]): Record<Protocol, Binary> {
  const items = words.map(bulk).join("");
  return { 2: pushHeader(2, itemCount) + items, 3: pushHeader(3, itemCount) + items };
}

/** The end of a message, which is the same for all subscribers: its channel and its payload. */
function bodyOf(name: Binary, payload: Piece): Piece {
  if (name.length + payload.length <= copiedMaxBytes) {
    return bulk(name) + bulk(typeof payload === "string" ? payload : payload.toString("latin1"));
  }
  const bytes = typeof payload === "string" ? bytesOf(payload) : payload;
  return Buffer.concat([bytesOf(`${bulk(name)}$${bytes.length}\r\n`), bytes, bytesOf("\r\n")]);
}
