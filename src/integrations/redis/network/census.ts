/**
 * Counts and lists the subscriptions at the other peers that serve Redis clients. The topic table identifies those
 * peers. They are asked each time, because a local copy would be stale unless each SUBSCRIBE waited for all peers.
 */

import { json, type Peer, type PeerState, type Presence, type ReceivedMessage } from "../../../index.ts";
import { handlesOwnGaps } from "../../../peer/api/subscribe/claim-options.ts";
import { inNextTurn } from "../../../peer/net/platform/next-turn.ts";
import type { Binary } from "../resp/binary.ts";
import type { Kind, Subscriptions } from "../subscriptions.ts";
import { reservedPrefix } from "./wrapping.ts";

const topic = `${reservedPrefix}census`;
/** Longest delay of a new server's first replies. Ruby's client gives up after one second. */
const announceMaxMs = 700;
/** Limit for the names in a request or an answer. JSON needs up to six bytes per byte, and a payload holds 1 MiB. */
const pageMaxBytes = 131_072;
/** Other peers can't be asked about longer names and patterns. */
const nameMaxBytes = 65_536;

/** A request with `names` is answered with their counts, and the other kind with a {@link Page}. */
type Question =
  | { readonly kind: Kind; readonly names: readonly Binary[]; readonly withPatterns?: boolean }
  | { readonly kind: Kind; readonly pattern: Binary | undefined; readonly after: Binary | undefined };

/** Names in ascending order. */
interface Page {
  readonly names: readonly Binary[];
  readonly isLast: boolean;
  /** Whether a name was omitted because it is too long. */
  readonly isPartial: boolean;
}

/**
 * The census of one peer. A count or list waits until each peer has answered, left or been declared dead, and rejects
 * if a live peer fails or times out. Waiting is better than failing early, because Socket.IO does not catch an error of
 * `NUMSUB`.
 */
export class Census {
  readonly #peer: Peer;
  readonly #signal: AbortSignal;
  /** The channels whose receivers the next request asks for. */
  readonly #wanted = new Map<Kind, { readonly names: Binary[]; readonly counts: Promise<Map<Binary, number>> }>();
  /**
   * A second list of the peers that serve Redis clients. The topic table is not enough, because a draining peer
   * withdraws its responders from it while it still has clients.
   */
  readonly #presence: Presence | undefined;

  /** @param signal - stops the census */
  constructor(peer: Peer, subscriptions: Subscriptions, signal: AbortSignal) {
    this.#peer = peer;
    this.#signal = signal;
    const stop = peer.answer(topic, (question) => answerOf(question, subscriptions));
    this.#presence = presenceOf(peer);
    this.#presence?.track("server");
    signal.addEventListener("abort", () => {
      stop();
      // `untrack` throws if the peer is closed.
      if (peer.peers().length > 0) this.#presence?.untrack("server");
    });
  }

  /** Resolves when the other peers know that they must ask this one, or at a timeout. Rejects if the census stops. */
  async announce(): Promise<void> {
    // Responders have no `ready()`, so wait for a temporary subscription instead. A peer that knows of this
    // subscription also knows of the responder, which was registered earlier.
    const options = { signal: this.#signal, [handlesOwnGaps]: true };
    const marker = this.#peer.listen(topic, () => {}, options);
    await within(announceMaxMs, marker.ready()).finally(marker);
  }

  /** The deliveries that a message causes at other peers. The messages of a pipeline share one request. */
  async receivers(kind: Kind, name: Binary): Promise<number> {
    // An overlong name gets its own request, so that its failure does not affect the rest of the batch.
    if (isTooLong(name)) return (await this.counts(kind, [name], true)).get(name) ?? 0;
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

  /** The number of subscribers of each name at other peers. A name without subscribers may be missing. */
  async counts(kind: Kind, names: readonly Binary[], withPatterns = false): Promise<Map<Binary, number>> {
    const pages = pagesOf([...new Set(names)]);
    const sums = new Map<Binary, number>();
    await this.#atOthers(async (other) => {
      if (names.some(isTooLong)) throw tooLongError();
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
    await this.#atOthers(async (other) => {
      if (pattern !== undefined && isTooLong(pattern)) throw tooLongError();
      let page: Page | undefined;
      do {
        page = await this.#ask<Page>(other, { kind, pattern, after: page?.names.at(-1) });
        if (page?.isPartial) throw tooLongError();
        for (const name of page?.names ?? []) names.add(name);
      } while (page?.isLast === false);
    });
    return names;
  }

  async #atOthers(work: (other: PeerState) => Promise<void>): Promise<void> {
    const listed = this.#presence?.list().map(({ peer }) => peer) ?? [];
    const servers = new Map([...listed, ...this.#peer.mayAnswer(topic)].map((peer) => [peer.id, peer]));
    servers.delete(this.#peer.id);
    await Promise.all(Array.from(servers.values(), work));
  }

  /** Undefined if that peer serves no Redis clients, or is gone. */
  async #ask<Answer>({ id, address }: PeerState, question: Question): Promise<Answer | undefined> {
    const { answers, missing } = await this.#peer.ask(topic, json(question), { to: id! });
    const failure = missing.find(({ reason }) => reason === "failed" || reason === "timeout");
    if (failure !== undefined) throw new Error(`no answer from the peer at ${address}: ${failure.message}`);
    return answers[0]?.json<Answer>();
  }
}

/** Undefined with `directory: "neighbors"`, which has no presence. */
function presenceOf(peer: Peer): Presence | undefined {
  try {
    return peer.presence(topic);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "bad-option") return undefined;
    throw error;
  }
}

function isTooLong(name: Binary): boolean {
  return name.length > nameMaxBytes;
}

function tooLongError(): Error {
  return new Error("a channel name or pattern is longer than 64 KiB");
}

/** The result of a promise, or undefined if it takes longer than `limitMs`. */
function within<Result>(limitMs: number, promise: Promise<Result>): Promise<Result | undefined> {
  return new Promise((resolve, reject) => {
    // If this process has stalled, the answer may be waiting in a socket. Wait one turn, so that it is read first.
    const timer = setTimeout(() => inNextTurn(() => resolve(undefined)), limitMs);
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
  return json({ names, isLast: more === undefined, isPartial: rest.some(isTooLong) } satisfies Page);
}

function pagesOf(names: readonly Binary[]): Binary[][] {
  const pages: Binary[][] = [];
  let roomBytes = 0;
  for (const name of names) {
    if (isTooLong(name)) continue;
    if (name.length >= roomBytes) {
      pages.push([]);
      roomBytes = pageMaxBytes;
    }
    pages.at(-1)!.push(name);
    roomBytes -= name.length + 1;
  }
  return pages;
}
