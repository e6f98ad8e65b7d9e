/** The list of a native peer's events, and how operators see each: in the log, and in the endpoint's event stream. */

import { mismatchText } from "../../protocol/core/membership/mismatch-text.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { PeerState, Tags } from "../../protocol/core/model/record.ts";
import { detailOf, HearsayError } from "../api/errors.ts";
import { gapText } from "../api/events/gap-event.ts";
import type { PeerEventMap } from "../api/events/peer-events.ts";
import { storageText } from "../api/events/storage-event.ts";
import type { Peer } from "../api/peer.ts";
import { framesOf } from "./error-details.ts";
import { counted, printable, tagsText } from "./format.ts";

/** All events of a peer, except messages. */
export type LoggedEvent = PeerEventMap[keyof PeerEventMap];

/** What one log has reported so far, so that it does not repeat itself. */
export interface Reported {
  readonly seeds: Set<Address>;
  /** Addresses in other networks. */
  readonly strangers: Set<Address>;
  isJoined: boolean;
}

/** The texts for one type of event. An event without a line or a warning is logged at the level `debug`. */
export interface EventTexts<Event> {
  line?(event: Event, reported: Reported): string | undefined;
  warning?(event: Event, reported: Reported): string | undefined;
  /** The text of a `notice` in the event stream. Events that have their own schema in the stream don't need it. */
  notice?(event: Event): string;
}

/** Limit of remembered peers of other networks. Each of them is reported once. */
const strangersMax = 1_000;

