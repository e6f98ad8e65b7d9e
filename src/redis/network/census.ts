/**
 * Counts and lists the subscriptions at the other peers that serve Redis clients. The table of topics says who these are.
 * They are asked: a copy kept here would be behind, unless each SUBSCRIBE waited for all peers.
 */
import { json, type Peer, type PeerId, type PeerState, type ReceivedMessage } from "../../index.js";
import type { Binary } from "../resp/binary.js";
import type { Kind, Subscriptions } from "../subscriptions.js";
import { reservedPrefix } from "./wrapping.js";

const topic = `${reservedPrefix}census`;
/** Longest wait for a peer. Ruby's client gives up after one second. */
const patienceMs = 700;
/** Limit for the names in a question or an answer. JSON takes up to six bytes for one, and a payload has 1 MiB. */
const pageMaxBytes = 131_072;
/** Longer names and patterns count only at their own peer. */
const nameMaxBytes = 65_536;

/** The answer to `names` is their counts; release 0.3 ignores `withPatterns`. The answer to the other is a {@link Page}. */
type Question =
  | { readonly kind: Kind; readonly names: readonly Binary[]; readonly withPatterns?: boolean }
  | { readonly kind: Kind; readonly pattern: Binary | undefined; readonly after: Binary | undefined };

/** Names in ascending order. */
interface Page {
  readonly names: readonly Binary[];
  readonly isLast: boolean;
}

/** The census of one peer. Its counts and lists never reject: a peer that does not answer has no living subscribers. */
export class Census {
  readonly #peer: Peer;
  readonly #warn: (line: string) => void;
  readonly #signal: AbortSignal;
  /** The channels whose receivers the next question asks for. */
  readonly #wanted = new Map<Kind, { readonly names: Binary[]; readonly counts: Promise<Map<Binary, number>> }>();
  /** Peers with an overdue answer. They are not asked until it comes, so a frozen peer causes one wait and not many. */
  readonly #silent = new Set<PeerId>();

  /** @param signal - ends it */
  constructor(peer: Peer, subscriptions: Subscriptions, warn: (line: string) => void, signal: AbortSignal) {
    this.#peer = peer;
    this.#warn = warn;
    this.#signal = signal;
    const stop = peer.answer(topic, (question) => answerOf(question, subscriptions));
    signal.addEventListener("abort", stop);
  }

  /** Resolves when the other peers know that they must ask this one, or have had their time. Rejects at the end. */
  async announce(): Promise<void> {
    // A peer that knows of a subscription also knows of the earlier responders.
    const marker = this.#peer.listen(topic, () => {}, { signal: this.#signal });
    await within(patienceMs, marker.ready()).finally(marker);
  }

  /** The deliveries that a message causes at other peers. The messages of a pipeline share one question. */
  async receivers(kind: Kind, name: Binary): Promise<number> {
    if (!this.#wanted.has(kind)) {
      const names: Binary[] = [];
      const counts = Promise.resolve().then(() => {
        this.#wanted.delete(kind);
        return this.counts(kind, names, true);
      });
      this.#wanted.set(kind, { names, counts });
    }
    const { names, counts } = this.#wanted.get(kind)!;
    names.push(name);
    return (await counts).get(name) ?? 0;
  }

  /** The number of subscribers of each name at other peers. A name without any may be missing. */
  async counts(kind: Kind, names: readonly Binary[], withPatterns = false): Promise<Map<Binary, number>> {
    const pages = pagesOf([...new Set(names)]);
    const sums = new Map<Binary, number>();
    await this.#atOthers(async (other) => {
      for (const page of pages) {
        const counts = await this.#ask<number[]>(other, { kind, names: page, withPatterns });
        if (counts === undefined) return;
        for (const [index, name] of page.entries()) sums.set(name, (sums.get(name) ?? 0) + (counts[index] ?? 0));
      }
    });
    return sums;
  }

  /** The names that have subscribers at other peers, or those of them that match a pattern. */
  async names(kind: Kind, pattern: Binary | undefined): Promise<Set<Binary>> {
    const names = new Set<Binary>();
    if (pattern !== undefined && pattern.length > nameMaxBytes) return names;
    await this.#atOthers(async (other) => {
      let page: Page | undefined;
      do {
        page = await this.#ask<Page>(other, { kind, pattern, after: page?.names.at(-1) });
        for (const name of page?.names ?? []) names.add(name);
      } while (page?.isLast === false);
    });
    return names;
  }

  async #atOthers(work: (other: PeerState) => Promise<void>): Promise<void> {
    const others = this.#servers().filter(({ isSelf, id }) => !isSelf && !this.#silent.has(id!));
    await Promise.all(others.map((other) => work(other).catch((error: Error) => this.#leftOut(other, error.message))));
  }

  #servers(): PeerState[] {
    try {
      return this.#peer.mayAnswer(topic);
    } catch {
      // The peer is closing, and its clients are about to be disconnected.
      return [];
    }
  }

  /** Undefined if that peer serves no Redis clients, is gone, or is silent. */
  async #ask<Answer>(other: PeerState, question: Question): Promise<Answer | undefined> {
    const id = other.id!;
    const asked = this.#peer.ask(topic, json(question), { to: id });
    const result = await within(patienceMs, asked);
    if (result === undefined) {
      if (!this.#silent.has(id)) this.#leftOut(other, `it has not answered for ${patienceMs} ms`);
      this.#silent.add(id);
      const askAgain = () => this.#silent.delete(id);
      asked.then(askAgain, askAgain);
      return undefined;
    }
    if (result.missing[0]?.reason === "failed") throw new Error(result.missing[0].message);
    return result.answers[0]?.json<Answer>();
  }

  #leftOut({ address }: PeerState, why: string): void {
    this.#warn(`PUBSUB leaves out the Redis clients of the peer at ${address}: ${why}`);
  }
}

/** The result of a promise. Undefined if it takes longer. */
function within<Result>(limitMs: number, promise: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    // If this process was the slow one, the answer waits in its socket. That is read before an immediate runs.
    const timer = setTimeout(() => setImmediate(resolve, undefined), limitMs);
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

function answerOf(message: ReceivedMessage, subscriptions: Subscriptions): Uint8Array {
  const question = message.json<Question>();
  if ("names" in question) {
    const count = question.withPatterns ? "receivers" : "count";
    return json(question.names.map((name) => subscriptions[count](question.kind, name)));
  }
  const { kind, pattern, after } = question;
  const rest = subscriptions.names(kind, pattern).filter((name) => after === undefined || name > after);
  const [names = [], more] = pagesOf(rest.sort());
  return json({ names, isLast: more === undefined } satisfies Page);
}

function pagesOf(names: readonly Binary[]): Binary[][] {
  const pages: Binary[][] = [];
  let roomBytes = 0;
  for (const name of names) {
    if (name.length > nameMaxBytes) continue;
    if (name.length >= roomBytes) {
      pages.push([]);
      roomBytes = pageMaxBytes;
    }
    pages.at(-1)!.push(name);
    roomBytes -= name.length + 1;
  }
  return pages;
}
