/**
 * Clears a store's memory layer after a gap, because the lost messages may have invalidated any key.
 *
 * bentocache obeys the message `clear` only if it names the store's key prefix, and never tells a bus that prefix. But
 * the namespace of each write begins with it, so every beginning of a namespace is a candidate. A process that has only
 * read from its second layer has seen no write, so after a gap it also asks the other processes for their candidates.
 */
import type { Peer } from "../../../index.ts";
import { handlesOwnGaps } from "../../../peer/api/subscribe/claim-options.ts";
import type { Messenger } from "../messenger.ts";

const defaultPrefix = "bentocache";
/** An application may have a namespace for each user. Beyond this many candidates, only a new first word adds any. */
const candidatesMax = 1_000;
/** Begins the topic for a channel's candidates. An empty list asks for them. */
const topicPrefix = "bus-prefixes/";
const gaps = { [handlesOwnGaps]: true };

/** The recovery of one bus. */
export class GapRecovery {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  readonly #candidates = new Set<string>();

  constructor(peer: Peer, messenger: Messenger) {
    this.#peer = peer;
    this.#messenger = messenger;
  }

  /** Collects the candidates in a message that was sent or received. */
  note({ namespace }: { readonly namespace?: string }): void {
    if (!namespace || this.#candidates.has(namespace)) return;
    const words = namespace.split(":");
    if (this.#candidates.size >= candidatesMax && this.#candidates.has(words[0]!)) return;
    for (const last of words.keys()) this.#candidates.add(words.slice(0, last + 1).join(":"));
  }

  /** After each gap, calls `clear` once with each candidate. It also answers other processes, until the signal fires. */
  watch(channel: string, clear: (prefix: string) => void, signal: AbortSignal): void {
    const topic = topicPrefix + channel;
    const send = (prefixes: readonly string[], options?: { to: string }): void =>
      void this.#messenger.send(topic, JSON.stringify(prefixes), options).catch(this.#messenger.warn);
    /** What has been cleared since the last gap. Undefined before the first gap. */
    let cleared: Set<string> | undefined;
    const clearAll = (prefixes: readonly string[]): void => {
      for (const prefix of prefixes) {
        if (cleared === undefined || cleared.has(prefix)) continue;
        cleared.add(prefix);
        clear(prefix);
      }
    };
    const read = (json: Buffer, { origin }: { readonly origin: string }) => {
      const prefixes: unknown = JSON.parse(json.toString());
      if (!Array.isArray(prefixes)) throw new TypeError("not a list of prefixes");
      if (prefixes.length > 0) return () => clearAll(prefixes.map(String));
      return this.#candidates.size > 0 ? () => send([...this.#candidates], { to: origin }) : undefined;
    };
    signal.addEventListener("abort", this.#messenger.listen(topic, read, gaps));
    const onGap = (): void => {
      cleared = new Set();
      clearAll([defaultPrefix, ...this.#candidates]);
      send([]);
    };
    this.#peer.on("gap", onGap, { signal, ...gaps });
  }
}