/** The texts for all events, in the order of a peer's lifecycle. Events set to `null` are hidden from operators. */
const events: { readonly [Type in keyof PeerEventMap]: EventTexts<PeerEventMap[Type]> | null } = {
  registered: {
    line({ seed, contacts }, { seeds }) {
      // Registrations are renewed all the time, so only the first one with each seed is logged.
      if (seeds.has(seed)) return undefined;
      seeds.add(seed);
      return `Registered -- ${seed} (${counted(contacts, "other peer")})`;
    },
  },
  "seed-failed": {
    warning({ seed, failure, retryInMs }, { strangers }) {
      // This seed belongs to another network, so every retry fails. The mismatch has already been reported.
      if (strangers.has(seed)) return undefined;
      return `seed ${seed} ${printable(failure)}; next try in ${(retryInMs / 1000).toFixed(1)} s`;
    },
    notice: ({ seed, failure }) => `${seed} ${failure}`,
  },
  "seed-found": {
    warning: ({ address }) => `${address} is a seed, but was given as a peer: it is used as a seed`,
    notice: ({ address }) => `${address} is a seed, given as a peer`,
  },
  mismatched: {
    warning(event, { strangers }) {
      if (strangers.has(event.address)) return undefined;
      if (strangers.size >= strangersMax) strangers.clear();
      strangers.add(event.address);
      return printable(mismatchText(event));
    },
    notice: mismatchText,
  },
  alone: {
    // Being alone before the join needs no warning, because the peer may be the first in its network.
    warning: (_event, { isJoined }) =>
      isJoined ? "no other peer can be reached; trying again with growing pauses" : undefined,
    notice: () => "no other peer can be reached",
  },
  joined: {
    line({ alone }, reported) {
      reported.isJoined = true;
      if (!alone) return "Joined";
      // Only a seed knows that there are no other peers. Without a seed, others may exist and be unreachable.
      return reported.seeds.size > 0 ? "Joined, the first here" : "Started, no other peer found yet";
    },
  },
  undialable: { warning: ({ message }) => message, notice: ({ message }) => message },
  "duplicate-identity": { warning: ({ message }) => printable(message), notice: ({ message }) => message },
  "duplicate-name": { warning: ({ message }) => printable(message), notice: ({ message }) => message },
  "duplicate-address": { warning: ({ message }) => printable(message), notice: ({ message }) => message },
  "caught-up": null,
  ownership: null,
  elected: {
    line: ({ name, peer }) =>
      printable(`Elected -- ${peer.address}${peer.isSelf ? " (this process)" : ""} runs ${JSON.stringify(name)}`),
  },
  join: { line: ({ peer }) => memberLine("Join", peer, peer.tags) ?? `Observer -- ${peer.address}` },
  update: { line: ({ peer }) => memberLine("Update", peer, peer.tags) },
  suspect: { line: ({ peer }) => memberLine("Suspect", peer) },
  alive: { line: ({ peer }) => memberLine("Alive", peer) },
  dead: { line: ({ peer }) => memberLine("Dead", peer) },
  leave: { line: ({ peer }) => memberLine("Leave", peer) },
  link: { line: ({ neighbor }) => `Linked -- ${[neighbor.address, ...neighbor.names].map(printable).join(" ")}` },
  unlink: { line: ({ neighbor, reason }) => `Unlinked -- ${neighbor.address} (${reason})` },
  slow: { warning: ({ neighbor, isSlow }) => (isSlow ? `neighbor ${neighbor.address} reads too slowly` : undefined) },
  gap: { warning: gapText },
  overflow: {
    warning({ topic, dropped }) {
      const what = topic === undefined ? "" : ` on ${JSON.stringify(topic)}`;
      return `dropped ${counted(dropped, "message")}${what}: the application reads too slowly`;
    },
  },
  unclaimed: { warning: ({ message }) => printable(message), notice: ({ message }) => message },
  unsent: { warning: ({ message }) => printable(message) },
  "attempt-failed": {
    warning({ message, error }) {
      // Omit stack frames that don't help: those of a timeout or a crash point into Hearsay, and an `AnswerError` is
      // thrown on purpose.
      const isOwn = error instanceof HearsayError && (error.code === "timeout" || error.code === "gone");
      return printable([message, ...(isOwn || detailOf(error) !== undefined ? [] : framesOf(error))].join(" "));
    },
  },
  "handler-error": {
    // Escape line breaks, so that an error message can't inject log lines.
    warning: ({ message, error }) => printable([message, ...framesOf(error)].join(" ")),
  },
  "no-worker": { warning: ({ message }) => printable(message), notice: ({ message }) => message },
  "queue-trouble": {
    line: ({ isResolved, message }) => (isResolved ? printable(message) : undefined),
    warning: ({ isResolved, message }) => (isResolved ? undefined : printable(message)),
    notice: ({ message }) => message,
  },
  "turned-away": {
    warning: ({ remote, message }) => `turned away ${remote}: ${printable(message)}`,
    notice: ({ remote, message }) => `${remote}: ${message}`,
  },
  credentials: { warning: ({ message }) => message, notice: ({ message }) => message },
  storage: { warning: storageText, notice: storageText },
};

/** The texts for an event of this type. */
export function textsOf({ type }: LoggedEvent): EventTexts<LoggedEvent> {
  return events[type] ?? {};
}

/** Calls the listener for each event that operators see. Returns a function that unsubscribes it. */
export function watchEvents(peer: Pick<Peer, "on">, listener: (event: LoggedEvent) => void): () => void {
  const types = Object.keys(events) as (keyof PeerEventMap)[];
  const pass = (event: LoggedEvent): void => {
    // A job that throws emits both `handler-error` and `attempt-failed`. Keep only the latter, which has more detail.
    if (event.type !== "handler-error" || event.jobId === undefined) listener(event);
  };
  const stops = types.filter((type) => events[type] !== null).map((type) => peer.on(type, pass));
  return () => {
    for (const stop of stops) stop();
  };
}

/** The log line for a membership change. Undefined for an observer, because tools come and go all the time. */
function memberLine(what: string, { address, isObserver }: PeerState, tags: Tags = {}): string | undefined {
  if (isObserver) return undefined;
  const text = tagsText(tags);
  return `${what} -- ${address}${text === "" ? "" : ` (${text})`}`;
}
